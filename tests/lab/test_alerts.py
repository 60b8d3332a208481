"""People are told when a machine dies: by a mail server and a webhook in the lab's network."""

import time
from collections.abc import Callable, Iterator

import pytest

from lab import disk
from lab.layout import GATEWAY, NODES
from tests.lab.alert_recipients import SET, STARTED, People, all_speak
from tests.lab.client import Client
from tests.lab.nodes import ADDRESSES, converge, eventually, everywhere, holder, lab, on, refused, whole

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long]

ONE_PERCENT = 0.01


@pytest.fixture(scope="module")
def people(tmp_path_factory: pytest.TempPathFactory) -> Iterator[People]:
    there = People(tmp_path_factory.mktemp("people") / "got")
    converge("tasks/watch.py", "tasks/vip.py", *SET)
    all_speak()
    yield there
    there.leave()


def fault(people: People, what: str, begin: Callable[[], object], end: Callable[[], object]) -> str:
    """Do it; people are told once that it began and once that it is over. Return what the first message said."""
    since = time.time()
    begin()
    first = people.told("problem", since, 90, what)
    time.sleep(20)
    back = time.time()
    end()
    over = people.told("over", back, 240, f"{what} is over")
    whole(240)
    time.sleep(10)
    kinds = [one["body"]["kind"] for one in people.got("url", since)]
    assert kinds == ["problem", "over"], [one["body"]["summary"] for one in people.got("url", since)]
    assert len(people.got("mail", since)) == len(kinds)
    print(f"{what}: told after {first:.0f} s, over {over:.0f} s after the repair began, {len(kinds)} messages")
    return str(people.got("url", since)[0]["body"]["text"])


def test_alert_task_sends_a_test_alert_from_every_node_and_prints_the_response(people: People) -> None:
    since = time.time()
    said = converge("tasks/alert.py", *SET).text
    assert {one["body"]["node"] for one in people.got("url", since)} == set(ADDRESSES)
    assert len(people.got("mail", since)) == len(ADDRESSES)
    assert said.count("the mail server answered 250") == len(ADDRESSES)
    assert "a-secret" not in said + "".join(everywhere("journalctl -b -o cat; ps ax -o args").values())
    assert "alert_mail: the mail server" in refused("tasks/alert.py", *SET, "--data", f"site_mail_relay={GATEWAY}:9")
    converge("tasks/watch.py", *SET)


def test_cluster_under_load_sends_no_alert_and_monitoring_uses_under_1_percent_cpu(people: People) -> None:
    since, spent = time.time(), "systemctl show -p CPUUsageNSec --value webha-watch"
    before = everywhere(spent)
    with Client():
        time.sleep(60)
    after, seconds = everywhere(spent), time.time() - since
    parts = {name: (int(after[name]) - int(before[name])) / 1e9 / seconds for name in ADDRESSES}
    print("part of one processor:", {name: f"{part:.2%}" for name, part in parts.items()})
    assert people.got("url", since) == people.got("mail", since) == []
    assert people.got("alive", since)
    assert max(parts.values()) < ONE_PERCENT


def test_power_cut_of_a_passive_node_sends_one_alert_and_one_recovery_message(people: People) -> None:
    name = next(one for one in ADDRESSES if one != holder())
    text = fault(people, "power cut", lambda: lab("cut", name), lambda: lab("boot", name))
    assert f"{name} is off or not reached" in text
    assert "One more failure ends it." in text


def test_alert_for_a_power_cut_of_the_active_node_names_the_new_active_node(people: People) -> None:
    name = holder()
    text = fault(people, "power cut of the holder", lambda: lab("cut", name), lambda: lab("boot", name))
    assert f"{name} is off or not reached" in text
    assert f"The site is served by {holder()}" in text


def test_a_stopped_database_sends_an_alert(people: People) -> None:
    all_speak()  # an earlier test may have just rebooted the node
    name = next(one for one in ADDRESSES if one != holder())
    fault(
        people,
        "stopped database",
        lambda: on(name, "systemctl stop mariadb"),
        lambda: on(name, "systemctl start mariadb"),
    )


def test_a_full_disk_sends_an_alert(people: People) -> None:
    """Whatever the database does on it then."""
    name = next(one for one in ADDRESSES if one != holder())
    lab("cut", name)
    disk.limit_disk_size(next(one for one in NODES if one.name == name), 1500)
    lab("boot", name)
    whole(240)
    time.sleep(STARTED)
    fault(
        people,
        "full disk",
        lambda: on(name, "cat /dev/zero > /var/webha-full", check=False),
        lambda: on(name, "rm /var/webha-full"),
    )


def test_last_running_node_sends_an_alert_although_it_has_no_quorum(people: People) -> None:
    last, *others = ADDRESSES
    text = fault(
        people,
        "no quorum",
        lambda: [lab("cut", name) for name in others],
        lambda: [lab("boot", name) for name in others],
    )
    assert "The site is not served." in text
    assert f"\n{last}, " in text


def test_monitoring_heartbeats_stop_while_all_nodes_are_off_and_resume_after_boot(people: People) -> None:
    for name in ADDRESSES:
        lab("cut", name)
    since = time.time() + 1
    time.sleep(65)
    assert people.got("alive", since) == []
    for name in ADDRESSES:
        lab("boot", name)
    whole(300)
    eventually(lambda: people.got("alive", since) != [], 90, "a sign of life")
