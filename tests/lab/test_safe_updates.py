"""With default settings, a change that breaks the site is undone, and no command loses a confirmed order."""

import re
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab import access
from lab.layout import NODES
from tests.lab import nodes
from tests.lab.hosted_sites import CONFIRM, HostedSites, build_curl, run_php, sites
from tests.lab.orders import list_orders, place_orders, publish_order_page
from tests.lab.test_power_cuts import FOLDER
from webha_node.system.sites import get_site_root

__all__ = ["sites"]

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
SHOP = ("--site", "shop")
PLUGIN = "wp-content/mu-plugins/trial.php"


@pytest.fixture(scope="module")
def code(sites: HostedSites, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """A copy of the shop's code, to which the shop returns afterwards."""
    folder, current = tmp_path_factory.mktemp("shop"), f"{get_site_root(nodes.DOCROOT, 'shop')}/.webha-current"
    pack = f"cd {current} && find . -path './.*' -prune -o -type f -print0 | tar --null --hard-dereference -T - -c"
    packed = subprocess.run(access.build_ssh_command(NODES[0], pack), capture_output=True, check=True).stdout
    subprocess.run(["tar", "-xC", folder], input=packed, check=True)
    (folder / PLUGIN).parent.mkdir(exist_ok=True)
    yield folder
    (folder / PLUGIN).unlink(missing_ok=True)
    sites.run("update", *SHOP, "--site-source", str(folder))


@pytest.fixture
def order_page(sites: HostedSites) -> Iterator[None]:  # noqa: ARG001 (needed before)
    with publish_order_page():
        yield


def update_shop(sites: HostedSites, folder: Path, plugin: str, *options: str, code: int = 0) -> str:
    (folder / PLUGIN).write_text(f"<?php\n{plugin}\n")
    return sites.run("update", *SHOP, "--site-source", str(folder), *options, code=code)


def is_front_page_complete() -> bool:
    return "</html>" in nodes.on("nodoha", f"{build_curl('shop')} -b uncached=1")


def run_undo(sites: HostedSites, output: str) -> None:
    sites.run(*shlex.split(re.findall(r"To undo .*: webha (.*)", output)[-1]))


@pytest.mark.parametrize(
    "plugin",
    [
        "add_action('wp_head', function () { echo str_repeat(' ', 9000); unknown_function(); });",
        "add_action('wp_footer', fn () => is_singular() && unknown_function());",
        "add_action('template_redirect', fn () => exit);",
        "add_action('admin_init', fn () => unknown_function());",
    ],
    ids=["after the status", "only on posts", "without output", "only in the administration"],
)
def test_update_that_leaves_blank_pages_is_undone(sites: HostedSites, code: Path, plugin: str) -> None:
    assert "a page that worked before fails" in update_shop(sites, code, plugin, code=1)
    assert is_front_page_complete()


def test_rollback_after_an_undone_update_returns_to_the_release_before(sites: HostedSites, code: Path) -> None:
    release = re.findall(r"the release (\S+) runs on", update_shop(sites, code, "// good"))[-1]
    update_shop(sites, code, "// regretted")
    update_shop(sites, code, "add_action('wp_footer', fn () => unknown_function());", code=1)
    sites.run("rollback", *SHOP)
    assert release in run_php("shop", "echo __DIR__, realpath('wp-load.php');")


def test_stored_path_and_style_sheet_follow_the_site_through_updates(sites: HostedSites, code: Path) -> None:
    enqueue = "add_action('init', fn () => wp_enqueue_style('own', content_url('own.css')));"
    nodes.on("nodoha", f"umask 022; echo book > {sites.locate_uploads('shop')}/book.txt")
    urls, paths = set(), []
    for number in (0, 1, 2, 3, 0):  # the last one adds a removed release again
        update_shop(sites, code, f"{enqueue} // {number}")
        paths.append(run_php("shop", "require 'wp-load.php'; echo wp_upload_dir()['basedir'] . '/book.txt';"))
        urls |= set(re.findall(r"own\.css\?ver=[\w.]+", nodes.on("nodoha", f"{build_curl('shop')} -b uncached=1")))
        assert run_php("shop", "".join(f"readfile('{path}');" for path in paths)).split() == ["book"] * len(paths)
    assert (len(urls), set(nodes.everywhere(f"cat {paths[1]}").values())) == (4, {"book"})


def test_broken_front_page_does_not_block_later_updates(sites: HostedSites, code: Path) -> None:
    broken = "add_action('wp_footer', fn () => unknown_function());"
    update_shop(sites, code, broken, "--no-check-pages")
    update_shop(sites, code, f"{broken} // an attempt")
    update_shop(sites, code, "// the fix")
    assert is_front_page_complete()


@pytest.mark.usefixtures("order_page")
@pytest.mark.parametrize("selection", [("--part", "database"), ("--table", "wp_posts")], ids=["database", "table"])
def test_order_during_a_restore_is_in_the_site_or_in_the_undo(sites: HostedSites, selection: tuple[str, str]) -> None:
    sites.run("backup", *SHOP)
    with place_orders(0, 0, 2) as customers:
        output = sites.run("restore", *SHOP, *selection, *CONFIRM)
    restored = list_orders()
    run_undo(sites, output)
    assert set(customers.confirmed) - restored
    assert set(customers.confirmed) - restored - list_orders() == set()


@pytest.mark.usefixtures("order_page")
def test_rollback_by_two_releases_keeps_the_orders(sites: HostedSites, code: Path) -> None:
    release = re.findall(r"the release (\S+) runs on", update_shop(sites, code, "// first"))[-1]
    with place_orders(0) as customers:
        update_shop(sites, code, "// second")
        update_shop(sites, code, "// third")
        sites.run("rollback", *SHOP, "--release", release, *CONFIRM)
    assert (set(customers.confirmed) - list_orders(), customers.failures) == (set(), [])


@pytest.mark.usefixtures("order_page")
def test_order_during_a_rollback_of_the_database_is_in_the_site_or_in_the_undo(sites: HostedSites, code: Path) -> None:
    updated = update_shop(sites, code, "// migrates", "--data", 'site_database_commands=["true"]')
    with place_orders(0, 2) as customers:
        output = sites.run(*shlex.split(re.findall(r"To undo .*: webha (.*)", updated)[-1]))
    restored = list_orders()
    run_undo(sites, output)
    assert set(customers.confirmed) - restored - list_orders() == set()


def test_update_to_an_older_version_of_a_plugin_needs_consent(sites: HostedSites, code: Path) -> None:
    plugin = code / "wp-content/plugins/trial/trial.php"
    plugin.parent.mkdir()
    try:
        plugin.write_text("<?php\n/*\n * Plugin Name: Trial\n * Version: 1.10.1\n */\n")
        update_shop(sites, code, "")
        plugin.write_text(plugin.read_text().replace("1.10.1", "1.9"))
        assert "trial from 1.10.1 to 1.9" in update_shop(sites, code, "", code=3)
        update_shop(sites, code, "", "--downgrade")
    finally:
        plugin.unlink()
        plugin.parent.rmdir()


@pytest.mark.usefixtures("order_page")
def test_deploy_that_changes_php_lets_running_payments_finish(sites: HostedSites) -> None:
    with place_orders(0, 13, 20) as customers:
        sites.run(
            "deploy", "--step", "apache", "--data", "site=shop", "--data", 'php_settings={"max_input_vars": 1234}'
        )
        sites.run("deploy", "--step", "apache")
    assert (set(customers.confirmed) - list_orders(), customers.failures) == (set(), [])


def test_php_setting_that_breaks_the_pages_is_refused(sites: HostedSites) -> None:
    breaking = 'php_settings={"disable_functions": "strpos"}'
    output = sites.run("deploy", "--step", "apache", "--data", "site=shop", "--data", breaking, code=3)
    assert "with the new PHP settings" in output
    assert set(nodes.everywhere("grep -rlw strpos /etc/webha /etc/php || :").values()) == {""}
    assert is_front_page_complete()
