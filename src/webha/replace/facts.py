"""What a node says of its part in the cluster, before machines come into it or leave it."""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from shlex import quote
from typing import ClassVar

from webha.cluster.facts import Cluster
from webha.galera.facts import Galera
from webha.gluster.debts import Debts
from webha.gluster.facts import Gluster
from webha.ground import probe
from webha.ground.fact import Probe, Together, read_part
from webha.replace.decisions import Place
from webha_node import readiness
from webha_node.site.distribute import PROGRESS
from webha_node.site.fetch import FETCH_UNIT

LOOK = probe.CURL + " -s -m 10 http://127.0.0.1:{}/"
SECONDS = 45  # for all parts together; gluster's CLI is given 20 for each of two


class Places(Together[Place]):
    """One :class:`webha.replace.decisions.Place`; a part that did not answer is None in it. Needs root."""

    def command(self, volume: str, brick: str, root: str, vip: str, addresses: Sequence[str] = ()) -> str:
        """Ask all layers at once. ``addresses``: of the new machines."""
        return probe.together(
            {
                "galera": Galera().command(),
                "cluster": Cluster().command(),
                "gluster": Gluster().command(brick, root),
                "debts": Debts().command(volume, brick),
                "serves": f"pgrep -f '^/usr/sbin/glusterfsd .*--brick-name {re.escape(brick)} '",
                # arping(8), -b: every request goes to all, so that a second machine of that address hears it too.
                "answering": f"for one in {' '.join(map(quote, addresses))}; do "
                "dev=$(ip -4 route get $one | sed -n 's/.* dev \\([^ ]*\\).*/\\1/p'); "
                'arping -b -c 3 -w 3 -I "$dev" $one | sed -n "s/^Unicast reply .*\\[\\([0-9A-Fa-f:]*\\)\\].*/$one \\1/p"; done | sort -u',
                "vip": f"ip -4 -o address show to {quote(vip)}/32",
            },
            SECONDS,
        )

    def answer(self, answers: probe.Answers) -> Place:
        return Place(
            galera=read_part(Galera(), answers["galera"]),
            cluster=read_part(Cluster(), answers["cluster"]),
            gluster=read_part(Gluster(), answers["gluster"]),
            debts=read_part(Debts(), answers["debts"]),
            serves=answers["serves"].ok,
            answering=tuple(line.lower() for line in answers["answering"].lines) if answers["answering"].ok else (),
            holds_vip=" inet " in answers["vip"].text,
        )


class Health(Probe[str]):
    """What this node's health page says: ``ready``, or what is wrong; empty where it does not answer."""

    lasting: ClassVar = False  # it is what is true now

    def command(self, health_port: int) -> str:
        return probe.script({"page": f"{LOOK.format(health_port)} || :"})

    def answer(self, answers: probe.Answers) -> str:
        return answers["page"].text.strip()


@dataclass(frozen=True)
class ReadinessState:
    """Why a node cannot serve the site yet."""

    page: str  # the health page's text; empty if it does not answer
    problems: tuple[str, ...]  # as webha-ready has found them
    fetch: str  # the invocation ID of the unit that is unpacking the release; empty if none is
    percent: str  # how much of the release it has read; empty if unknown

    def describe(self) -> str:
        """Return the progress or the problems, for a person."""
        if self.fetch:
            return f"unpacking the release, {self.percent} %" if self.percent else "unpacking the release"
        return "; ".join(dict.fromkeys((*self.problems, *self.page.splitlines()))) or "the health page does not answer"


class Readiness(Probe[ReadinessState]):
    """The health page, the findings of webha-ready, and the progress of the release's transfer."""

    lasting: ClassVar = False

    def command(self, health_port: int) -> str:
        return probe.script(
            {
                "page": f"{LOOK.format(health_port)} || :",
                "findings": f"cat {readiness.NOTE} 2>/dev/null || :",
                "fetch": f"systemctl show -p InvocationID --value {FETCH_UNIT}",
                "percent": f"cat {PROGRESS} 2>/dev/null || :",
            }
        )

    def answer(self, answers: probe.Answers) -> ReadinessState:
        wrong = json.loads(answers["findings"].text or "{}").get("wrong", {})
        page, fetch, percent = (answers[name].text.strip() for name in ("page", "fetch", "percent"))
        return ReadinessState(page, tuple(f"{part}: {problem}" for part, problem in wrong.items()), fetch, percent)
