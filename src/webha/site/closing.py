"""The operation of tasks/close.py and tasks/open.py."""

from collections.abc import Sequence

from webha.machine.operations import Commands
from webha.run.fact_cache import operation
from webha.run.remote import NodeRunner, run_or_refuse
from webha.run.summary import add_result_note
from webha.settings.configured_site import ConfiguredSite
from webha.site.facts import read_releases
from webha.site.state import choose_active_node
from webha_node import protocol
from webha_node.system.hints import TaskHint, format_logs_command


@operation()
def site_closure(where: ConfiguredSite, nodes: Sequence[str], message: str | None) -> Commands:
    """Close or open a site on all nodes. This always acts. Run it on one node only.

    + where: the site
    + nodes: names of the nodes that take part in the run
    + message: the text of the page for visitors, or None to open the site
    """
    runner, active = NodeRunner(root=where.root), choose_active_node(read_releases(where, nodes), nodes[0])

    def change_closure() -> None:
        runner.call_program(active, protocol.SetClosingMessage(message))
        runner.call_program_on_all(nodes, protocol.FollowMode())
        if message is not None:
            add_result_note(
                f"{where.message_prefix}The site is closed. To open it, run {TaskHint('open', site=where.label)}"
            )
        elif failure := runner.call_program(active, protocol.CheckFrontPage()).strip():
            raise ValueError(
                f"the site {where.name} is open, but {failure}: see {format_logs_command('php', where.label)}"
            )
        else:
            add_result_note(f"{where.message_prefix}The site is open.")

    yield from run_or_refuse(change_closure)
