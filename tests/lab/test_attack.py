"""Every attack in tests/attack fails. ``script/bench attack`` also runs them against the how-to's settings."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.attack import web
from tests.attack.catalogue import ATTACKS
from tests.attack.stranger import connect_intruder
from tests.lab.nodes import converge

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.usefixtures("stranger")]


@pytest.fixture(scope="module")
def stranger() -> Iterator[None]:
    with connect_intruder():
        yield


# These take half a minute each, and either do not depend on the Debian release or resemble each other.
RELEASE_INDEPENDENT_ATTACKS = ("every TCP port of a node and of the virtual IP", "join it with a forged certificate")
LONG_ATTACKS = ("join the database's cluster, by its name", "join the database's cluster, by another name")
MARKS = dict.fromkeys(RELEASE_INDEPENDENT_ATTACKS, pytest.mark.any_release) | dict.fromkeys(
    LONG_ATTACKS, pytest.mark.long
)


@pytest.mark.parametrize("name", [pytest.param(name, marks=MARKS.get(name, ())) for name in ATTACKS])
def test_attack_from_an_untrusted_machine_on_the_cluster_network_fails(name: str) -> None:
    assert ATTACKS[name]() == ""


def find_web_leaks() -> dict[str, str]:
    attacks = {name: attack for name, attack in ATTACKS.items() if attack.__module__ == web.__name__}
    assert attacks
    return {name: leak for name, attack in attacks.items() if (leak := attack())}


def test_custom_apache_rule_granting_all_access_exposes_no_protected_files(tmp_path: Path) -> None:
    rules = tmp_path / "rules.conf"
    rules.write_text('<Location "/">\nRequire all granted\n</Location>\n')
    try:
        converge("tasks/apache.py", "--data", f"apache_rules={rules}")
        assert find_web_leaks() == {}
    finally:
        converge("tasks/apache.py")
