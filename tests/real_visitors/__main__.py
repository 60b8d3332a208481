"""Replay realistic visitors on the running cluster, by turns with two nginx caches, and judge every answer.

It adds content to the site. On WordPress, it also deactivates all plugins except WooCommerce, and places orders.
"""

import argparse
import sys
from contextlib import ExitStack
from dataclasses import replace

from lab.layout import NODES, LabError
from tests.faults.cluster_folder import ClusterFolder, HostedSite, add_folder_arguments
from tests.faults.comparison import run_benchmark
from tests.faults.report import describe_machine, print_result
from tests.lab import nodes
from tests.real_visitors.checkouts import measure_checkouts
from tests.real_visitors.content import create_content
from tests.real_visitors.replay import Replay
from tests.real_visitors.results import Result
from tests.real_visitors.servers import CLUSTER, NAMES, Server
from tests.real_visitors.trace import build_trace
from webha_node.system.sites import FIRST_SITE


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="script/bench real-visitors", description=__doc__)
    add_folder_arguments(parser)
    parser.add_argument("--site", default=FIRST_SITE, help="a Drupal site, or a WordPress site with WooCommerce's code")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--pages", type=int, default=1000, help="the approximate size of the site")
    parser.add_argument("--minutes", type=float, default=20, help="the main period, or the limit for --crawler")
    parser.add_argument("--menu-minutes", type=float, default=3, help="the period after the menu has changed")
    parser.add_argument("--servers", nargs="+", choices=NAMES, default=NAMES)
    parser.add_argument("--crawler", action="store_true", help="time checkouts while a crawler overloads the cluster")
    parser.add_argument("--checkouts", type=int, default=100, help="their number, for --crawler")
    arguments = parser.parse_args()
    if not 10 <= arguments.pages <= 10000:
        parser.error("--pages must be between 10 and 10000")
    if arguments.minutes <= 0 or arguments.checkouts <= 0 or arguments.menu_minutes < 0:
        parser.error("--minutes and --checkouts must be positive, and --menu-minutes must not be negative")
    return arguments


def find_site(cluster: ClusterFolder, name: str) -> HostedSite:
    """Return the site, with the host name that its visitors use."""
    sites = {site.name: site for site in cluster.sites}
    if name not in sites:
        raise LabError(f"--site must be one of {', '.join(sites)}")
    server_name = cluster.settings.get("server_name") if name == FIRST_SITE else None
    return replace(sites[name], host=server_name or sites[name].host)


def main() -> None:
    arguments = parse_arguments()
    site = find_site(ClusterFolder(arguments.folder), arguments.site)
    if arguments.crawler and site.app != "wordpress":
        raise LabError(f"--crawler needs a WordPress site, but {site.name} is a {site.app} site")
    node = nodes.find_active_node()
    if any(known.vm_kind for known in NODES if known.name == node):
        raise LabError("this benchmark needs a lab of containers, because its client runs in the active node's network")
    pages, versions = create_content(node, site, arguments.pages)
    result: Result = {"machine": describe_machine(), "site": site.name, "seed": arguments.seed, "pages": len(pages)}
    seconds, menu_seconds = 60 * arguments.minutes, 60 * arguments.menu_minutes
    if arguments.crawler:
        result |= measure_checkouts(Server(CLUSTER, node, site), pages, arguments.checkouts, seconds)
    else:
        servers = [Server(name, node, site) for name in NAMES if name in arguments.servers]
        trace, replay = build_trace(pages, arguments.seed, seconds, menu_seconds), Replay(servers, versions)
        with ExitStack() as peers:
            for server in servers:
                if server.name != CLUSTER:
                    peers.enter_context(server.run())
            result["warm_up"] = replay.warm_up(pages)
            result["main"] = replay.run_period(trace, 0, seconds)
            if menu_seconds:
                result["after_menu_change"] = replay.run_period(trace, seconds, seconds + menu_seconds)
        result |= {"examples": replay.examples, "miss_reasons": replay.miss_reasons}
    print_result(result, arguments.json)


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
