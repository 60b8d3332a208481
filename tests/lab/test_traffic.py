"""A slow or broken site is noticed and explained, also after a failover. Sites can be closed, and clients blocked."""

import json
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.layout import GATEWAY
from tests.lab import nodes
from tests.lab.alert_recipients import ALERT_OPTIONS, AlertRecipients, wait_until_nodes_can_alert
from tests.lab.hosted_sites import HOSTS, HostedSites, build_curl, read_status, sites
from tests.lab.test_power_cuts import FOLDER
from tests.lab.test_safe_updates import SHOP, code, update_shop
from webha_node.site.state_folders import STATE_DIR
from webha_node.system.sites import get_site_root

__all__ = ["code", "sites"]

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
SWITCH = f"{get_site_root(nodes.DOCROOT, 'shop')}/{STATE_DIR}/trial"
PLUGIN = f"""add_action('init', function () {{
    match (isset($_GET['p']) ? 'slow' : trim((string) @file_get_contents('{SWITCH}'))) {{
        'slow' => usleep(2000000),
        'blank' => PHP_SAPI === 'cli' || exit,
        'cron' => PHP_SAPI === 'cli' && trial_missing(),
        default => null,
    }};
}});"""


@pytest.fixture(scope="module")
def trial(sites: HostedSites, code: Path) -> None:
    update_shop(sites, code, PLUGIN)


@pytest.fixture
def recipients(sites: HostedSites, tmp_path: Path) -> Iterator[AlertRecipients]:
    receivers = AlertRecipients(tmp_path / "messages")
    sites.run("deploy", "--step", "watch", *ALERT_OPTIONS)
    wait_until_nodes_can_alert()
    yield receivers
    nodes.on(nodes.find_active_node(), f"rm -f {SWITCH}")
    receivers.leave()
    sites.run("deploy", "--step", "watch")


def set_trial(name: str) -> None:
    nodes.on(nodes.find_active_node(), f"umask 022; echo {name} > {SWITCH}")


def visit(site: str, *options: str) -> str:
    target = ("--connect-to", f"::{nodes.VIP}:", f"http://{HOSTS[site]}/")
    return nodes.lab("run", "curl", "-s", "-w", " %{http_code}", *options, *target)


def read_shop_report(sites: HostedSites) -> dict:
    output = sites.folder.start("traffic", *SHOP, "--json", *sites.options)
    assert output.finish() == 0, output.output
    return json.loads(output.output)["sites"][0]


@pytest.mark.usefixtures("trial")
def test_report_names_a_slow_plugin_after_the_node_that_served_it_has_lost_power(sites: HostedSites) -> None:
    active = nodes.find_active_node()
    for _ in range(5):
        nodes.on(active, f"{build_curl('shop', '?p=1&token=hunter2')} -b uncached=1 -o /dev/null")
    nodes.wait_until(lambda: read_shop_report(sites)["slow"] >= 5, 60, "the requests are recorded", 5)
    nodes.wait_until(lambda: not nodes.on(active, "find /run/webha-watch -name '*.record'"), 30, "they are shared")
    nodes.lab("cut", active)
    try:
        report = read_shop_report(sites)
    finally:
        nodes.lab("boot", active)
        nodes.wait_after_boot(240)
    assert "mu-plugin trial is slow" in report["causes"][0]["cause"]
    assert "hunter2" not in json.dumps(report)


@pytest.mark.usefixtures("trial")
def test_empty_front_page_and_failing_cron_are_problems_and_are_alerted(
    sites: HostedSites, recipients: AlertRecipients
) -> None:
    since = time.time()
    set_trial("blank")
    print(f"empty front page: alerted after {recipients.told('problem', since, 240, 'the page is empty'):.0f} s")
    assert [problem["about"] for problem in recipients.got("url", since)[0]["body"]["problems"]] == ["shop"]
    assert "its front page is empty" in sites.run("status", code=1)
    since = time.time()
    set_trial("cron")
    nodes.on(nodes.find_active_node(), "systemctl start webha-cron@shop; systemctl start webha-cron@shop; :")
    recipients.told("problem", since, 240, "cron fails")
    assert "cron of the site shop keeps failing" in sites.run("status", code=1)
    set_trial("none")
    nodes.on(nodes.find_active_node(), "systemctl start webha-cron@shop")
    assert "keeps failing" not in sites.run("status", code=None)


def test_closed_site_answers_503_with_the_message_on_every_node_until_it_is_opened(sites: HostedSites) -> None:
    sites.run("close", *SHOP, "--message", "Back <soon>")
    try:
        assert visit("shop").endswith("Back &lt;soon&gt;</p></body></html>\n 503")
        assert visit("main").endswith(" 200")
        request = f"curl -so /dev/null -w '%{{http_code}}' -H 'X-Forwarded-For: x' -H 'Host: {HOSTS['shop']}' 127.0.0.1"
        assert set(nodes.everywhere(request).values()) == {"503"}
        assert "webha open --site shop" in sites.run("status", code=1)
    finally:
        sites.run("open", *SHOP)
    assert visit("shop").endswith(" 200")


def test_blocked_client_gets_403_from_all_sites_but_the_nodes_do_not(sites: HostedSites) -> None:
    sites.run("deploy", "--step", "apache", "--data", f'blocked_clients=["{GATEWAY}", "curl"]')
    try:
        assert [visit(site)[-3:] for site in ("main", "shop")] == ["403", "403"]
        assert read_status("shop") == 200
    finally:
        sites.run("deploy", "--step", "apache")


@pytest.mark.usefixtures("sites")
def test_no_site_can_read_the_logs_or_the_records() -> None:
    paths = f"/var/log/apache2 /var/log/mysql /run/webha-watch/traffic {nodes.DOCROOT}/{STATE_DIR}/traffic"
    script = f"for path in {paths}; do runuser -u webha-$0 -- test -x $path && echo $path; done; :"
    assert [nodes.on("nodoha", f"sh -c '{script}' {site}") for site in ("main", "shop")] == ["", ""]
