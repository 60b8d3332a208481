"""Facts about a node's cluster membership and readiness, used when nodes join or leave."""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from shlex import quote
from typing import ClassVar

from webha.cluster.facts import Cluster
from webha.galera.facts import Galera
from webha.gluster.facts import Gluster
from webha.gluster.pending_heals import PendingHeals
from webha.ground import probe
from webha.ground.fact import ParallelProbe, Probe, parse_nested_fact
from webha.replace.decisions import Membership
from webha.settings.schema import Settings
from webha_node.site.fetch import FETCH_UNIT
from webha_node.site.local_releases import PROGRESS_FILE
from webha_node.system import readiness

HEALTH_PAGE_COMMAND = probe.CURL_WITHOUT_PROXY + " -s -m 10 http://127.0.0.1:{}/"
QUERY_TIMEOUT_SECONDS = 45  # for all queries together; each of the two gluster CLI calls may take 20 s


class ClusterMembership(ParallelProbe[Membership]):
    """The node's view of Galera, Pacemaker and Gluster, for checking that nodes may join or leave.

    The value is a :class:`webha.replace.decisions.Membership`, in which a part that did not answer is None. This fact
    needs root.

    + volume: name of the Gluster volume
    + brick: path of the node's Gluster brick
    + root: the document root, where the volume is mounted
    + vip: the virtual IP address
    + addresses: IP addresses of the new machines, which are checked for duplicates by ARP
    """

    def command(self, volume: str, brick: str, root: str, vip: str, addresses: Sequence[str] = ()) -> str:
        """Return the script that queries all layers in parallel and probes ``addresses`` by ARP."""
        return probe.build_parallel_script(
            {
                "galera": Galera().command(),
                "cluster": Cluster().command(),
                "gluster": Gluster().command(brick, root),
                "debts": PendingHeals().command(volume, brick),
                "serves": f"pgrep -U0 -f '^/usr/sbin/glusterfsd .*--brick-name {re.escape(brick)} '",
                # With -b, every request is broadcast, so that a second machine with the address receives it too
                # (arping(8)).
                "answering": f"for address in {' '.join(map(quote, addresses))}; do "
                "dev=$(ip -4 route get $address | sed -n 's/.* dev \\([^ ]*\\).*/\\1/p'); "
                'arping -b -c 3 -w 3 -I "$dev" $address | '
                'sed -n "s/^Unicast reply .*\\[\\([0-9A-Fa-f:]*\\)\\].*/$address \\1/p"; done | sort -u',
                "vip": f"ip -4 -o address show to {quote(vip)}/32",
            },
            QUERY_TIMEOUT_SECONDS,
        )

    def answer(self, answers: probe.Answers) -> Membership:
        return Membership(
            galera=parse_nested_fact(Galera(), answers["galera"]),
            cluster=parse_nested_fact(Cluster(), answers["cluster"]),
            gluster=parse_nested_fact(Gluster(), answers["gluster"]),
            debts=parse_nested_fact(PendingHeals(), answers["debts"]),
            serves=answers["serves"].ok,
            answering=tuple(line.lower() for line in answers["answering"].lines) if answers["answering"].ok else (),
            holds_vip=" inet " in answers["vip"].text,
        )


def build_membership_arguments(settings: Settings) -> dict[str, str]:
    """Return the arguments of :class:`ClusterMembership` that come from the settings."""
    return {
        "volume": settings.gluster_volume,
        "brick": settings.gluster_brick,
        "root": settings.volume_mount,
        "vip": settings.active_address,
    }


class HealthPage(Probe[str]):
    """The text of the node's health page: ``ready``, or a description of what is wrong.

    The value is empty if the page does not respond.

    + health_port: port of the health page on the loopback interface
    """

    lasting: ClassVar = False  # the value must always be current

    def command(self, health_port: int) -> str:
        return probe.build_script({"page": f"{HEALTH_PAGE_COMMAND.format(health_port)} || :"})

    def answer(self, answers: probe.Answers) -> str:
        return answers["page"].text.strip()


@dataclass(frozen=True)
class ReadinessState:
    """A node's progress towards serving the site, and the problems that still prevent it."""

    page: str  # text of the health page; empty if it does not respond
    problems: tuple[str, ...]  # problems that webha-ready has found
    fetch: str  # invocation ID of the unit that is unpacking the release; empty if it is not running
    percent: str  # percentage of the release read so far; empty if unknown

    def describe_progress(self) -> str:
        """Return a short description of the unpacking progress or of the remaining problems."""
        if self.fetch:
            return f"unpacking the release, {self.percent} %" if self.percent else "unpacking the release"
        return "; ".join(dict.fromkeys((*self.problems, *self.page.splitlines()))) or "the health page does not answer"


class Readiness(Probe[ReadinessState]):
    """The node's health page, the problems that webha-ready found, and the release transfer's progress.

    + health_port: port of the health page on the loopback interface
    """

    lasting: ClassVar = False

    def command(self, health_port: int) -> str:
        return probe.build_script(
            {
                "page": f"{HEALTH_PAGE_COMMAND.format(health_port)} || :",
                "findings": f"cat {readiness.REPORT_PATH} 2>/dev/null || :",
                "fetch": f"systemctl show -p InvocationID --value {FETCH_UNIT}",
                "percent": f"cat {PROGRESS_FILE} 2>/dev/null || :",
            }
        )

    def answer(self, answers: probe.Answers) -> ReadinessState:
        problems = json.loads(answers["findings"].text or "{}").get("wrong", {})
        page, fetch, percent = (answers[name].text.strip() for name in ("page", "fetch", "percent"))
        return ReadinessState(page, tuple(f"{part}: {problem}" for part, problem in problems.items()), fetch, percent)
