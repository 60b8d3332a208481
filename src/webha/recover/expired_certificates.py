"""The steps that reconnect the nodes after their certificates have expired.

A rotation in stages needs a working cluster. Here, all nodes get their new keys at once instead (decision 0046).
"""

from collections.abc import Sequence

from webha.deployment import run as deployment
from webha.galera import operations as galera
from webha.galera.key_files import build_galera_key_files
from webha.galera.manifest import KEEPER_UNIT
from webha.gluster import operations as gluster
from webha.gluster.key_files import build_gluster_key_files
from webha.gluster.state import get_mount_unit_name
from webha.ground import shell
from webha.ground.scripts import load_script
from webha.machine import operations as machine
from webha.run import context
from webha.run.fact_cache import operation


def reconnect_nodes(names: Sequence[str]) -> None:
    """Give the current node its new keys, and wait until its database and its volume work."""
    data, node_keys = context.get_settings(), deployment.get_node_keys()
    files = build_galera_key_files(node_keys) if data.galera_tls else []
    if data.gluster_tls:
        files += build_gluster_key_files(node_keys, context.get_debian_release())

    machine.managed_files(name="Rotate: new TLS keys on all nodes", files=files)

    galera.reload_tls_keys(name="Rotate: running databases have the new keys")

    if data.gluster_tls:
        root = data.volume_mount

        restart_gluster(name="Rotate: Gluster has the new keys", root=root)

        gluster.mount_volume(
            name="Rotate: volume is mounted", unit=get_mount_unit_name(root), brick=data.gluster_brick, root=root
        )

    rejoin_database(name="Rotate: all databases in one cluster", size=len(names))

    galera.reload_tls_keys(name="Rotate: all databases have the new keys")


@operation()
def restart_gluster(root: str) -> machine.Commands:
    """Unmount the volume, and restart all of Gluster's processes. This operation always acts.

    + root: mount point of the volume
    """
    yield shell.build_script(load_script("recover/restart_gluster", ROOT=root))


@operation()
def rejoin_database(size: int, seconds: int = 1800) -> machine.Commands:
    """Have the Galera keeper try again without its delay, and wait until this node is Synced. It always acts.

    + size: the number of nodes in the cluster
    + seconds: how long to wait
    """
    yield shell.build_command("systemctl", "restart", KEEPER_UNIT)
    yield galera.build_synced_wait_command(size, seconds)
