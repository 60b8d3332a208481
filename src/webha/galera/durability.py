"""Detection of MariaDB settings that can lose acknowledged writes.

Automatic recovery (webha-galera-keeper) assumes that an acknowledged commit is on its node's disk and is part of the
cluster's commit order. SET GLOBAL, or a file under /etc/mysql that is read after the managed one, can silently override
the settings that guarantee this.
"""

from collections.abc import Iterator, Mapping

from webha.galera.state import GaleraNodeStates

_REMOVE_SETTING_ADVICE = "take it out of the files under /etc/mysql"


def _describe_risky_variables(variables: Mapping[str, str]) -> Iterator[str]:
    """Yield a message, with its fix, for each server variable that puts writes at risk."""
    flush_variable = "innodb_flush_log_at_trx_commit"  # 3 is like 1, with one extra flush
    if variables.get(flush_variable, "1") not in ("1", "3"):
        yield (
            f"{flush_variable} is {variables[flush_variable]}: nodes that crash one after the other lose acknowledged "
            f"writes: mariadb -e 'SET GLOBAL {flush_variable}=1' there, and {_REMOVE_SETTING_ADVICE}"
        )
    # With a binary log, crash recovery keeps only the commits that are in that log, and InnoDB rolls back the rest.
    if variables.get("log_bin", "OFF") != "OFF" and variables.get("sync_binlog", "1") != "1":
        yield (
            f"log_bin is ON and sync_binlog {variables['sync_binlog']}: nodes that crash one after the other lose "
            "acknowledged writes: mariadb -e 'SET GLOBAL sync_binlog=1' there, and add sync_binlog=1 to the file "
            "under /etc/mysql that sets log_bin, or remove log_bin"
        )
    if variables.get("wsrep_on", "ON") != "ON":
        yield (
            "wsrep_on is OFF: what is written there stays on that node, and no other one ever gets it: mariadb -e "
            f"'SET GLOBAL wsrep_on=ON' there, {_REMOVE_SETTING_ADVICE}, and compare that node's data with the others'"
        )
    if variables.get("wsrep_osu_method", "TOI") == "RSU":
        yield (
            "wsrep_OSU_method is RSU: tables that are altered there are not altered on the other nodes: "
            f"mariadb -e 'SET GLOBAL wsrep_OSU_method=TOI' there, {_REMOVE_SETTING_ADVICE}, and compare the tables"
        )


def find_durability_problems(members: GaleraNodeStates) -> list[str]:
    """Describe the settings on each node that can lose acknowledged writes, and how to fix them.

    Nodes that did not answer are skipped.
    """
    status_by_node = {name: member.status for name, member in sorted(members.items()) if member is not None}
    return [
        f"{name}: {message}" for name, status in status_by_node.items() for message in _describe_risky_variables(status)
    ]
