"""Detection and repair of a node whose copy of the site's code differs from the release."""

from pyinfra.context import host

from webha.ground import probe
from webha.ground.fact import Probe
from webha.machine.operations import Commands
from webha.run.fact_cache import operation
from webha.run.remote import NodeRunner, run_or_refuse
from webha.run.summary import add_final_note
from webha.site.local_files import build_first_changed_file_script
from webha_node import protocol
from webha_node.system.hints import TaskHint


class ChangedCode(Probe[str]):
    """The first file that was changed in or added to this node's copy of the release, or "" if there is none.

    + root: mount point of the volume
    """

    def command(self, root: str) -> str:
        return probe.build_script({"first": build_first_changed_file_script(root)})

    def answer(self, answers: probe.Answers) -> str:
        return answers["first"].text.strip()


@operation()
def repair_code(root: str) -> Commands:
    """Make this node's copy of the current release match the release again.

    Files that were changed or added are moved to ``/var/lib/webha/changed-code``. Does nothing if there are none.

    + root: mount point of the volume
    """
    if not host.get_fact(ChangedCode, root=root):
        host.noop("the code matches the release")
        return
    name, nodes = host.name, NodeRunner(root=root)

    def repair_on_node() -> None:
        if folder := nodes.call_program(name, protocol.RepairCode()).strip():
            add_final_note(
                f"{name}: its code differed from the release, and was repaired. The changed files are in {folder}; to "
                f"keep a change, put it into site_source and run {TaskHint('site')}"
            )

    yield from run_or_refuse(repair_on_node)
