"""A staging site that runs wild leaves the live site alone. Each load is bounded in count and time."""

import json
import statistics
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from shlex import join

import pytest

from tests.lab import nodes
from tests.lab.hosted_sites import HostedSites, build_curl, plant_page, run_php, sites
from tests.lab.test_power_cuts import FOLDER
from webha_node.web.account import Account

__all__ = ["sites"]

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
PAGES = 30
BALLAST = "/var/tmp/webha-test-ballast"  # noqa: S108 (on the lab's nodes)


def time_live_pages() -> float:
    """Return the median time of uncached pages of the live site, none of which may fail."""
    curl = f"{build_curl('shop', f'?page=[1-{PAGES}]')} -m 30 --fail-early -b uncached=1 -H 'Connection: close'"
    output = nodes.on("nodoha", f"{curl} -w '%{{stderr}}%{{http_code}} %{{time_total}}\n' 2>&1 >/dev/null", check=False)
    assert output.split()[::2] == ["200"] * PAGES
    return statistics.median(map(float, output.split()[1::2]))


@contextmanager
def compare_live_site(load: str) -> Iterator[list[float]]:
    """The block adds the time under load. It may be twice the time before or after, and no node may become unready."""
    active, since, before, times = nodes.find_active_node(), int(time.time()), time_live_pages(), []
    yield times
    after = time_live_pages()
    print(f"\n{load}: {times[0]:.3f} s, against {before:.3f} s before and {after:.3f} s after")
    assert times[0] <= 2 * max(before, after)
    assert "not ready" not in str(nodes.everywhere(f"journalctl -q -o cat -u webha-ready --since @{since}"))
    assert nodes.find_active_node() == active


@contextmanager
def hold_requests(sites: HostedSites, code: str, count: int) -> Iterator[None]:
    """Send requests to the staging site that run ``code``, and then stay open during the block."""
    flag = f"{sites.locate_uploads('test')}/hold"
    wait = f"for ($i = 0; $i < 150 && file_exists('{flag}'); $i++) sleep(1);"
    nodes.on("nodoha", f"touch {flag}")
    with plant_page("test", code + wait) as page, ThreadPoolExecutor() as pool:
        curl = f"{build_curl('test', f'{page}?[1-{count}]')} -Z --parallel-immediate --parallel-max 300 >/dev/null"
        for node, options in zip(nodes.ADDRESSES, ("", "-X POST", "-X PUT"), strict=True):
            pool.submit(nodes.on, node, f"{curl} {options}", check=False)
        try:
            yield
        finally:
            nodes.on("nodoha", f"rm {flag}")


def test_staging_site_cannot_take_the_live_sites_database_connections(sites: HostedSites) -> None:
    code = f"try {{ for ($i = 0; $i < 200; $i++) $all[] = {sites.build_login('test')}; }} catch (Exception) {{}}"
    with compare_live_site("connections") as times, hold_requests(sites, code, 1):
        time.sleep(3)
        times.append(time_live_pages())
        assert "the site test has used all of its database connections" in " ".join(
            sites.run("status", code=None).split()
        )


def test_staging_site_cannot_take_apaches_threads(sites: HostedSites) -> None:
    code = "unset($GLOBALS['webha_worker']);"  # all workers get stuck, so none is left to turn requests away
    count_threads = "ss -Htn state established '( sport = 80 )' | wc -l"
    with compare_live_site("threads") as times, hold_requests(sites, code, 300):
        time.sleep(20)  # each arriving request costs Apache a password check, and its CPU time is shared
        nodes.wait_until(lambda: int(nodes.on(nodes.find_active_node(), count_threads)) < 150, 60, "the rejections")
        times.append(time_live_pages())
        assert 16 <= int(nodes.on(nodes.find_active_node(), count_threads)) < 150
        assert "the site test" in " ".join(sites.run("status", code=None).split())


@pytest.mark.usefixtures("sites")
def test_sites_code_makes_no_pipe_or_link_and_reaches_no_cluster_port() -> None:
    ports = [f"{address}:{port}" for address in ("127.0.0.1", nodes.ADDRESSES["nodoha2"]) for port in (4567, 24007)]
    code = f"""$marker = '/tmp/' . uniqid(); echo json_encode([
        'in slice' => str_contains(file_get_contents('/proc/self/cgroup'), 'webha_sites-shop.slice'),
        'pipe' => @posix_mkfifo("$marker.pipe", 0600), 'link' => @symlink('/', "$marker.link"),
        'cron' => is_dir('/var/spool/cron/.'),
        'ports' => array_values(array_filter({ports}, fn ($to) => @stream_socket_client("tcp://$to", timeout: 3)))]);"""
    expected = {"in slice": True, "pipe": False, "link": False, "cron": False, "ports": []}
    assert json.loads(run_php("shop", code)) == expected
    for launcher, has_links in ((Account("shop").run_as, False), (Account("shop").run_owner_command, True)):
        assert json.loads(nodes.on("nodoha", join((*launcher, "php", "-r", code)))) == expected | {"link": has_links}


def test_uploads_fail_before_the_database_runs_out_of_space(sites: HostedSites) -> None:
    nodes.use_own_disks()  # the host's disk must never be filled
    sites.run("deploy", "--step", "gluster")
    filler = f"{sites.locate_uploads('test')}/filler"
    code = f"""set_time_limit(0); $block = str_repeat('x', 5000000);
        for ($i = 0; $i < 280 && @file_put_contents("{filler}$i", $block) === 5000000; $i++); echo $i;"""
    try:
        nodes.everywhere(f"fallocate -l $(($(df -m --output=avail / | tail -1) - 1250))M {BALLAST}")
        with compare_live_site("volume") as times:
            assert 0 < int(run_php("test", code)) < 280
            assert all(int(free) > 300 for free in nodes.everywhere("df -m --output=avail / | tail -1").values())
            status = " ".join(sites.run("status", code=None).split())
            times.append(time_live_pages())
            assert "the volume is full, so uploads fail. Its sites: test" in status
            nodes.on("nodoha", f"rm {filler}*")
    finally:
        nodes.everywhere(f"rm -f {BALLAST}")
        nodes.on("nodoha", f"rm -f {filler}*")
    nodes.wait_for_healthy_cluster(300)


def test_volume_counts_as_full_only_when_two_bricks_are_full(sites: HostedSites) -> None:
    nodes.use_own_disks()  # the host's disk must never be filled
    sites.run("deploy", "--step", "gluster")
    upload = f"{sites.locate_uploads('test')}/upload"
    code = f"""echo @file_put_contents("{upload}" . uniqid(), 'x') ? 'stored' : 'refused';"""
    passive_nodes = [name for name in nodes.ADDRESSES if name != nodes.find_active_node()]
    try:
        for name, expected in zip(passive_nodes, ("stored", "refused"), strict=True):
            nodes.on(name, f"fallocate -l $(($(df -m --output=avail / | tail -1) - 500))M {BALLAST}")
            time.sleep(10)  # Gluster checks the space every five seconds
            assert nodes.on("nodoha", f"stat -f -c %a {sites.locate_uploads('test')}") == "0"
            assert run_php("test", code) == expected
            status = " ".join(sites.run("status", code=None).split())
            assert ("the volume is full" in status) == (expected == "refused"), status
    finally:
        nodes.everywhere(f"rm -f {BALLAST}")
        nodes.on("nodoha", f"rm -f {upload}*")
    nodes.wait_for_healthy_cluster(300)
