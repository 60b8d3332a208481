"""Decisions on bootstrapping, joining and restarting Galera nodes, based on the state of all nodes."""

from collections.abc import Collection, Mapping

from webha.galera.components import describe_split_brain
from webha.galera.datadir import DATADIR, describe_local_data_at_risk
from webha.galera.recovery import describe_recovery_options, describe_unknown_age_problem
from webha.galera.state import GaleraNodeState, GaleraNodeStates
from webha.ground.inventory import CHANGE_NODES_COMMAND
from webha.ground.problem import DEPLOY_HINT, Problem, build_problem, build_unknown
from webha.ground.verdict import Action, Verdict, refuse
from webha_node.system.hints import TaskHint

SHOW_DATABASE_LOG = "journalctl -u mariadb -u webha-galera-keeper"
_UNLOCK_ROOT_COMMAND = (
    "runuser -u mysql -- mariadb -u mysql -e 'ALTER USER root@localhost IDENTIFIED VIA unix_socket ACCOUNT UNLOCK'"
)


def decide_bootstrap(members: GaleraNodeStates) -> Verdict:  # noqa: PLR0911  # one return per case
    """Decide whether the first node may bootstrap a new primary component.

    It may only if every node answered, and none is in a primary component, is running, or has a cluster history. An
    unknown state must not be taken for an empty node, because a second primary component loses data. Bootstrapping is
    also refused if another node has managed databases, which may be newer and would be overwritten.
    """
    unknown = sorted(name for name, member in members.items() if member is None)
    known = {name: member for name, member in members.items() if member is not None}
    primary = sorted(name for name, member in known.items() if member.is_primary)
    has_history = any(member.has_history for member in known.values())
    lockouts = _find_root_lockouts(known)
    if lockouts and not primary:
        return refuse("; ".join(lockouts))
    if unknown:
        message = f"cannot read the database state of {', '.join(unknown)}, so no cluster is bootstrapped"
        if has_history and not primary:
            return refuse(f"{message}. {describe_recovery_options(members)}")
        return refuse(f"{message}: run systemctl status mariadb there")
    if primary:
        return Verdict(Action.NOTHING, f"a primary component is on {', '.join(primary)}")
    running = sorted(name for name, member in known.items() if member.is_running)
    if running:
        return refuse(
            f"mariadbd runs on {', '.join(running)} without a primary component. Bootstrapping would make a second "
            f"cluster, so it was not done. See 'journalctl -u mariadb' there. {describe_recovery_options(members)}"
        )
    if has_history:
        return refuse(
            "the nodes hold data of an existing cluster, so no new one is bootstrapped. "
            f"{describe_recovery_options(members)}"
        )
    if message := describe_unknown_age_problem(members):
        return refuse(message)
    return Verdict(Action.BOOTSTRAP, "every node answered, and none was ever in a cluster")


def _find_root_lockouts(members: Mapping[str, GaleraNodeState]) -> list[str]:
    """Describe each node that reports no status because root cannot log in."""
    messages = [describe_root_lockout(name, member) for name, member in members.items() if not member.status]
    return [message for message in messages if message]


def describe_root_lockout(name: str, member: GaleraNodeState | None) -> str:
    """Describe why root cannot log in to MariaDB through the socket, and how to fix that.

    Return "" if root can log in or the node does not answer.
    """
    if member is None or member.shut_out is None:
        return ""
    return (
        f"root cannot log in to MariaDB through the socket on {name} ({member.shut_out}), so nothing here can check "
        f"or repair it; the database itself may be healthy. On that node: {_UNLOCK_ROOT_COMMAND}, or run that "
        "statement after 'mariadb -p' (answer yes where mysql_secure_installation asks about unix_socket)"
    )


def decide_join(name: str, members: GaleraNodeStates) -> Verdict:  # noqa: PLR0911  # one return per case
    """Decide whether the stopped node ``name`` may be started to join the primary component.

    The join is refused if there is no primary component. It is also refused if the node has data of another cluster, or
    has its own databases without being a member, because a state transfer would erase them.
    """
    member = members[name]
    if member is None:
        return refuse(f"cannot read the database state of {name}: run {TaskHint('status')}")
    if member.is_synced:
        return Verdict(Action.NOTHING, f"{name} is Synced in a primary component of {member.cluster_size}")
    if message := describe_root_lockout(name, member):
        return refuse(message)
    primary_nodes = {
        other: state for other, state in members.items() if other != name and state is not None and state.is_primary
    }
    if not primary_nodes and not member.is_primary:
        return refuse(
            f"no other node is in a primary component, so {name} has nothing to join: "
            f"{decide_bootstrap(members).reason}"
        )
    uuids = {state.uuid for state in primary_nodes.values()}
    if len(uuids) > 1:
        return refuse(f"the primary nodes belong to different Galera clusters: {', '.join(sorted(map(str, uuids)))}")
    if message := describe_split_brain(members):
        return refuse(message)
    if member.grastate is not None and member.grastate.has_history and uuids and member.grastate.uuid not in uuids:
        return refuse(
            f"{name} holds data of another cluster ({member.grastate.uuid}, the others: {uuids.pop()}): joining would "
            f"erase them. On {name} only: stop MariaDB and move everything in {DATADIR} elsewhere; "
            "it then takes a full copy"
        )
    if member.local_only_data:
        return refuse(f"{name} {describe_local_data_at_risk(member.unmanaged_databases, member.strangers)}")
    if not primary_nodes:
        return Verdict(Action.JOIN, f"{name} is joining")
    return Verdict(Action.JOIN, _describe_join(name, member, primary_nodes))


def _describe_join(name: str, member: GaleraNodeState, primary_nodes: Collection[str]) -> str:
    message = f"{name} can join {', '.join(sorted(primary_nodes))}"
    if member.databases_of_unknown_age:
        databases = ", ".join(member.databases_of_unknown_age)
        message += f", with a full copy that replaces its own databases of unknown age ({databases})"
    return message


def _list_synced_nodes(members: GaleraNodeStates) -> list[str]:
    return [name for name, member in members.items() if member is not None and member.is_synced]


def choose_sst_donors(name: str, members: GaleraNodeStates, busy: Collection[str]) -> str:
    """Return the wsrep_sst_donor value for node ``name``: the synced nodes that are not ``busy``.

    Return "", which lets Galera choose, if no node is busy or no other donor exists. The trailing comma lets Galera
    fall back to any other node (Galera's manual, "wsrep_sst_donor").
    """
    idle_donors = [other for other in _list_synced_nodes(members) if other not in (name, *busy)]
    if not busy or not idle_donors:
        return ""
    return f"{','.join(idle_donors)},"


def decide_restart(name: str, members: GaleraNodeStates) -> Verdict:
    """Decide whether node ``name`` may restart now to pick up a changed configuration.

    It may only while every other node is Synced. Two nodes are thus never down at once, even after an interrupted run.
    """
    member = members[name]
    if member is None:
        return refuse(f"cannot read the database state of {name}: run {TaskHint('status')}")
    if not member.needs_restart:
        return Verdict(Action.NOTHING, f"{name} runs the configuration on disk")
    if message := describe_root_lockout(name, member):
        return refuse(message)
    synced = _list_synced_nodes(members)
    unsynced = sorted(other for other in members if other != name and other not in synced)
    if unsynced:
        return refuse(
            f"{name} needs a restart for its changed configuration, but {', '.join(unsynced)} is not Synced: only one "
            f"node may be down at a time. Run {TaskHint('status')}"
        )
    if message := describe_split_brain(members):
        return refuse(message)
    return Verdict(Action.RESTART, f"the configuration of {name} changed since mariadbd started")


def find_cluster_problems(members: GaleraNodeStates, sizes: bool = True) -> list[Problem]:
    """Describe why the nodes do not form one healthy cluster; return [] if they do.

    With ``sizes=False``, a node may report a cluster size other than the number of nodes queried.
    """
    split_brain = describe_split_brain(members)
    problems = []
    if split_brain:
        problems.append(build_problem("database-split", split_brain, SHOW_DATABASE_LOG, ""))
    for name, member in sorted(members.items()):
        if member is None:
            problem = build_unknown("MariaDB did not report its state")
        elif lockout := describe_root_lockout(name, member):
            problem = build_problem("database-login", lockout, _UNLOCK_ROOT_COMMAND, "")
        elif not member.is_synced:
            state = member.status.get("wsrep_local_state_comment", "no answer")
            text = f"MariaDB is not Synced in a primary component ({member.unit}, {state})"
            problem = build_problem("database", text, DEPLOY_HINT, "")
        elif sizes and not split_brain and member.cluster_size != len(members):
            text = f"Galera sees {member.cluster_size} of {len(members)} nodes"
            problem = build_problem("database-size", text, DEPLOY_HINT, "")
        else:
            continue
        problems.append(problem.found_on(name))
    uuids = {member.uuid for member in members.values() if member is not None and member.uuid}
    if len(uuids) > 1 and not split_brain:
        text = f"the database nodes form more than one cluster: {', '.join(sorted(uuids))}"
        problems.append(build_problem("database-split", text, SHOW_DATABASE_LOG, ""))
    return problems


def find_deploy_blockers(
    members: Mapping[str, GaleraNodeState | None],
    site_database: str = "",
    *,
    cluster_name: str = "",
    addresses: Mapping[str, str] | None = None,
) -> list[str]:
    """Describe each node on which deploying the Galera configuration would be unsafe.

    With that configuration, the next start of MariaDB may erase the node's data. A node is also reported if its running
    cluster is not named ``cluster_name`` or does not consist of ``addresses`` (each checked only if given). A restart
    would then be useless or would take the node out of its cluster.

    If no node has ever been in a cluster, the first node may have its own databases, which become the cluster's. None
    of them may be named ``site_database``, because it would be mistaken for the site's.

    Also reported are managed databases of unknown age on several nodes, and multiple primary components.
    """
    known = {name: state for name, state in members.items() if state is not None}
    is_new_cluster = not any(state.was_member for state in known.values())
    managed_uuids = {str(state.uuid) for state in known.values() if state.is_primary and state.configured}
    problem_by_node = {}
    for position, (name, member) in enumerate(members.items()):
        is_first = (position == 0) if is_new_cluster else None
        problem = _describe_foreign_data(name, member, managed_uuids, site_database, is_first=is_first)
        if not problem:
            problem = describe_root_lockout(name, member)
        if not problem:
            problem = _describe_cluster_mismatch(member, cluster_name, addresses or {}, name)
        problem_by_node[name] = problem
    # A node that is starting may be primary by the time its turn comes. The bootstrap checks again.
    is_any_starting = any(state.unit == "activating" for state in known.values())
    age_problem = "" if is_any_starting else describe_unknown_age_problem(members, site_database)
    if age_problem:  # this message covers an unmarked site database, so drop the advice to discard it
        for name, state in known.items():
            if state.configured and state.local_only_data == (site_database,):
                del problem_by_node[name]
    blockers = [f"{name}: {message}" for name, message in problem_by_node.items() if message]
    if age_problem:
        blockers.append(age_problem)
    if split_brain := describe_split_brain(members):
        blockers.append(split_brain)
    return blockers


def _describe_cluster_mismatch(
    member: GaleraNodeState | None, cluster_name: str, addresses: Mapping[str, str], node_name: str
) -> str:
    """Describe a running mariadbd whose cluster name or member addresses differ from the settings."""
    if member is None or not member.is_primary:
        return ""
    running_name, running_addresses = member.status.get("wsrep_cluster_name"), set(member.configured_addresses)
    if cluster_name and running_name and running_name != cluster_name:
        return (
            f"mariadbd runs in the cluster {running_name!r}, but galera_cluster_name is {cluster_name!r}: a member "
            f"that restarts under another name cannot join the others. Set it to {running_name!r}; "
            "to rename a cluster, stop MariaDB on all nodes first"
        )
    inventory_addresses = set(addresses.values())
    # A node need not list itself
    if inventory_addresses and running_addresses and running_addresses | {addresses[node_name]} != inventory_addresses:
        return (
            f"mariadbd runs in a cluster of {', '.join(sorted(running_addresses))}, but the inventory has "
            f"{', '.join(sorted(inventory_addresses))}: correct inventory.py, or run '{CHANGE_NODES_COMMAND.line}'"
        )
    return ""


def _describe_foreign_data(
    name: str, member: GaleraNodeState | None, managed_uuids: set[str], site_database: str, *, is_first: bool | None
) -> str:
    """Describe the foreign data or setup that keeps a node out of the cluster; return "" if none.

    ``is_first`` tells whether this is the first node of a new cluster. It is None if a cluster exists or has existed.
    """
    if member is None:
        return (
            "cannot read the state of its database (data directory, grastate.dat, systemd): "
            f"run 'systemctl status mariadb' there, and check {DATADIR}/grastate.dat"
        )
    if member.elsewhere:
        return (
            f"mariadbd keeps its data in {', '.join(member.elsewhere)} (datadir in a file under /etc/mysql, or in its "
            f"unit), but only {DATADIR} is supported: move the data there, or make {DATADIR} a link to them, "
            "and remove that line"
        )
    if member.configured is None and member.was_member:
        saved_uuid = member.grastate.uuid if member.grastate else "unknown"
        uuid = member.uuid or saved_uuid
        if uuid not in managed_uuids:
            return (
                f"{DATADIR} holds data of another cluster ({uuid}): stop MariaDB there, "
                "back up its data if you need them, and move them away"
            )
    if member.was_member:
        return ""
    return _describe_new_node_blocker(name, member, site_database, is_first=is_first)


def _describe_new_node_blocker(name: str, member: GaleraNodeState, site_database: str, *, is_first: bool | None) -> str:
    """Describe what must be cleaned up on a node that was never a member before it can join."""
    if member.instances:
        return (
            f"has other instances of MariaDB ({', '.join(member.instances)}), "
            "which would read the new configuration too: remove them first"
        )
    if member.local_only_data and not is_first:
        message = describe_local_data_at_risk(member.unmanaged_databases, member.strangers)
        if is_first is not None:
            message += f"; or put {name} first in inventory.py, and its databases become the cluster's"
        return message
    if member.scattered and not is_first and member.configured is None:
        return (
            f"MariaDB keeps logs or tablespaces in {', '.join(member.scattered)}, which a state transfer would empty: "
            "remove those lines from the files under /etc/mysql first"
        )
    if site_database in member.local_only_data and member.configured is None:
        return (
            f"already has a database {site_database}, which would be used as the site's: set site_database_name to "
            "another name"
        )
    if member.is_running and member.configured is None:
        databases_note = ""
        if member.local_only_data:
            databases_note = f" with databases of its own ({', '.join(member.databases)}), which become the cluster's"
        return (
            f"MariaDB runs outside a cluster{databases_note}: run 'systemctl stop mariadb' there, then run this again"
        )
    return ""


def describe_unmanaged_data(name: str, member: GaleraNodeState | None, managed_databases: set[str]) -> list[str]:
    """Describe the databases and files in a node's data directory that this project did not create.

    ``managed_databases`` names the databases that are known to be managed even without the marker comment.
    """
    if member is None:
        return [f"{name}: cannot read {DATADIR}: run 'ls -l {DATADIR}/' and 'systemctl status mariadb' there"]
    foreign = [database for database in member.unmanaged_databases if database not in managed_databases]
    foreign.extend(member.strangers)
    if not foreign:
        return []
    return [
        (
            f"{name}: {DATADIR} holds data that pyinfra-webha did not make ({', '.join(foreign)}): dump and drop them, "
            "or move them away, first"
        )
    ]
