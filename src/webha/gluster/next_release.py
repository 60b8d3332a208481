"""Removal of obsolete volume options before the first node is upgraded to GlusterFS 11.

Debian builds GlusterFS 11 without NFS. It does not know the option ``nfs.disable``, which version 10 sets on every
volume, and omits it when it writes the volume's info file. The file's checksum then differs from that on the other
nodes, and they reject the upgraded node (glusterd-volume-set.c, BUILD_GNFS; glusterd_compare_friend_volume). The option
is therefore removed first, on all nodes at once. No node serves NFS.
"""

from webha.gluster.facts import CLI
from webha.gluster.rolling import QUORUM, Rolling

_FILES = "/var/lib/glusterd/vols/*/info"
_KNOWN = f"! grep -qs '^nfs\\.' {_FILES} || echo there"
# All glusterds stop and start again seconds later, because one that contacted a peer with an unchanged file would be
# rejected. Bricks and clients keep running.
_FORGOTTEN = f"""
systemctl stop glusterd.service
sed -i '/^nfs\\./d' {_FILES}
sleep 10
systemctl start glusterd.service
"""


def forget(rolling: Rolling, quorum: str) -> None:
    """Remove the ``nfs.*`` volume options, which GlusterFS 11 does not know, if any node has them.

    ``quorum`` is the server quorum type that the volume has afterwards.
    """
    first_node = rolling.names[0]
    if any(output.strip() for output in rolling.everywhere(_KNOWN).values()):
        with rolling.undisturbed():
            rolling.give({QUORUM: "none"})  # a glusterd without a majority would stop its brick
            rolling.everywhere(_FORGOTTEN)
            rolling.peers_settled()
    if (
        rolling.on(
            first_node, f'{CLI} volume get "$1" "$2" | awk \'$1 == "{QUORUM}" {{ print $2 }}\'', rolling.volume, QUORUM
        ).strip()
        != quorum
    ):
        rolling.give({QUORUM: quorum})
