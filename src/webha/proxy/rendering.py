"""The facts and operations that let the other nodes render a site's pages, and report those that do not."""

from pyinfra.context import host

from webha.ground import probe
from webha.ground.fact import Probe
from webha.ground.scripts import load_script
from webha.machine.operations import Commands, File, managed_files, remove_managed_files
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.summary import add_final_note
from webha_node.system.hints import TaskHint
from webha_node.web import proxy


class OwnConnection(Probe[tuple[str, ...]]):
    """The owner's settings files that override how a site connects to its database or object cache.

    + settings: path of the site's main settings file
    """

    def command(self, settings: str) -> str:
        return probe.build_script({"own connection": load_script("proxy/find_own_connection", SETTINGS=settings)})

    def answer(self, answers: probe.Answers) -> tuple[str, ...]:
        return tuple(answers["own connection"].lines)


class IdleNodes(Probe[tuple[tuple[str, ...], ...]]):
    """The site, the node and HAProxy's reason, for each node that gets no pages. Empty on a passive node.

    + address: the address that marks the active node
    """

    def command(self, address: str) -> str:
        script = load_script("proxy/list_idle_nodes", SOCKET=proxy.ADMIN_SOCKET, ADDRESS=address)
        return probe.build_script({"idle nodes": f"({script}\n)"})

    def answer(self, answers: probe.Answers) -> tuple[tuple[str, ...], ...]:
        return tuple(tuple(f"{line} ".split(" ", 2)) for line in answers["idle nodes"].lines)


@operation()
def shared_rendering(site: str, settings: str, check_page: File) -> Commands:
    """Ensure that other nodes may render a site's pages, unless the site would then write to their databases.

    + site: name of the site
    + settings: path of its main settings file
    + check_page: the page that HAProxy requests before it uses a node
    """
    if own_files := read_or_refuse(
        OwnConnection, f"cannot read {settings}: run {TaskHint('status')}", settings=settings
    ):
        add_final_note(
            f"Only the active node renders the site {site}, because {own_files[0]} chooses its own database server or "
            "object cache: remove those lines, and deploy again"
        )
        yield from remove_managed_files._inner(paths=[check_page.path])
    else:
        yield from managed_files._inner(files=[check_page])


@operation()
def report_idle_nodes(address: str) -> Commands:
    """Name the nodes that cannot render pages for the active node, with the reason. Changes nothing.

    + address: the address that marks the active node
    """
    for site, node, reason in host.get_fact(IdleNodes, address=address) or ():
        add_final_note(
            f"{node} renders no pages of the site {site} for now ({reason.strip() or 'no answer'}): "
            "see docs/traffic.md, Pages on all nodes"
        )
    host.noop("the other nodes were checked")
    yield from ()
