"""Start the PHP proxy before Apache turns to it, and stop the other nodes' rendering before it would break."""

from collections.abc import Iterable, Mapping, Sequence

from webha.apache import limits
from webha.ground.inventory import Node
from webha.machine import operations as machine
from webha.machine import validation
from webha.machine.sizing import Sizes
from webha.proxy import manifest
from webha.proxy.files import list_unnamed_balancers, render_proxy_files
from webha.proxy.operations import PROXY_VALIDATOR, proxy_service
from webha.run import context, summary
from webha.settings.schema import Settings


def run_proxy(data: Settings, nodes: Sequence[Node], sizes: Sizes) -> None:
    """Add the operations that make HAProxy run with the current settings."""
    if data.client_limits and list_unnamed_balancers(data):
        summary.add_final_note(
            "client_limits cannot tell the visitors behind your load balancer apart, and does not limit them: "
            "set trusted_proxies (docs/going-live.md)"
        )
    config, directories, unit = render_proxy_files(
        data,
        context.get_current_node(nodes),
        nodes,
        sizes,
        wait_seconds=limits.FPM_WAIT_SECONDS,
        request_seconds=max(limits.choose_request_timeout(site.php_settings) for site in data.by_site.values()),
    )
    validation.validate_config(name="Apache: HAProxy accepts its configuration", file=config, trial=PROXY_VALIDATOR)

    machine.managed_files(name="Apache: PHP proxy's files", files=[config, directories, unit])

    proxy_service(name="Apache: PHP proxy runs")


def render_on_active_node(step: str, sites: Iterable[str]) -> None:
    """Add the operation that keeps all pages of ``sites`` on the active node. tasks/drupal.py undoes it."""
    if paths := [manifest.get_check_page(site) for site in sites]:
        machine.remove_managed_files(name=f"{step}: pages only on the active node", paths=paths)


def pause_rendering_for_restore(data: Settings, selection: Mapping[str, str]) -> None:
    """Keep a site's pages on the active node if a restore may bring settings files that know no other node's sockets.

    ``selection`` holds the options of tasks/restore.py. A full restore ends with tasks/drupal.py.
    """
    path, part = selection.get("path"), selection.get("part", "all")
    if path:
        restores_settings = data.site.app.uploads not in path
    else:
        restores_settings = part in ("all", "files") and "table" not in selection
    if data.render_on_all_nodes and restores_settings:
        render_on_active_node(data.site.name_step("Restore"), [data.site_name])
        if path or "part" in selection:
            summary.add_final_note(
                f"Only the active node renders the site {data.site_name} until you run: webha deploy"
            )
