"""Alerts about failures reach a mail server and a webhook in the lab's network."""

import time
from collections.abc import Callable, Iterator

import pytest

from lab import disk
from lab.layout import GATEWAY, NODES
from tests.lab.alert_recipients import ALERT_OPTIONS, BOOT_SILENCE_SECONDS, AlertRecipients, wait_until_nodes_can_alert
from tests.lab.client import Client
from tests.lab.nodes import (
    ADDRESSES,
    converge,
    everywhere,
    expect_refusal,
    find_active_node,
    lab,
    on,
    wait_for_healthy_cluster,
    wait_until,
)

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long, pytest.mark.very_long]

ONE_PERCENT = 0.01


@pytest.fixture(scope="module")
def recipients(tmp_path_factory: pytest.TempPathFactory) -> Iterator[AlertRecipients]:
    receivers = AlertRecipients(tmp_path_factory.mktemp("people") / "got")
    converge("tasks/watch.py", "tasks/vip.py", *ALERT_OPTIONS)
    wait_until_nodes_can_alert()
    yield receivers
    receivers.leave()


def assert_fault_is_alerted(
    recipients: AlertRecipients, description: str, cause: Callable[[], object], repair: Callable[[], object]
) -> str:
    """Cause and repair a fault, assert one alert and one recovery message, and return the alert's text."""
    since = time.time()
    cause()
    alert_delay = recipients.told("problem", since, 90, description)
    time.sleep(20)
    repair_time = time.time()
    repair()
    recovery_delay = recipients.told("over", repair_time, 240, f"{description} is over")
    wait_for_healthy_cluster(240)
    time.sleep(10)
    kinds = [message["body"]["kind"] for message in recipients.got("url", since)]
    assert kinds == ["problem", "over"], [message["body"]["summary"] for message in recipients.got("url", since)]
    assert len(recipients.got("mail", since)) == len(kinds)
    print(
        f"{description}: told after {alert_delay:.0f} s, "
        f"over {recovery_delay:.0f} s after the repair began, {len(kinds)} messages"
    )
    return str(recipients.got("url", since)[0]["body"]["text"])


def test_alert_task_sends_a_test_alert_from_every_node_and_prints_the_response(recipients: AlertRecipients) -> None:
    since = time.time()
    output = converge("tasks/alert.py", *ALERT_OPTIONS).text
    assert {message["body"]["node"] for message in recipients.got("url", since)} == set(ADDRESSES)
    assert len(recipients.got("mail", since)) == len(ADDRESSES)
    assert output.count("the mail server answered 250") == len(ADDRESSES)
    assert "a-secret" not in output + "".join(everywhere("journalctl -b -o cat; ps ax -o args").values())
    assert "alert_mail: the mail server" in expect_refusal(
        "tasks/alert.py", *ALERT_OPTIONS, "--data", f"site_mail_relay={GATEWAY}:9"
    )
    converge("tasks/watch.py", *ALERT_OPTIONS)


def test_cluster_under_load_sends_no_alert_and_monitoring_uses_under_1_percent_cpu(recipients: AlertRecipients) -> None:
    since, read_cpu_usage = time.time(), "systemctl show -p CPUUsageNSec --value webha-watch"
    before = everywhere(read_cpu_usage)
    with Client():
        time.sleep(60)
    after, seconds = everywhere(read_cpu_usage), time.time() - since
    cpu_shares = {name: (int(after[name]) - int(before[name])) / 1e9 / seconds for name in ADDRESSES}
    print("part of one processor:", {name: f"{share:.2%}" for name, share in cpu_shares.items()})
    assert recipients.got("url", since) == recipients.got("mail", since) == []
    assert recipients.got("alive", since)
    assert max(cpu_shares.values()) < ONE_PERCENT


def test_power_cut_of_a_passive_node_sends_one_alert_and_one_recovery_message(recipients: AlertRecipients) -> None:
    name = next(node for node in ADDRESSES if node != find_active_node())
    text = assert_fault_is_alerted(recipients, "power cut", lambda: lab("cut", name), lambda: lab("boot", name))
    assert f"{name} is off or not reached" in text
    assert "One more failure ends it." in text


def test_alert_for_a_power_cut_of_the_active_node_names_the_new_active_node(recipients: AlertRecipients) -> None:
    name = find_active_node()
    text = assert_fault_is_alerted(
        recipients, "power cut of the holder", lambda: lab("cut", name), lambda: lab("boot", name)
    )
    assert f"{name} is off or not reached" in text
    assert f"The site is served by {find_active_node()}" in text


def test_a_stopped_database_sends_an_alert(recipients: AlertRecipients) -> None:
    wait_until_nodes_can_alert()  # an earlier test may have just rebooted the node
    name = next(node for node in ADDRESSES if node != find_active_node())
    assert_fault_is_alerted(
        recipients,
        "stopped database",
        lambda: on(name, "systemctl stop mariadb"),
        lambda: on(name, "systemctl start mariadb"),
    )


def test_a_full_disk_sends_an_alert(recipients: AlertRecipients) -> None:
    """The alert must not depend on how MariaDB reacts to the full disk."""
    name = next(node for node in ADDRESSES if node != find_active_node())
    lab("cut", name)
    disk.limit_disk_size(next(node for node in NODES if node.name == name), 1500)
    lab("boot", name)
    wait_for_healthy_cluster(240)
    time.sleep(BOOT_SILENCE_SECONDS)
    assert_fault_is_alerted(
        recipients,
        "full disk",
        lambda: on(name, "cat /dev/zero > /var/webha-full", check=False),
        lambda: on(name, "rm /var/webha-full"),
    )


def test_last_running_node_sends_an_alert_although_it_has_no_quorum(recipients: AlertRecipients) -> None:
    last, *others = ADDRESSES
    text = assert_fault_is_alerted(
        recipients,
        "no quorum",
        lambda: [lab("cut", name) for name in others],
        lambda: [lab("boot", name) for name in others],
    )
    assert "The site is not served." in text
    assert f"\n{last}, " in text


def test_monitoring_heartbeats_stop_while_all_nodes_are_off_and_resume_after_boot(recipients: AlertRecipients) -> None:
    for name in ADDRESSES:
        lab("cut", name)
    since = time.time() + 1
    time.sleep(65)
    assert recipients.got("alive", since) == []
    for name in ADDRESSES:
        lab("boot", name)
    wait_for_healthy_cluster(300)
    wait_until(lambda: recipients.got("alive", since) != [], 90, "a sign of life")
