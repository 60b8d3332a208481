"""Start the PHP proxy before Apache turns to it, and stop the other nodes' rendering before it would break."""

from collections.abc import Iterable, Sequence

from webha.apache import limits
from webha.apache.tier import Removals
from webha.ground.inventory import Node
from webha.machine import operations as machine
from webha.machine import validation
from webha.machine.sizing import Sizes
from webha.proxy import manifest
from webha.proxy.files import list_unnamed_balancers, render_check_page, render_proxy_files
from webha.proxy.operations import PROXY_VALIDATOR, proxy_service
from webha.proxy.rendering import shared_rendering
from webha.reset.operations import remove_part
from webha.run import context, summary
from webha.settings.schema import Settings


def run_proxy(data: Settings, nodes: Sequence[Node], sizes: Sizes) -> None:
    """Add the operations that make HAProxy run with the current settings, if they need it."""
    if not data.has_php_proxy:
        return
    if data.client_limits and list_unnamed_balancers(data):
        summary.add_final_note(
            "client_limits cannot tell the visitors behind your load balancer apart, and does not limit them: "
            "set trusted_proxies (docs/load-balancer.md)"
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


def stop_unwanted_sharing(data: Settings, removals: Removals) -> None:
    """Add the operation that stops other nodes from rendering the sites that no longer have render_on_all_nodes."""
    if data.has_php_proxy or removals.has_proxy:
        unshared = [name for name, settings in data.by_site.items() if not settings.render_on_all_nodes]
        render_on_active_node("Apache", [*unshared, *removals.sites])


def remove_unused_proxy(removals: Removals) -> None:
    """Add the operation that removes HAProxy's unit and files if the settings no longer need them."""
    if removals.has_proxy:
        remove_part(name="Apache: unused PHP proxy removed", part=manifest.PROXY_PART)


def share_rendering(step: str, data: Settings) -> None:
    """Add the operation that lets the other nodes render a site's pages, if it has render_on_all_nodes."""
    site, app = data.site, data.site.app

    if data.render_on_all_nodes:
        shared_rendering(
            name=f"{step}: pages on all nodes",
            site=site.name,
            settings=f"{site.root}/{app.settings}",
            check_page=render_check_page(data),
        )
