"""Change PHP's settings on a running cluster: try them on the site's pages first, and end no request."""

from collections.abc import Iterable, Sequence

from pyinfra.context import host

from webha.apache.facts import WebConfiguration
from webha.apache.site_services import SiteServices
from webha.cluster.facts import Cluster
from webha.ground.conversions import to_tuple
from webha.machine.facts import Files
from webha.machine.operations import Commands, File
from webha.run.fact_cache import operation
from webha.run.remote import NodeRunner, get_fact_from_hosts, run_or_refuse
from webha.upkeep import jobs
from webha.upkeep.decisions import find_active_nodes
from webha_node import protocol


def _find_running_masters(node: str, labels: Iterable[str]) -> dict[str, bool]:
    """Return those of the accounts' masters that Apache sends requests to, each with whether it needs a reload."""
    web = get_fact_from_hosts(WebConfiguration, [node])[node]
    if web is None or not web.is_running or not web.is_deployed:
        return {}
    masters = {"": bool(web.stale_fpm)} if "" in labels else {}
    if running := [label for label in labels if label in web.running_php]:
        services = get_fact_from_hosts(SiteServices, [node])[node]
        masters |= {label: services is not None and services.due.get(label) == "reload" for label in running}
    return masters


@operation()
def try_php_settings(file: File, label: str, nodes: Iterable[str], check_paths: Sequence[str]) -> Commands:
    """Refuse new settings or extensions of PHP with which a working page fails. Run this on one node only.

    A passive node tries them in a PHP-FPM of their own. Does nothing if nothing is new, or if the site does not run.

    + file: the site's php.ini additions, before they are installed
    + label: the name of the site
    + nodes: names of all nodes in the cluster
    + check_paths: the pages to check
    """
    names = to_tuple(nodes)
    needs_reload = _find_running_masters(host.name, [label]).get(label)
    states = host.get_fact(Files, paths=(file.path,)) if check_paths and needs_reload is not None else None
    if states is None or not states[file.path].exists or not (needs_reload or file.needs_update(states[file.path])):
        host.noop("no running site gets new settings")
        return
    active = find_active_nodes(get_fact_from_hosts(Cluster, names))
    node = next((name for name in names if name not in active and _find_running_masters(name, [label])), host.name)
    request, runner = protocol.TryPhpSettings(label, file.path, file.raw.decode(), check_paths), NodeRunner()
    yield from run_or_refuse(lambda: jobs.run_action_on_all(runner, [node], request))


@operation()
def reload_running_masters(labels: Iterable[str]) -> Commands:
    """Reload each PHP-FPM on this node whose configuration has changed, once its running requests have finished.

    A second PHP-FPM takes the new requests meanwhile. Does nothing on a node whose Apache does not run.

    + labels: the names of the sites with an account of their own; an empty string stands for Debian's PHP-FPM
    """
    name = host.name
    due = [label for label, needs_reload in _find_running_masters(name, to_tuple(labels)).items() if needs_reload]
    if not due:
        host.noop("no running PHP-FPM needs a reload")
        return
    runner = NodeRunner()
    yield from run_or_refuse(lambda: [jobs.run_job(runner, name, protocol.ReloadPhp(label)) for label in due])
