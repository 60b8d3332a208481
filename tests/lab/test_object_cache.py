"""The object cache's server, through PHP's Redis client. The tests build on each other."""

from collections.abc import Iterator

import pytest

from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.lab import nodes
from tests.lab.client import Client
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, everywhere, find_active_node, lab, on, wait_until
from tests.lab.restorepoints import CONFIRM
from webha.vip.manifest import CACHE_AGENT_PATH
from webha_node.web.object_cache import get_socket_path

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
OPTIONS = (*TARGET_OPTIONS, "--data", "object_cache=True")
UNIT, SOCKET = "webha-cache@main", get_socket_path("main")
PAGE = f"""<?php $cache = new Redis(); $cache->connect('{SOCKET}', 0, 2, null, 0, 2);
if (isset($_GET['set'])) {{ $cache->set('entry', $_GET['set']); }}
echo 'entry: ', $cache->get('entry') ?: 'none';"""


def read_entry(query: str = "") -> str:
    return lab("run", "curl", "-s", "-m", "10", f"http://{VIP}/entry.php?{query}", check=False).removeprefix("entry: ")


@pytest.fixture
def page() -> None:
    """Add the page to the nodes' code, until the next deploy sets it aside."""
    everywhere(f"cat > /var/lib/webha/site/www/entry.php <<'EOF'\n{PAGE}\nEOF")


def move_address(node: str) -> None:
    on(node, f"crm_resource --move --resource HA_VIP --node {node}")
    wait_until(lambda: f" {VIP}/" in on(node, "ip -o address"), 60, f"the address on {node}", pause=0.1)
    on(node, "crm_resource --clear --resource HA_VIP")


@pytest.fixture(scope="module", autouse=True)
def cache() -> Iterator[None]:
    on("nodoha", f"rm -rf {TARGET} {DOCROOT}/.webha-backup; mkdir {TARGET}")
    with Client() as visitor:
        nodes.converge("deploy.py", *OPTIONS)
    assert visitor.failed == 0
    yield
    on("nodoha", f"rm -rf {TARGET}")


def test_only_the_site_reaches_the_cache_and_a_second_deploy_changes_nothing() -> None:
    rerun = nodes.converge("deploy.py", *OPTIONS)
    assert rerun.converged, rerun.changed
    assert "composer require drupal/redis" in rerun.text
    assert set(everywhere(f"ss -Hltn sport 6379; runuser -u nobody -- test -w {SOCKET} || echo denied").values()) == {
        "denied"
    }


def test_full_cache_evicts_entries_but_not_the_marker_with_which_drupal_clears_a_bin() -> None:
    fill = f"""$cache = new Redis(); $cache->connect("{SOCKET}"); $cache->set("marker", "kept");
    for ($i = 0; $i < 1200; $i++) {{ $cache->setex("entry$i", 3600, random_bytes(1000000)); }}
    echo $cache->get("marker"), $cache->exists("entry0"); $cache->flushAll();"""
    assert on(find_active_node(), f"php -r '{fill}'") == "kept0"


@pytest.mark.usefixtures("page")
def test_no_entry_survives_a_move_of_the_address_and_back() -> None:
    first = find_active_node()
    second = next(name for name in ADDRESSES if name != first)
    for node in (second, first, second):
        assert read_entry("set=stale") == "stale"
        move_address(node)
        wait_until(lambda: read_entry() != "", 30, "the page", pause=0.1)
        assert read_entry() == "none"


@pytest.mark.usefixtures("page")
def test_move_of_the_address_stops_the_sites_jobs_and_a_late_write_on_that_node_empties_the_cache() -> None:
    former = find_active_node()
    active = next(name for name in ADDRESSES if name != former)
    on(former, "mariadb drupal -e 'CREATE OR REPLACE TABLE late (id SERIAL PRIMARY KEY)'")
    on(former, "systemd-run --collect --unit job --uid webha-main -p Type=exec php -r 'sleep(600);'")
    move_address(active)
    assert on(former, "systemctl is-active job", check=False) != "active"
    wait_until(lambda: read_entry("set=kept") == "kept", 30, "the page", pause=0.1)
    on(active, f"yes 'INSERT INTO late VALUES ();' | head -n 2000 | mariadb drupal; {CACHE_AGENT_PATH} monitor")
    assert read_entry() == "kept"
    on(former, "mariadb drupal -e 'INSERT INTO late VALUES ()'")
    wait_until(lambda: read_entry() == "none", 30, "an empty cache")


@pytest.mark.usefixtures("page")
@pytest.mark.parametrize("signal", ["KILL", "STOP"])
def test_a_cache_that_dies_or_hangs_is_replaced_without_a_failover(signal: str) -> None:
    node = find_active_node()
    assert read_entry("set=lost") == "lost"
    on(node, f"systemctl kill --signal={signal} {UNIT}")
    wait_until(lambda: read_entry() == "none", 90, "an empty cache")
    assert find_active_node() == node


@pytest.mark.usefixtures("page")
def test_a_restore_of_the_database_empties_the_cache() -> None:
    nodes.converge("tasks/backup.py", *OPTIONS)
    assert read_entry("set=newer") == "newer"
    nodes.converge("tasks/restore.py", *OPTIONS, *CONFIRM, "--data", "part=database")
    assert read_entry() == "none"


@pytest.mark.usefixtures("page")
def test_resized_cache_is_restarted_on_every_node_without_a_failed_request() -> None:
    assert read_entry("set=old") == "old"
    with Client(path="/entry.php") as visitor:
        nodes.converge("tasks/apache.py", *OPTIONS, "--data", "object_cache_mb=77")
    assert visitor.failed == 0
    query = f"$(command -v valkey-cli || command -v redis-cli) -s {SOCKET} config get maxmemory | tail -1"
    assert set(everywhere(query).values()) == {str(77 << 20)}


def test_turning_the_cache_off_removes_it_and_fails_no_request() -> None:
    with Client() as visitor:
        nodes.converge("deploy.py", *TARGET_OPTIONS)
    assert visitor.failed == 0
    leftovers = "find /etc/systemd /run -name 'webha-cache*' ! -type l 2>/dev/null; crm_mon -1r | grep webha:cache; :"
    assert set(everywhere(leftovers).values()) == {""}
    rerun = nodes.converge("deploy.py", *TARGET_OPTIONS)
    assert rerun.converged, rerun.changed
