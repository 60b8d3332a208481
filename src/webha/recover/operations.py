"""Operations that let the last node serve alone. Each restarts a daemon, so none is idempotent.

Every daemon loads its new keys before its quorum rule is lifted. An interrupted recovery can be repeated.
"""

from pyinfra.api.command import StringCommand

from webha.cluster.facts import AUTHKEY_PATH, RUNNING_KEY_DIGEST_PATH
from webha.galera.datadir import DATADIR
from webha.gluster.facts import CHANGE_GLUSTER_FUNCTION, GLUSTER_CLI, UNFILLED_MARKER_PATH
from webha.gluster.manifest import KEEPER_SERVICE, KEEPER_TIMER
from webha.ground import shell
from webha.ground.manifest import RUNTIME_DIR
from webha.machine.operations import Commands
from webha.run.fact_cache import operation
from webha_node.backup.consistency import CONTROL_DIR_NAME
from webha_node.backup.record import UNVERIFIED_FILE_NAME
from webha_node.backup.staging import BACKUP_WORK_DIR
from webha_node.system.attributes import MAINTENANCE_ATTRIBUTE

# A mariadbd that waits for the others ignores SIGTERM. Without grastate.dat, Galera begins a new history, so an old
# node can never pass its own transactions off as part of this one.
_DATABASE_SCRIPT = f"""
if [ "$(systemctl show -P ActiveState mariadb.service)" = activating ]; then
  systemctl stop --no-block mariadb.service; systemctl kill -s KILL mariadb.service || :
fi
systemctl stop mariadb.service; systemctl reset-failed mariadb.service || :
rm -f {DATADIR}/grastate.dat {DATADIR}/gvwstate.dat {DATADIR}/galera.cache
systemctl start mariadb.service
"""
# $1 is the volume, $2 the mount unit and $3 the docroot. Without its peers, glusterd starts no brick by itself.
_VOLUME_SCRIPT = f"""{CHANGE_GLUSTER_FUNCTION}
systemctl stop {KEEPER_TIMER} {KEEPER_SERVICE}; trap 'systemctl start {KEEPER_TIMER}' EXIT
while findmnt -n --mountpoint "$3" >/dev/null; do umount -lc "$3"; done
systemctl stop "$2" glusterd.service; pkill -KILL --ns 1 --nslist pid -x 'glusterfsd?' || :
systemctl reset-failed "$2" glusterd.service || :; systemctl start glusterd.service
{shell.build_wait_loop(f'{GLUSTER_CLI} volume info "$1" >/dev/null 2>&1', 60, "glusterd to answer")}
change_gluster volume set "$1" cluster.server-quorum-type none
change_gluster volume set "$1" cluster.quorum-type none
change_gluster volume start "$1" force
{shell.build_wait_loop('systemctl start "$2"', 120, "the volume to be mounted")}
"""
# $1 is a directory in which the next backup looks for the flag.
_FLAG_UNVERIFIED_SCRIPT = f'mkdir -p -m 700 "$1"; touch "$1/{UNVERIFIED_FILE_NAME}"; sync'
# With quorum and fencing, Pacemaker would reboot the lost nodes, which switches them on.
_QUORUM_SCRIPT = f"""
systemctl start corosync.service pacemaker.service
{shell.build_wait_loop("timeout 20 crm_attribute --type crm_config --name stonith-enabled --update false", 180, "Pacemaker to answer")}
for name in standby {MAINTENANCE_ATTRIBUTE}; do crm_attribute --type nodes --node "$1" --name $name --delete; done
(umask 077; corosync-keygen -k {AUTHKEY_PATH}.new >/dev/null); chmod 400 {AUTHKEY_PATH}.new
sync {AUTHKEY_PATH}.new; mv {AUTHKEY_PATH}.new {AUTHKEY_PATH}
corosync-cfgtool -R; sha256sum < {AUTHKEY_PATH} > {RUNNING_KEY_DIGEST_PATH}
corosync-quorumtool -e 1
"""  # noqa: E501 (one shell command)


def _build_exclusive_script(text: str, *arguments: str) -> StringCommand:
    """Return a script that first waits for any that a killed run has left behind."""
    return shell.build_script(f"exec 9> {RUNTIME_DIR}/recover.lock; flock 9\n{text}", *arguments)


@operation()
def start_database_alone() -> Commands:
    """Restart MariaDB as a new Galera cluster of this node, with the data on its disk.

    The node's configuration must already have an empty ``wsrep_cluster_address``.

    Example::

        start_database_alone()
    """
    yield _build_exclusive_script(_DATABASE_SCRIPT)


@operation()
def start_volume_alone(volume: str, unit: str, root: str, is_unverified: bool = False) -> Commands:
    """Restart all Gluster processes on this node, turn the volume's quorum off, and mount it.

    + volume: name of the volume
    + unit: name of the docroot's systemd mount unit
    + root: path of the docroot
    + is_unverified: whether the brick may lack files, so that the next restore point is marked as unverified

    Example::

        start_volume_alone(volume="fs_ha", unit="var-www-html-drupal.mount", root="/var/www/html/drupal")
    """
    if is_unverified:  # before a backup can run
        yield shell.build_script(_FLAG_UNVERIFIED_SCRIPT, str(BACKUP_WORK_DIR))
    yield _build_exclusive_script(_VOLUME_SCRIPT, volume, unit, root)
    if is_unverified:  # in case another node makes the next backup
        yield shell.build_script(_FLAG_UNVERIFIED_SCRIPT, f"{root}/{CONTROL_DIR_NAME}")
        yield shell.build_command("rm", "-f", UNFILLED_MARKER_PATH)


@operation()
def take_quorum_alone(node: str) -> Commands:
    """Suspend fencing, end this node's standby, change the Corosync key, and give this node quorum by itself.

    + node: name of the current host

    Example::

        take_quorum_alone(node="web1")
    """
    yield _build_exclusive_script(_QUORUM_SCRIPT, node)
