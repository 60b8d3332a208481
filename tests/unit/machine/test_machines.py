import os
import shutil
from dataclasses import replace

import pytest

from webha.ground import shell
from webha.ground.problem import list_messages
from webha.machine.decisions import find_machine_problems, find_memory_shortage, find_reboot_collisions
from webha.machine.facts import _REBOOT_TIME_QUERY
from webha.machine.state import Listener, Machine
from webha.settings.schema import Settings

from ..stack_ports import list_stack_ports
from ..stubs import execute

REQUIREMENTS = (Settings({"vip": "10.0.0.250"}), (12, 13), list_stack_ports(https="self-signed"))
ADDRESSES = {"a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.3"}


def build_machine(number, **changes):
    return replace(
        Machine(
            system="debian",
            release=13,
            root=True,
            ram_mb=2000,
            disk_mb=9000,
            clock_offset=0.0,
            addresses=(f"10.0.0.{number}",),
            hardware=(f"02:00:00:00:00:0{number}", "00:00:00:00:00:00"),
            listeners=(Listener(22, "sshd"),),
            vip_holder=None,
        ),
        **changes,
    )


def find_problems(**changes):
    """Return the problems of three machines, the second of which has ``changes``."""
    return find_machine_problems(
        {"a": build_machine(1), "b": build_machine(2, **changes), "c": build_machine(3)}, ADDRESSES, *REQUIREMENTS
    )


def test_preflight_check_finds_no_problem_on_three_suitable_machines():
    assert find_problems() == []


@pytest.mark.parametrize(
    "changes",
    [
        {"release": 12},
        {"ram_mb": 1200, "disk_mb": 3000},
        {"clock_offset": 1.0},
        {"addresses": ("192.168.0.9", "10.0.0.2", "10.0.0.250")},
        {"addresses": ()},
        {
            "listeners": tuple(
                Listener(port.first, port.holders[0], port.protocol, "127.0.0.1")
                for port in list_stack_ports(https="self-signed")
                if port.holders
            )
        },
        {"listeners": (Listener(80, ""), Listener(8080, "nginx"), Listener(3306, "systemd"))},
        {"vip_holder": "02:00:00:00:00:03"},
    ],
    ids=[
        "Debian 12",
        "just enough",
        "clock at the limit",
        "more addresses",
        "no address seen",
        "our own daemons",
        "not visible",
        "vip on a node",
    ],
)
def test_preflight_check_accepts_machines_that_just_meet_the_requirements(changes):
    assert find_problems(**changes) == []


@pytest.mark.parametrize(
    ("changes", "finding", "advice"),
    [
        ({"system": "ubuntu", "release": 24}, "the machine runs ubuntu 24", "install Debian 12 or 13"),
        ({"release": 11}, "the machine runs debian 11", "install Debian 12 or 13"),
        ({"release": None}, "the machine runs debian ", "install Debian 12 or 13"),
        ({"system": "", "release": None}, "the machine runs an unknown system", "install Debian 12 or 13"),
        ({"root": False}, "commands do not run as root", "set _sudo in inventory.py"),
        ({"ram_mb": 1199}, "the machine has 1199 MB of memory, 1200 MB are needed", "lower minimum_ram_mb"),
        (
            {"disk_mb": 2999},
            "the machine has 2999 MB of free disk, 3000 MB are needed",
            "free some, or lower minimum_disk_mb",
        ),
        (
            {"addresses": ("10.0.0.9",)},
            "the machine does not have its address 10.0.0.2 (it has 10.0.0.9)",
            "set 'address' in inventory.py",
        ),
        ({"listeners": (Listener(80, "nginx"),)}, "port 80 (Apache) is in use by nginx", "stop and disable it"),
        (
            {"listeners": (Listener(443, "haproxy"),)},
            "port 443 (Apache over TLS) is in use by haproxy",
            'set https to "off"',
        ),
        ({"listeners": (Listener(3306, "mysqld"),)}, "port 3306 (MariaDB) is in use by mysqld", "stop and disable it"),
        (
            {"listeners": (Listener(24007, "apache2"),)},
            "port 24007 (glusterd) is in use by apache2",
            "stop and disable it",
        ),
    ],
)
def test_preflight_message_names_the_node_the_unmet_requirement_and_the_fix(changes, finding, advice):
    (sentence,) = find_problems(**changes)
    assert sentence.startswith(f"b: {finding}")
    assert sentence.endswith(advice) or advice in sentence.split(": ", 2)[2]


def test_preflight_check_reports_an_unreadable_machine_and_still_checks_the_others():
    machines = {"a": None, "b": build_machine(2, root=False), "c": build_machine(3)}
    first, second = find_machine_problems(machines, ADDRESSES, *REQUIREMENTS)
    assert first.startswith("a: cannot read its state: ")
    assert second.startswith("b: commands do not run as root")


@pytest.mark.parametrize("offset", [-1.5, 1.5])
def test_clock_skew_is_reported_for_each_pair_of_nodes(offset):
    sentences = find_problems(clock_offset=offset)
    assert [message.split(":")[0] for message in sentences] == ["a and b", "b and c"]
    assert all("1.5 s apart, at most 1 s are allowed: install chrony" in message for message in sentences)


def test_node_clocks_that_agree_with_each_other_may_differ_from_the_control_machine():
    machines = {name: build_machine(i, clock_offset=900.0) for i, name in enumerate("abc", 1)}
    assert find_machine_problems(machines, ADDRESSES, *REQUIREMENTS) == []


def test_preflight_check_reports_once_that_a_machine_outside_the_inventory_uses_the_virtual_ip():
    machines = {name: build_machine(i, vip_holder="52:54:00:00:00:99") for i, name in enumerate("abc", 1)}
    (sentence,) = find_machine_problems(machines, ADDRESSES, *REQUIREMENTS)
    assert sentence.startswith(
        "vip 10.0.0.250 is already used by 52:54:00:00:00:99, which is not in the inventory: choose a free address"
    )


def test_preflight_check_lists_every_unmet_requirement_of_a_machine():
    assert len(find_problems(root=False, ram_mb=1, disk_mb=1, listeners=(Listener(80, "nginx"),))) == 4


@pytest.mark.parametrize(
    ("times", "colliding"),
    [
        (("02:00", "02:00", "02:00"), "a, b, c"),
        (("23:55", "0:05", "03:00"), "a, b"),
        (("02:00", "02:15", "02:30"), None),
        (("now", "now", None), None),
    ],
)
def test_preflight_check_reports_nodes_that_unattended_upgrades_would_reboot_at_the_same_time(times, colliding):
    problems = list_messages(
        find_reboot_collisions(
            {name: build_machine(1, reboot_time=time) for name, time in zip("abc", times, strict=True)}
        )
    )
    assert [line.partition(" together")[0] for line in problems] == (
        [f"unattended-upgrades would reboot {colliding}"] if colliding else []
    )


@pytest.mark.skipif(shutil.which("apt-config") is None, reason="needs apt")
@pytest.mark.parametrize(("enabled", "time"), [("true", "02:00\n"), ("false", "")])
def test_unattended_upgrades_reboot_time_is_read_from_the_apt_configuration(tmp_path, enabled, time):
    config = tmp_path / "apt.conf"
    config.write_text(f'Unattended-Upgrade {{ Automatic-Reboot "{enabled}"; Automatic-Reboot-Time "02:00"; }};\n')
    script = _REBOOT_TIME_QUERY.replace("/usr/bin/unattended-upgrade", str(config))
    assert execute(shell.build_script(script), env={**os.environ, "APT_CONFIG": str(config)}).stdout == time


def test_machine_with_one_gigabyte_of_memory_gets_a_warning():
    (warning,) = find_memory_shortage({"a": build_machine(1), "b": build_machine(2, ram_mb=967), "c": None})
    assert warning.startswith("little memory on b (967 MB): ")
    assert find_memory_shortage({"a": build_machine(1, ram_mb=1974)}) == []
