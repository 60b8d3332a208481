"""Measure whole page views on the running cluster, by turns with nginx and the reference server."""

import argparse
import random
import sys
import tempfile
from collections.abc import Callable, Mapping
from functools import cached_property, partial
from pathlib import Path
from typing import Any

from lab import reference
from lab.layout import LabError
from tests.faults.cluster_folder import ClusterFolder, HostedSite, add_folder_arguments
from tests.faults.comparison import compare_medians, measure_in_turn, run_benchmark
from tests.faults.report import describe_machine, print_result
from tests.faults.site_client import SiteClient
from tests.lab import nodes
from tests.page_views import content, servers
from webha_node.site.webroot import get_document_root

NAMES = ("uploads", "cached", "logged-in", "browser", "new-image")
CLUSTER, NGINX, REFERENCE = "cluster", "nginx", "reference"
_ADDRESSES = {CLUSTER: f"{nodes.VIP}:443", NGINX: servers.NGINX_ADDRESS, REFERENCE: f"{reference.SERVER.address}:443"}
_MEDIAN_UPLOAD = content.UPLOAD_COUNT // 2  # it has 50 KB
Result = dict[str, Any]


class ViewBenchmark:
    """The measurements of one site. Each ``measure_`` method corresponds to one of NAMES."""

    def __init__(self, site: HostedSite, arguments: argparse.Namespace, work_dir: Path) -> None:
        self.site, self.arguments, self.work_dir = site, arguments, work_dir
        self.node, self.webroot = nodes.find_active_node(), get_document_root(site.root)
        self.generator = random.Random(1)  # noqa: S311 (a repeatable load)
        servers.install_tools(self.node)
        self.page = content.read_page(self._connect(CLUSTER), content.create_listing(self.node, site))
        content.create_uploads(self.node, f"{self.webroot}{self.page.image_folder}")

    @cached_property
    def reference_dir(self) -> str:
        """The served directory of the reference server. The first use copies the site there."""
        return nodes.lab("reference", self.site.name, timeout=1800).split()[-1]

    def _connect(self, server: str, role: str = "anonymous") -> SiteClient:
        if server == REFERENCE:
            assert self.reference_dir
        return SiteClient(self.site, self.work_dir / f"{server}-{role}", _ADDRESSES[server])

    def _compare(self, candidates: Mapping[str, Callable[[], float]], baseline: str, unit: str) -> Result:
        return compare_medians(measure_in_turn(candidates, self.arguments.times, unit), baseline)

    def _build_rate_meter(self, send: Callable[[int], float], trial_count: int) -> Callable[[], float]:
        """Return a function that measures a rate for about --seconds. ``send`` returns the time for a count."""
        count = max(
            trial_count, round(trial_count * self.arguments.seconds / min(send(trial_count), send(trial_count)))
        )
        return lambda: round(servers.VISITORS * count / send(count), 2)

    def _build_view_meter(self, server: str, role: str) -> Callable[[], float]:
        client = self._connect(server, role)
        options = ["--connect-to", client.address, "--h1" if server == REFERENCE else "-m100"]
        if role == "admin":
            options += ["-H", f"cookie: {client.log_in(self.arguments.folder)}"]
        # The firewall lets only the node itself reach nginx.
        page = self.page if server == NGINX else content.read_page(client, self.page.path)

        def send(count: int) -> float:
            views = [page.draw_view(self.generator) for _ in range(servers.VISITORS * count)]
            return servers.send_visits(self.node, f"https://{self.site.host}", views, *options)

        return self._build_rate_meter(send, 1)

    def _build_file_meter(self, folder: str, scheme: str) -> Callable[[], float]:
        """Request all uploads over HTTP/2. Over plain HTTP, request those of about 50 KB, one at a time."""
        paths, options = content.list_uploads(folder), ("--connect-to", _ADDRESSES[CLUSTER], "-m30")
        if scheme == "http":
            paths, options = paths[_MEDIAN_UPLOAD - 15 : _MEDIAN_UPLOAD + 15], ("--connect-to", nodes.VIP, "--h1")

        def send(count: int) -> float:
            visits = [self.generator.choices(paths, k=count) for _ in range(servers.VISITORS)]
            return servers.send_visits(self.node, f"{scheme}://{self.site.host}", visits, *options)

        return self._build_rate_meter(send, 30)

    def measure_uploads(self) -> Result:
        in_release = "/wp-content/themes/page-views" if self.site.app == "wordpress" else "/themes/page-views"
        folders, result = {"uploads": self.page.image_folder, "release": in_release}, {}

        def compare_folders(scheme: str) -> Result:
            meters = {name: self._build_file_meter(folder, scheme) for name, folder in folders.items()}
            return self._compare(meters, "release", "files a second")

        try:
            content.create_uploads(self.node, f"{self.webroot}{in_release}")
            result |= {scheme: compare_folders(scheme) for scheme in ("https", "http")}
            if self.arguments.checkout == nodes.ROOT:  # earlier releases always use the mount
                with servers.force_mount(self.node, self.site.root):
                    result["http, through the mount"] = compare_folders("http")
        finally:
            nodes.on(self.node, f"rm -rf {self.webroot}{in_release}")
        return result

    def measure_cached(self) -> Result:
        with servers.run_nginx(self.node, self.site):
            meters = {server: self._build_view_meter(server, "anonymous") for server in (CLUSTER, NGINX)}
            return self._compare(meters, NGINX, "views a second")

    def measure_logged_in(self) -> Result:
        meters = {server: self._build_view_meter(server, "admin") for server in (CLUSTER, REFERENCE)}
        return self._compare(meters, REFERENCE, "views a second")

    def measure_browser(self) -> Result:
        def load_page(server: str) -> float:
            url, address = f"https://{self.site.host}{self.page.path}", self._connect(server).address
            return float(nodes.lab("run", sys.executable, "-m", "tests.page_views.browser", url, address))

        return self._compare({server: partial(load_page, server) for server in (CLUSTER, REFERENCE)}, REFERENCE, "s")

    def measure_new_image(self) -> Result:
        time_image = self._time_wordpress_upload if self.site.app == "wordpress" else self._time_image_style
        return self._compare({server: partial(time_image, server) for server in (CLUSTER, REFERENCE)}, REFERENCE, "s")

    def _time_wordpress_upload(self, server: str) -> float:
        client, photo = self._connect(server, "admin"), self.work_dir / "photo.jpg"
        client.log_in(self.arguments.folder)
        client.request(f"{self.page.image_folder[1:]}/listed-0.jpg", "-o", str(photo))
        nonce = client.request("wp-admin/admin-ajax.php?action=rest-nonce")
        return client.time_requests("?rest_route=/wp/v2/media", 3, "-H", f"X-WP-Nonce: {nonce}", "-F", f"file=@{photo}")

    def _time_image_style(self, server: str) -> float:
        node, root = (self.node, self.webroot) if server == CLUSTER else (reference.SERVER.name, self.reference_dir)
        images = self.page.images[:3]
        nodes.on(node, "rm " + " ".join(f"{root}{image.partition('?')[0]}" for image in images))
        return sorted(self._connect(server).time_requests(image[1:], 1) for image in images)[1]


def main() -> None:
    parser = argparse.ArgumentParser(prog="script/bench page-views", description=__doc__)
    add_folder_arguments(parser)
    parser.add_argument("names", nargs="*", choices=[*NAMES, []], help="default: all")
    parser.add_argument("--site", default="main", help="a Drupal site, or a WordPress site whose code has WooCommerce")
    parser.add_argument("--times", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=10, help="the approximate length of one measurement")
    arguments = parser.parse_args()
    sites = {site.name: site for site in ClusterFolder(arguments.folder).sites}
    if arguments.site not in sites or arguments.times < 1:
        raise LabError(f"--site must be one of {', '.join(sites)}, and --times at least 1")
    with tempfile.TemporaryDirectory() as work_dir:
        benchmark = ViewBenchmark(sites[arguments.site], arguments, Path(work_dir))
        result: Result = {"machine": describe_machine(), "styles_and_scripts": len(benchmark.page.assets)}
        for name in arguments.names or NAMES:
            print(f"bench: {name}", file=sys.stderr)
            result[name] = getattr(benchmark, f"measure_{name.replace('-', '_')}")()
    print_result(result, arguments.json)


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
