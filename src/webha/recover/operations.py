"""Operations that let the last node serve alone. Each restarts a daemon, so none is idempotent.

Every daemon loads its new keys before its quorum rule is lifted. An interrupted recovery can be repeated.
"""

from pyinfra.api.command import StringCommand

from webha.cluster.facts import AUTHKEY_PATH, RUNNING_KEY_DIGEST_PATH
from webha.galera.datadir import DATADIR
from webha.gluster.facts import CHANGE_GLUSTER_FUNCTION, GLUSTER_CLI, OUTDATED_MARKER_PATH, UNFILLED_MARKER_PATH
from webha.gluster.manifest import KEEPER_SERVICE, KEEPER_TIMER
from webha.ground import shell
from webha.ground.manifest import RUNTIME_DIR, build_program_command
from webha.ground.scripts import load_script
from webha.machine.operations import Commands
from webha.run.fact_cache import operation
from webha_node import protocol
from webha_node.backup.consistency import CONTROL_DIR_NAME
from webha_node.backup.record import UNVERIFIED_FILE_NAME
from webha_node.backup.staging import BACKUP_WORK_DIR
from webha_node.system.attributes import MAINTENANCE_ATTRIBUTE
from webha_node.system.sites import FURTHER_SITES_DIR

_VOLUME_SCRIPT = f"""{CHANGE_GLUSTER_FUNCTION}
wait_for_glusterd() {{
{shell.build_wait_loop(f'{GLUSTER_CLI} volume info "$1" >/dev/null 2>&1', 60, "glusterd to answer")}
}}
wait_for_mount() {{ {shell.build_wait_loop('systemctl start "$1"', 120, "the volume to be mounted")}; }}
{load_script("recover/start_volume", KEEPER_TIMER=KEEPER_TIMER, KEEPER_SERVICE=KEEPER_SERVICE)}"""
# $1 is a directory in which the next backup looks for the flag.
_FLAG_UNVERIFIED_SCRIPT = (
    f'mkdir -p -m 700 "$1"; touch "$1/{UNVERIFIED_FILE_NAME}"; sync "$1/{UNVERIFIED_FILE_NAME}" "$1"'
)
_FLAG_FURTHER_SITES_SCRIPT = (
    f'for site in "$1"/*/; do [ -d "$site" ] || continue; set -- "${{site}}{CONTROL_DIR_NAME}"; '
    f"{_FLAG_UNVERIFIED_SCRIPT}; done"
)
_RELEASE_BRICK_SCRIPT = f"[ ! -e {OUTDATED_MARKER_PATH} ] || {build_program_command(protocol.ReleaseBrick.program)}"
_QUORUM_SCRIPT = "disable_fencing() {{ {}; }}\n{}".format(
    shell.build_wait_loop(
        "timeout 20 crm_attribute --type crm_config --name stonith-enabled --update false", 180, "Pacemaker to answer"
    ),
    load_script(
        "recover/take_quorum",
        MAINTENANCE_ATTRIBUTE=MAINTENANCE_ATTRIBUTE,
        AUTHKEY_PATH=AUTHKEY_PATH,
        RUNNING_KEY_DIGEST_PATH=RUNNING_KEY_DIGEST_PATH,
    ),
)


def _build_exclusive_script(text: str, *arguments: str) -> StringCommand:
    """Return a script that first waits for any that a killed run has left behind."""
    lock = f"{RUNTIME_DIR}/recover.lock"
    return shell.build_script(f"umask 077; exec 9> {lock}; umask 022; chmod 600 {lock}; flock 9\n{text}", *arguments)


@operation()
def start_database_alone() -> Commands:
    """Restart MariaDB as a new Galera cluster of this node, with the data on its disk.

    The node's configuration must already have an empty ``wsrep_cluster_address``.
    """
    yield _build_exclusive_script(load_script("recover/start_database", DATADIR=DATADIR))


@operation()
def start_volume_alone(volume: str, unit: str, root: str, is_unverified: bool = False) -> Commands:
    """Restart all Gluster processes on this node, turn the volume's quorum off, and mount it.

    + volume: name of the volume
    + unit: name of the docroot's systemd mount unit
    + root: path of the docroot
    + is_unverified: whether the brick may lack files, so that the next restore point is marked as unverified
    """
    if is_unverified:  # before a backup can run
        yield shell.build_script(_FLAG_UNVERIFIED_SCRIPT, str(BACKUP_WORK_DIR))
        yield shell.build_script(_RELEASE_BRICK_SCRIPT, stdin=protocol.ReleaseBrick().encode())
    yield _build_exclusive_script(_VOLUME_SCRIPT, volume, unit, root)
    if is_unverified:  # in case another node makes the next backup
        yield shell.build_script(_FLAG_UNVERIFIED_SCRIPT, f"{root}/{CONTROL_DIR_NAME}")
        yield shell.build_script(_FLAG_FURTHER_SITES_SCRIPT, f"{root}/{FURTHER_SITES_DIR}")
        yield shell.build_command("rm", "-f", UNFILLED_MARKER_PATH)


@operation()
def take_quorum_alone(node: str) -> Commands:
    """Suspend fencing, end this node's standby, change the Corosync key, and give this node quorum by itself.

    + node: name of the current host
    """
    yield _build_exclusive_script(_QUORUM_SCRIPT, node)
