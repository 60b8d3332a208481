"""Operations that remove a layer from a node.

tasks/reset.py requires the cluster's name as confirmation before it runs any of them.
"""

from collections.abc import Iterable

from pyinfra.context import host

from webha.cluster import cib, conflicts
from webha.cluster.facts import Cluster, LiveCib
from webha.cluster.operations import build_cib_patch_command
from webha.galera import decisions as galera
from webha.galera.datadir import DATADIR
from webha.galera.facts import PURGED_MARKER_PATH, SQL_COMMAND, AccountGrants, Galera
from webha.gluster.decisions import collect_volume_ids
from webha.gluster.facts import Gluster
from webha.ground import shell
from webha.ground.conversions import to_tuple
from webha.ground.manifest import MANAGED_HEADER, PROGRAM_DIR, RUNTIME_DIR, Component
from webha.ground.ownership import RELEASE_MARKER
from webha.ground.scripts import load_script
from webha.machine.apt import FINISH_DPKG_SCRIPT, INSTALL_LOCK_FILE
from webha.machine.facts import INSTALLED_PACKAGES_FILE
from webha.machine.operations import Commands
from webha.reset import decisions
from webha.reset.facts import LayerLeftovers
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.remote import get_fact_from_hosts
from webha.site.decisions import describe_unmanaged_site
from webha.site.facts import SiteInstallation
from webha_node.bricks.model import EXCHANGE_DIR_NAME
from webha_node.gluster.docroot import ONLY_COPY_DROP_IN
from webha_node.system.hints import TaskHint

_REMOVE_PART_SCRIPT = (
    f"{decisions.IS_MANAGED_PATH_SCRIPT}\nlist_autoremovable() {{ {decisions.LIST_AUTOREMOVABLE_SCRIPT}; }}\n"
    f"finish_dpkg() {{\n{FINISH_DPKG_SCRIPT}\n}}\n"
) + load_script(
    "reset/remove_part",
    RECORD=INSTALLED_PACKAGES_FILE,
    APT_LEFTOVERS=INSTALL_LOCK_FILE,
    OWN_DIRS=f"{PROGRAM_DIR} /var/lib/webha {RUNTIME_DIR}",
)


@operation()
def remove_part(part: Component, packages: Iterable[str] = ()) -> Commands:
    """Remove the files and units of one part of a layer, and purge the given managed packages.

    A package stays if it was installed before this project or if other software needs it. A directory stays unless it
    is empty. Does nothing if none of the files and packages is left.

    + part: the files, units and directories to remove, from a layer's manifest
    + packages: packages to purge if this project installed them
    """
    leftovers = read_or_refuse(LayerLeftovers, packages=to_tuple(packages), paths=part.paths)
    if not leftovers.packages and not leftovers.paths:
        host.noop("nothing is left of it")
    else:
        packages_and_folders = " ".join(leftovers.packages), " ".join(part.folders)
        yield shell.build_script(_REMOVE_PART_SCRIPT, part.stop_script, *packages_and_folders, *part.paths)


@operation()
def unmount_volume(unit: str, volume: str, brick: str, root: str) -> Commands:
    """Unmount the Gluster volume, remove its mount unit, and stop glusterd and its bricks.

    The mount point is removed if it is the empty, immutable directory that this project created. Foreign mounts, units
    and directories stay. Does nothing if all of this is already done.

    + unit: name of the systemd mount unit
    + volume: name of the volume
    + brick: path of the node's brick
    + root: mount point of the volume
    """
    message = f"cannot tell what is mounted at {root}: check findmnt {root}"
    state = read_or_refuse(Gluster, message, brick=brick, root=root)
    unit_leftovers = read_or_refuse(LayerLeftovers, message, packages=(), paths=(f"/etc/systemd/system/{unit}",))
    if state.glusterd == "inactive" and not state.mounted and not state.sealed and not unit_leftovers.paths:
        host.noop(f"nothing is mounted at {root}")
    else:
        script = load_script("reset/unmount_volume", HEADER=MANAGED_HEADER, DROP_IN=ONLY_COPY_DROP_IN.format(unit=unit))
        yield shell.build_script(script, unit, root, f"localhost:/{volume}")


@operation()
def erase_brick(volume: str, nodes: Iterable[str], brick: str, root: str) -> Commands:
    """Erase this node's brick with all its files, and glusterd's records of the volume and its peers.

    Glusterd must already be stopped. Refuses to erase a directory that does not carry the volume's ID. Does nothing if
    neither the brick nor the records exist.

    + volume: name of the volume
    + nodes: names of all nodes in the cluster, which are queried for the volume's ID
    + brick: path of the node's brick
    + root: mount point of the volume
    """
    state = read_or_refuse(Gluster, brick=brick, root=root)
    is_erased = state.brick in ("absent", "empty")
    if is_erased and volume not in state.known:
        host.noop(f"{brick} is {state.brick}")
    elif not is_erased and state.brick_id not in collect_volume_ids(
        get_fact_from_hosts(Gluster, nodes, brick=brick, root=root).values(), volume
    ):
        yield shell.build_refusal(f"{brick} does not belong to the volume {volume}, so it was not erased")
    else:
        yield shell.build_script(load_script("reset/erase_brick"), brick, str(state.brick_id), state.brick, volume)


@operation()
def erase_databases(database: str) -> Commands:
    """Erase MariaDB's data directory if it contains only managed databases.

    MariaDB must already be stopped. The directory counts as managed if it belonged to a cluster member, or was left by
    a MariaDB that this project installed. If MariaDB stays installed, because it was there before or other software
    needs it, only Galera's state files are removed. Refuses if the directory contains foreign data. Does nothing if no
    managed data is left.

    + database: name of the site's database, which counts as managed
    """
    member = host.get_fact(Galera)
    problems = galera.describe_unmanaged_data(host.name, member, {database})
    if member is None or problems:
        raise shell.RefusedError("; ".join(problems))
    scope = "all" if member.here and (member.was_member or member.purged) else "note"
    if member.installed:
        scope = "state" if member.grastate is not None else "note"
    if scope == "note" and not member.purged:
        host.noop("MariaDB and its data stay" if member.installed else f"nothing from pyinfra-webha is in {DATADIR}")
    else:
        yield shell.build_script(
            load_script("reset/erase_databases", DATADIR=DATADIR, PURGED_MARKER=PURGED_MARKER_PATH), scope
        )


@operation()
def remove_pacemaker_objects(ids: Iterable[str], seconds: int = 120) -> Commands:
    """Stop the given Pacemaker resources and remove them from the CIB, together with their constraints.

    References to them in foreign tags and sets are removed too, as are tags and sets that become empty. Refuses if a
    foreign object depends on one of them: a group or bundle that contains it, or a resource that refers to its
    attributes. Does nothing if none of them is configured, or if Pacemaker is not running; its configuration is then
    removed with the ``cluster`` layer.

    + ids: IDs of the CIB objects to remove
    + seconds: timeout for the resources to stop
    """
    peer = read_or_refuse(Cluster)
    if not peer.installed or peer.pacemaker != "active":
        host.noop("pacemaker does not run here")
        return
    live_cib = read_or_refuse(LiveCib)
    names = to_tuple(ids)
    configuration, removed = cib.remove_objects(live_cib, names)
    if not removed:
        host.noop("none of them is configured")
        return
    if problems := conflicts.find_removal_conflicts(live_cib, names):
        raise shell.RefusedError("; ".join(problems))
    yield build_cib_patch_command(live_cib, configuration)
    yield shell.build_command("crm_resource", "--wait", "--timeout", f"{seconds}s")


# The marker is removed last, so that the next run still recognizes the volume as managed after an interruption.
# A comparison of the bricks may still be writing to its folder, which then stays.
_ERASE_VOLUME_FILES_SCRIPT = f"""
cd "$1"
find . -mindepth 1 -maxdepth 1 ! -name {RELEASE_MARKER} ! -name lost+found ! -name {EXCHANGE_DIR_NAME} \
  -exec rm -rf --one-file-system {{}} +
rm -f {RELEASE_MARKER}; find . -mindepth 1 -maxdepth 1 -name '.webha-*' ! -name {EXCHANGE_DIR_NAME} -exec rm -rf {{}} +
rm -rf {EXCHANGE_DIR_NAME} 2>/dev/null || :
"""


@operation()
def erase_site(nodes: Iterable[str], root: str, database: str, user: str, code: bool = True) -> Commands:
    """Drop the site's database and database user, and optionally erase all files on the volume.

    Run this on one node only. Does nothing if the underlying layers, and their data with them, are already gone.
    Refuses to erase anything that cannot be proven to be managed. Also refuses if MariaDB is running outside a primary
    component, because the drop would not be replicated.

    + nodes: names of all nodes in the cluster
    + root: mount point of the volume
    + database: name of the site's database
    + user: name of the site's database user
    + code: whether to erase the files on the volume too
    """
    site = host.get_fact(SiteInstallation, root=root, database=database, user=user)
    member = host.get_fact(Galera)
    if site is None or member is None:
        raise shell.RefusedError(f"cannot read what is left of the site: run {TaskHint('status')}")
    if member.is_running and not member.is_synced:
        raise shell.RefusedError(f"the database is not in a reachable primary component: run {TaskHint('status')}")
    sites = get_fact_from_hosts(SiteInstallation, nodes, root=root, database=database, user=user)
    is_managed = any(state is not None and state.is_managed for state in sites.values())
    erase_database = member.is_synced and site.database
    erase_code = code and site.mounted and site.code != "none"
    if not erase_database and not erase_code:
        host.noop("no site is left")
        return
    problems = describe_unmanaged_site(host.name, site, database, root, is_managed)
    if problems:
        raise shell.RefusedError("; ".join(problems))
    if erase_database:
        yield shell.build_script(
            f"{SQL_COMMAND} \"DROP USER IF EXISTS '$2'@localhost; DROP DATABASE IF EXISTS $1\"", database, user
        )
    if erase_code:
        yield shell.build_script(_ERASE_VOLUME_FILES_SCRIPT, root)


@operation()
def remove_database_account(account_name: str, grants: str) -> Commands:
    """Drop a local MariaDB account if it has exactly the given privileges.

    Run this on one node only. An account with other privileges is foreign or MariaDB's own, and stays. Does nothing if
    the account does not exist, or if this node is not a Synced member; the account is then erased or kept along with
    the data directory.

    + account_name: name of the account at localhost
    + grants: comma-separated privileges that this project gave the account
    """
    member = host.get_fact(Galera)
    if member is None or not member.is_synced:
        host.noop("MariaDB is not a Synced member here: its accounts are removed together with its data")
        return
    current_grants = read_or_refuse(AccountGrants, account=account_name)
    if current_grants != {grant.strip().upper() for grant in grants.split(",")}:
        host.noop(
            f"account {account_name} "
            + ("has other grants than pyinfra-webha gives it, so it stays" if current_grants else "is not there")
        )
    else:
        yield shell.build_script(f"{SQL_COMMAND} \"DROP USER IF EXISTS '$1'@localhost\"", account_name)
