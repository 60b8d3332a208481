"""A fact that counts pending heals for each node that needs them.

``gluster volume heal`` counts the files, but does not say which brick is behind.
"""

import re
from collections import Counter
from collections.abc import Mapping
from shlex import quote
from typing import ClassVar

from webha.gluster.facts import GLUSTERD_INFO_PATH
from webha.ground import probe
from webha.ground.fact import Probe

# This index lists, by gfid, every file that has changes pending for another brick. The file's attribute
# trusted.afr.VOLUME-client-N holds three counters of the changes pending for brick N (Gluster's developer guide,
# afr-self-heal-daemon.md and afr.md). glusterd's own files map N to a node.
_COUNT_PENDING_HEALS_SCRIPT = """
cd {brick}/.glusterfs/indices/xattrop || exit 1
find . -maxdepth 1 -type f ! -name 'xattrop-*' -printf '%f\\n' | sed -E 's#^(..)(..)(.*)#../../\\1/\\2/\\1\\2\\3#' |
  xargs -r getfattr -e hex -d -m '^trusted.afr.{volume}-client-' 2>/dev/null | grep -vE '^(#.*|.*=0x0*)?$' | cut \
-d= -f1 | sort | uniq -c
"""
# glusterd records the UUID of each brick's node. Exit without output if no brick belongs to this node.
_EXIT_IF_NO_BRICK_SCRIPT = f"""
own=$(sed -n 's/^UUID=//p' {GLUSTERD_INFO_PATH}); [ -z "$own" ] || \
grep -qE "^uuid=($own|00000000-)" {{bricks}}/* || exit 0
"""
_COUNT_LINE_PATTERN = re.compile(r"\s*(\d+) trusted\.afr\.(\S+)")


class PendingHeals(Probe[Mapping[str, int]]):
    """The number of files on this node's brick that still have to be healed to each other node.

    The result is keyed by node name. It is empty on a node without a brick.

    + volume: name of the volume
    + brick: path of the brick directory
    """

    lasting: ClassVar = False  # never cached, because healing continues in the background

    def command(self, volume: str, brick: str) -> str:
        """Return the script that reads the brick's heal index and glusterd's brick-to-node mapping."""
        bricks_directory = f"/var/lib/glusterd/vols/{quote(volume)}/bricks"
        return probe.build_script(
            {
                "bricks": (
                    f'awk -F= \'$1 == "hostname" {{ host = $2 }} $1 == "brick-id" {{ print $2, '
                    f"host }}' {bricks_directory}/*"
                ),
                "owed": _EXIT_IF_NO_BRICK_SCRIPT.format(bricks=bricks_directory)
                + _COUNT_PENDING_HEALS_SCRIPT.format(brick=quote(brick), volume=volume),
            }
        )

    def answer(self, answers: probe.Answers) -> Mapping[str, int]:
        node_by_brick_id = dict(re.findall(r"^(\S+) (\S+)$", answers["bricks"].text, re.MULTILINE))
        counts: Counter[str] = Counter()
        for line in answers["owed"].lines:
            if match := _COUNT_LINE_PATTERN.fullmatch(line):
                counts[node_by_brick_id[match[2]]] += int(match[1])
        return dict(counts)
