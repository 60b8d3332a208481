"""Detection of MariaDB settings that can lose acknowledged writes.

Automatic recovery (webha-galera-keeper) assumes that an acknowledged commit is on its node's disk and is part of the
cluster's commit order. SET GLOBAL, or a file under /etc/mysql that is read after the managed one, can silently override
the settings that guarantee this.
"""

from collections.abc import Iterator, Mapping

from webha.galera.state import GaleraNodeStates
from webha.ground.problem import Problem, assign_node, build_problem
from webha_node.monitor import conditions

_REMOVE_SETTING_ADVICE = "take it out of the files under /etc/mysql"


def _build_risk(text: str, assignment: str, further_advice: str) -> Problem:
    command = f"mariadb -e 'SET GLOBAL {assignment}'"
    return build_problem("database-unsafe", text, command, f"{command} there, {further_advice}")


def _find_risky_variables(variables: Mapping[str, str]) -> Iterator[Problem]:
    """Yield a problem for each server variable that puts writes at risk."""
    loss = "nodes that crash one after the other lose acknowledged writes"
    flush = "innodb_flush_log_at_trx_commit"
    unsafe = set(conditions.find_unsafe_variables(variables))
    if flush in unsafe:
        yield _build_risk(f"{flush} is {variables[flush]}: {loss}", f"{flush}=1", f"and {_REMOVE_SETTING_ADVICE}")
    if "sync_binlog" in unsafe:
        advice = "and add sync_binlog=1 to the file under /etc/mysql that sets log_bin, or remove log_bin"
        yield _build_risk(f"log_bin is ON and sync_binlog {variables['sync_binlog']}: {loss}", "sync_binlog=1", advice)
    if "wsrep_on" in unsafe:
        text = "wsrep_on is OFF: what is written there stays on that node, and no other one ever gets it"
        yield _build_risk(
            text, "wsrep_on=ON", f"{_REMOVE_SETTING_ADVICE}, and compare that node's data with the others'"
        )
    if "wsrep_osu_method" in unsafe:
        text = "wsrep_OSU_method is RSU: tables that are altered there are not altered on the other nodes"
        yield _build_risk(text, "wsrep_OSU_method=TOI", f"{_REMOVE_SETTING_ADVICE}, and compare the tables")


def find_durability_problems(members: GaleraNodeStates) -> list[Problem]:
    """Describe the settings on each node that can lose acknowledged writes, and how to fix them.

    Nodes that did not answer are skipped.
    """
    problems = []
    for name, member in sorted(members.items()):
        if member is not None:
            problems += assign_node(name, _find_risky_variables(member.status))
    return problems
