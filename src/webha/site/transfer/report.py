"""Report the imported tables that are unsuitable for Galera."""

from webha.galera.facts import SQL_STDIN_COMMAND
from webha.ground import shell
from webha.ground.problem import list_messages
from webha.run.remote import NodeRunner
from webha.site import tables
from webha_node.monitor import conditions


def collect_table_warnings(all_nodes: NodeRunner, name: str, database: str) -> list[str]:
    """Query the node ``name`` and return warnings about tables that stall Galera or do not replicate."""
    output = all_nodes.run(
        name, shell.build_script(SQL_STDIN_COMMAND, stdin=conditions.build_table_check_query(database)), 120
    )
    return list_messages(tables.describe_table_problems(tables.parse_table_problems(database, output)))
