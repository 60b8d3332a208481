"""Recovery advice for the administrator when no node is in a primary component."""

from webha.galera.datadir import DATADIR
from webha.galera.state import GaleraNodeState, GaleraNodeStates

# Without grastate.dat, Galera skips its safe_to_bootstrap check
_FORCE_BOOTSTRAP_COMMAND = f"rm -f {DATADIR}/grastate.dat; galera_new_cluster"
_BOOTSTRAP_COMMAND = (
    f"sed -i 's/^safe_to_bootstrap: 0/safe_to_bootstrap: 1/' {DATADIR}/grastate.dat && galera_new_cluster"
)


def describe_unknown_age_problem(members: GaleraNodeStates, site_database: str = "") -> str:
    """Describe why bootstrapping is unsafe when it is unknown which node has the newest databases.

    Return "" if the first node may bootstrap. All other nodes then overwrite their data with a full copy from it. So if
    no node has a cluster history, only the first node may have managed databases, and they must be complete. A database
    counts as managed if it has the marker comment, or if it is named ``site_database`` on a node with the managed
    configuration.
    """
    databases_by_node = _find_databases_of_unknown_age(members, site_database)
    if not databases_by_node or any(member is not None and member.was_member for member in members.values()):
        return ""
    interrupted = [name for name in databases_by_node if (member := members[name]) is not None and member.joining]
    first = next(iter(members))
    if set(databases_by_node) == {first} and not interrupted:
        return ""
    listing = "; ".join(
        f"{name} ({', '.join(databases)}{', a copy that was cut off' if name in interrupted else ''})"
        for name, databases in databases_by_node.items()
    )
    description = f"databases of unknown age (no grastate.dat, or one without a UUID) are on {listing}"
    if interrupted == list(databases_by_node):
        return (
            f"{description}: none of them is complete. Restore a backup; to start from scratch, "
            f"save the content of {DATADIR} on {', '.join(interrupted)} and move it away"
        )
    are_all_configured = all(
        member is not None and member.configured for name, member in members.items() if name in databases_by_node
    )
    if len(databases_by_node) == 1:
        only_node = next(iter(databases_by_node))
        instructions = (
            f"On {only_node}: '{_FORCE_BOOTSTRAP_COMMAND}'"
            if are_all_configured
            else f"Put {only_node} first in inventory.py"
        )
        return (
            f"{description}. Bootstrapping on {first} would overwrite them, so it was not done. {instructions}, "
            "then run this again"
        )
    instructions = (
        f"Only on the node whose data you keep: '{_FORCE_BOOTSTRAP_COMMAND}'"
        if are_all_configured
        else (
            f"Put the node whose data you keep first in inventory.py, save the content of {DATADIR} on the others and "
            "move it away"
        )
    )
    return (
        f"{description}. Cannot tell which node has the newest data. Bootstrapping would overwrite the others, so it "
        f"was not done. On {', '.join(databases_by_node)}, with MariaDB stopped, 'galera_recovery' prints "
        "--wsrep_start_position=UUID:seqno: if the UUIDs are equal, the highest seqno has everything that the others "
        f"have; if they differ, or are zeros, save each and compare the data. {instructions}, then run this again"
    )


def _find_databases_of_unknown_age(members: GaleraNodeStates, site_database: str = "") -> dict[str, tuple[str, ...]]:
    """Return, for each node without a cluster history, the managed databases that it has."""
    databases_by_node = {}
    for name, member in members.items():
        if member is not None and not member.was_member:
            site_databases = (
                (site_database,)
                if site_database in member.unmanaged_databases and member.configured is not None
                else ()
            )
            if databases := (*member.databases_of_unknown_age, *site_databases):
                databases_by_node[name] = databases
    return databases_by_node


def describe_recovery_options(members: GaleraNodeStates) -> str:
    """Describe each node's state and the commands that restore a lost primary component.

    The text is for an administrator who has to decide. It names the most advanced node only among those whose positions
    are known, and warns that unreachable nodes may have newer data.
    """
    listing = "; ".join(f"{name}: {_describe_node_state(member)}" for name, member in sorted(members.items()))
    return f"{listing}. {_describe_recovery_steps(members)}"


def _describe_node_state(member: GaleraNodeState | None) -> str:
    if member is None:
        return "not reached"
    description = ", ".join(
        ("no cluster history", *(f"database {database}" for database in member.databases_of_unknown_age))
    )
    if member.grastate and member.grastate.has_history:
        state = member.grastate
        description = f"cluster {state.uuid}, seqno {state.seqno}, safe_to_bootstrap {int(state.safe_to_bootstrap)}"
        if state.seqno < 0 and member.last_seqno is not None:
            description += f", recovered seqno {member.last_seqno}"
    keeper_note = f", webha-galera-keeper: {member.keeper}" if member.keeper else ""
    return f"{description}, {member.unit}{keeper_note}"


def _describe_recovery_steps(members: GaleraNodeStates) -> str:
    unreachable = sorted(name for name, member in members.items() if member is None)
    with_history = {name: member for name, member in sorted(members.items()) if member and member.has_history}
    if len({member.grastate.uuid for member in with_history.values() if member.grastate}) > 1:
        return "These are different clusters: decide whose data to keep, and save the other's /var/lib/mysql first"
    without_position = sorted(_find_databases_of_unknown_age(members))
    if not with_history:
        return (
            describe_unknown_age_problem(members)
            or "No node was ever in a cluster: stop MariaDB where it runs, then run this again"
        )
    positions = {name: member.last_seqno for name, member in with_history.items() if member.last_seqno is not None}
    safe = [name for name, member in with_history.items() if member.grastate and member.grastate.safe_to_bootstrap]
    most_advanced = max(positions, key=lambda name: (positions[name], name in safe), default=None)
    if (
        most_advanced is not None
        and safe == [most_advanced]
        and not unreachable
        and not without_position
        and not any(member.is_running for member in with_history.values())
    ):
        return f"{most_advanced} was the last to stop: run 'galera_new_cluster' there, then run this again"
    if unreachable:
        summary = (
            f"{', '.join(unreachable)} may have newer transactions. Start it if you can; "
            "the cluster then recovers by itself"
        )
    elif any(member and member.grastate is None for member in map(members.get, without_position)):
        summary = (
            f"No grastate.dat records the position of {', '.join(without_position)}, "
            "so webha-galera-keeper leaves the decision to you"
        )
    else:
        summary = "Once every node is up, webha-galera-keeper recovers the cluster by itself if that loses no data"
    qualifier = "of the others " if unreachable else ""
    bootstrap_node = "the most advanced one"
    if most_advanced is not None and len(positions) == len(with_history) and not without_position:
        summary += f"; {qualifier}{most_advanced} is the most advanced (seqno {positions[most_advanced]})"
        bootstrap_node = most_advanced
    manual_intro = f"If {', '.join(unreachable)} never returns" if unreachable else "By hand"
    # A missing node may have commits of its own. A new history forces it to take a full copy when it returns.
    bootstrap = _FORCE_BOOTSTRAP_COMMAND if unreachable else _BOOTSTRAP_COMMAND
    needs_force = without_position and not unreachable
    forced_alternative = f" (on {', '.join(without_position)} '{_FORCE_BOOTSTRAP_COMMAND}')" if needs_force else ""
    return (
        f"{summary}. {manual_intro}: on {', '.join(sorted([*with_history, *without_position]))} 'systemctl stop "
        "webha-galera-keeper; timeout 30 systemctl stop mariadb; systemctl kill -s KILL mariadb' (one that waits for "
        f"the others does not stop by itself) and compare the output of 'galera_recovery'; on {bootstrap_node} "
        f"\"{bootstrap}\"{forced_alternative}; on the others 'systemctl start mariadb', one at a time; "
        f"on all 'systemctl start webha-galera-keeper'"
    )
