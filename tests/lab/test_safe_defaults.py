"""With default settings, secrets stay private, mail waits, and long requests and replaced files work."""

import re
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.layout import GATEWAY
from tests.lab import nodes
from tests.lab.alert_recipients import AlertRecipients
from tests.lab.hosted_sites import CONFIRM, HOSTS, HostedSites, build_curl, plant_page, read_status, run_php, sites
from tests.lab.test_power_cuts import FOLDER
from tests.lab.test_safe_updates import code, update_shop
from tests.receivers import MAIL
from webha_node.site.state_folders import MAIL_QUEUE_DIR
from webha_node.system.sites import get_site_root

__all__ = ["code", "sites"]

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
RELAY = ("--data", f"site_mail_relay={GATEWAY}:{MAIL}")
QUEUE = f"{get_site_root(nodes.DOCROOT, 'shop')}/{MAIL_QUEUE_DIR}"
PUBLIC_ADDRESS = "198.51.100.7"


def send_mail(subject: str) -> str:
    arguments = f"'customer@example.org', '{subject}', 'Thank you', 'From: shop@example.org'"
    return run_php("shop", f"require 'wp-load.php'; echo wp_mail({arguments}) ? 'accepted' : 'failed';")


def test_settings_copies_dumps_logs_and_archives_in_the_code_are_named_and_not_served(
    sites: HostedSites, code: Path
) -> None:
    names = ("wp-config.php.old", "wp-config.bak", "db.sql.tar.gz", "backup.zip", "debug.log", "error_log", "id_rsa")
    for name in names:
        (code / name).write_text("secret")
    try:
        output = update_shop(sites, code, "")
    finally:
        for name in names:
            (code / name).unlink()
    assert {name: read_status("shop", name) for name in names} == dict.fromkeys(names, 403)
    assert "backup.zip" in output


def test_browser_asks_again_for_a_file_unless_its_url_names_a_version(sites: HostedSites) -> None:
    nodes.on("nodoha", f"umask 022; echo prices > {sites.locate_uploads('shop')}/prices.pdf")

    def read_lifetime(path: str) -> str:
        return nodes.on("nodoha", f"{build_curl('shop', path)} -fo /dev/null -w '%header{{cache-control}}'")

    assert read_lifetime("wp-content/uploads/prices.pdf") == "no-cache"
    assert read_lifetime("wp-includes/css/dashicons.css") == "no-cache"
    assert read_lifetime("wp-includes/css/dashicons.css?ver=7.0").startswith("max-age=")


@pytest.fixture
def public_address() -> Iterator[str]:
    nodes.lab("run", "ip", "address", "add", f"{PUBLIC_ADDRESS}/32", "dev", "lo")
    nodes.everywhere(f"ip route add {PUBLIC_ADDRESS} via {GATEWAY}")
    yield PUBLIC_ADDRESS
    nodes.everywhere(f"ip route del {PUBLIC_ADDRESS}")
    nodes.lab("run", "ip", "address", "del", f"{PUBLIC_ADDRESS}/32", "dev", "lo")


@pytest.mark.usefixtures("sites")
@pytest.mark.parametrize(("site", "path"), [("shop", "wp-login.php"), ("main", "user/login")])
def test_login_from_a_public_address_goes_to_https(public_address: str, site: str, path: str) -> None:
    def fetch(*options: str) -> str:
        target = ("--connect-to", f"::{nodes.VIP}:", f"http://{HOSTS[site]}/{path}")
        return nodes.lab("run", "curl", "-skLo", "/dev/null", "-w", "%{scheme} %{http_code}", *options, *target).lower()

    assert fetch("--interface", public_address) == "https 200"
    assert fetch("--interface", public_address, "-H", "X-Forwarded-Proto: https") == "http 200"
    assert fetch() == "http 200"


def test_mail_waits_for_a_relay_through_a_power_cut_and_is_sent_once(sites: HostedSites, tmp_path: Path) -> None:
    assert send_mail("without a relay") == "accepted"
    assert "unsent mail" in sites.run("status", code=1)
    sites.run("deploy", "--step", "apache", *RELAY)
    assert send_mail("while the relay is down") == "accepted"
    active = nodes.find_active_node()
    nodes.lab("cut", active)
    recipients = AlertRecipients(tmp_path / "messages")
    try:
        nodes.lab("boot", active)
        nodes.wait_after_boot(240)
        count_mails = f"find {QUEUE} -name '*.mail' | wc -l"
        nodes.wait_until(lambda: nodes.on(active, count_mails) == "0", 240, "the queue is empty", 3)
        assert send_mail("at once") == "accepted"
        subjects = [mail["subject"] for mail in recipients.got("mail")]
    finally:
        recipients.leave()
        sites.run("deploy", "--step", "apache")
    assert subjects[-3:] == ["without a relay", "while the relay is down", "at once"]
    assert len(set(subjects[-3:]) & set(subjects[:-3])) == 0


def test_point_of_the_live_site_is_refused_for_staging_without_advice_to_restore_the_live_site(
    sites: HostedSites,
) -> None:
    point_id = re.findall(r"restore point ([0-9a-f]{8,})", sites.run("backup", "--site", sites.original))[-1]
    refusal = sites.run("restore", "--site", "test", "--point", point_id, *CONFIRM, code=3)
    advice = " ".join(refusal.partition("nothing was changed")[2].split())
    assert f"run webha copy {sites.original} test --point {point_id[:8]}" in advice
    assert "webha restore" not in advice


def test_cron_job_ends_when_its_node_is_no_longer_active(sites: HostedSites, code: Path) -> None:
    update_shop(sites, code, "if (wp_doing_cron()) for ($end = time() + 200; time() < $end;) sleep(1);")
    former, unit = nodes.find_active_node(), "webha-cron@shop.service"
    try:
        nodes.on(former, f"systemctl --no-block start {unit}")
        is_running = f"systemctl show -P ActiveState {unit}"
        time.sleep(3)
        assert nodes.on(former, is_running) == "activating"
        nodes.on(former, "attrd_updater -n webha-ready -U 0")
        nodes.wait_until(lambda: nodes.on(former, is_running) != "activating", 30, "the job has ended", 0.5)
    finally:
        nodes.wait_after_boot()
        update_shop(sites, code, "")
        nodes.everywhere(f"systemctl stop {unit}")


@pytest.mark.usefixtures("sites")
def test_node_that_becomes_active_has_no_old_values_in_apcu() -> None:
    former = nodes.find_active_node()
    assert run_php("shop", "apcu_store('stock', 5); echo apcu_fetch('stock');") == "5"
    nodes.on(former, "attrd_updater -n webha-ready -U 0")
    nodes.wait_after_boot()
    for node in sorted(set(nodes.ADDRESSES) - {former}):
        nodes.on(former, f"crm_standby -N {node} -v on; crm_resource --wait")
    nodes.everywhere("crm_standby -D")
    nodes.wait_after_boot()
    assert (nodes.find_active_node(), run_php("shop", "echo (int) apcu_fetch('stock');")) == (former, "0")


@pytest.mark.long
@pytest.mark.usefixtures("sites")
def test_script_that_lifts_its_time_limit_runs_for_six_minutes() -> None:
    job = "set_time_limit(0); for ($end = time() + 360; time() < $end;) sleep(1); echo 'finished';"
    with plant_page("shop", job) as page:
        assert nodes.on("nodoha", f"{build_curl('shop', page)} -m 500 -X POST", timeout=520) == "finished"
