"""The fact that tells whether a node can go on alone, and how current its data are."""

from collections.abc import Sequence
from shlex import quote
from typing import ClassVar

from webha.cluster.facts import RECOVERY_MARKER_PATH
from webha.cluster.manifest import COROSYNC_OVERRIDE_PATH
from webha.galera.manifest import GALERA_OVERRIDE_PATH
from webha.ground import probe
from webha.ground.fact import ParallelProbe, parse_nested_fact
from webha.recover.decisions import SurvivorState
from webha.replace.decisions import Membership
from webha.replace.facts import QUERY_TIMEOUT_SECONDS, ClusterMembership
from webha_node.gluster.verification import HEARTBEAT_PREFIX, parse_heartbeat

# The ports of SSH, Galera and glusterd. A refusal also comes from a running machine. ARP is not used, because some
# clouds answer it for machines that are off.
_LIST_ANSWERING_SCRIPT = """
for address in {addresses}; do for port in 22 4567 24007; do
  timeout 4 bash -c "exec 3<>/dev/tcp/$address/$port && echo refused" 2>&1 | grep -q refused && echo $address &
done; done; wait
"""
# One line per heartbeat: the node, the time in two forms, and the heal report.
_LIST_HEARTBEATS_SCRIPT = """
for file in {brick}/{prefix}*; do
  [ ! -f "$file" ] || echo "${{file##*/{prefix}}} $(date -r "$file" '+%s %F %T') $(sed -n 2p "$file")"
done
"""
_TIME_LENGTH = len("2026-01-01 00:00:00")


class Survivor(ParallelProbe[SurvivorState]):
    """The node's cluster membership, the lost nodes that it still reaches, and the age of its data.

    The value is a :class:`webha.recover.decisions.SurvivorState`. This fact needs root.

    + volume: name of the Gluster volume
    + brick: path of the node's Gluster brick
    + root: the document root, where the volume is mounted
    + vip: the virtual IP address
    + addresses: IP addresses of the lost nodes
    """

    lasting: ClassVar = False

    def command(self, volume: str, brick: str, root: str, vip: str, addresses: Sequence[str]) -> str:
        return probe.build_parallel_script(
            {
                "membership": ClusterMembership().command(volume, brick, root, vip),
                "marker": f"test -e {RECOVERY_MARKER_PATH}",
                "overrides": f"test -e {GALERA_OVERRIDE_PATH} -a -e {COROSYNC_OVERRIDE_PATH}",
                "answering": _LIST_ANSWERING_SCRIPT.format(addresses=" ".join(map(quote, addresses))),
                "heartbeats": _LIST_HEARTBEATS_SCRIPT.format(brick=quote(brick), prefix=HEARTBEAT_PREFIX),
                "shift": "journalctl -u mariadb -o short-iso -r -n 1 -q -g 'Shifting (SYNCED ->|.* -> SYNCED)' || :",
                "now": "date '+%F %T %Z'",
            },
            QUERY_TIMEOUT_SECONDS + 5,
        )

    def answer(self, answers: probe.Answers) -> SurvivorState:
        heartbeats = [f"{line} ".split(" ", 4) for line in answers["heartbeats"].lines]
        shift = answers["shift"].text.strip()
        return SurvivorState(
            membership=parse_nested_fact(ClusterMembership(), answers["membership"]) or Membership(),
            is_marked=answers["marker"].ok,
            has_overrides=answers["overrides"].ok,
            answering=tuple(sorted(set(answers["answering"].lines))),
            heartbeats={name: f"{day} {time}" for name, _, day, time, _ in heartbeats},
            reports=tuple(parse_heartbeat(name, float(seconds), report) for name, seconds, _, _, report in heartbeats),
            left_galera_at=shift[:_TIME_LENGTH].replace("T", " ") if "Shifting SYNCED ->" in shift else "",
            now=answers["now"].text.strip(),
        )
