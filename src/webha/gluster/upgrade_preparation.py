"""Removal of obsolete volume options before the first node is upgraded to GlusterFS 11.

Debian builds GlusterFS 11 without NFS. It does not know the option ``nfs.disable``, which version 10 sets on every
volume, and omits it when it writes the volume's info file. The file's checksum then differs from that on the other
nodes, and they reject the upgraded node (glusterd-volume-set.c, BUILD_GNFS; glusterd_compare_friend_volume). The option
is therefore removed first, on all nodes at once. No node serves NFS.
"""

from webha.gluster.facts import GLUSTER_CLI
from webha.gluster.rolling_restart import SERVER_QUORUM_OPTION, RollingRestart

_VOLUME_INFO_GLOB = "/var/lib/glusterd/vols/*/info"
_FIND_NFS_OPTIONS_SCRIPT = f"! grep -qs '^nfs\\.' {_VOLUME_INFO_GLOB} || echo there"
_QUERY_QUORUM_SCRIPT = f'{GLUSTER_CLI} volume get "$1" "$2" | awk \'$1 == "{SERVER_QUORUM_OPTION}" {{ print $2 }}\''
# All glusterds stop and start again seconds later, because one that contacted a peer with an unchanged file would be
# rejected. Bricks and clients keep running.
_REMOVE_NFS_OPTIONS_SCRIPT = f"""
systemctl stop glusterd.service
sed -i '/^nfs\\./d' {_VOLUME_INFO_GLOB}
sleep 10
systemctl start glusterd.service
"""


def remove_nfs_options(rolling: RollingRestart, quorum: str) -> None:
    """Remove the ``nfs.*`` volume options, which GlusterFS 11 does not know, if any node has them.

    ``quorum`` is the server quorum type that the volume has afterwards.
    """
    if any(output.strip() for output in rolling.run_on_nodes(_FIND_NFS_OPTIONS_SCRIPT).values()):
        with rolling.pause_docroot_keeper():
            # A glusterd without a majority would stop its brick
            rolling.set_volume_options({SERVER_QUORUM_OPTION: "none"})
            rolling.run_on_nodes(_REMOVE_NFS_OPTIONS_SCRIPT)
            rolling.wait_for_peers()
    current_quorum = rolling.run_on_node(rolling.names[0], _QUERY_QUORUM_SCRIPT, rolling.volume, SERVER_QUORUM_OPTION)
    if current_quorum.strip() != quorum:
        rolling.set_volume_options({SERVER_QUORUM_OPTION: quorum})
