"""What comes of everything that a stranger tries: nothing (tests/attack; with the document's settings: script/bench
attack).
"""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.attack import web
from tests.attack.catalogue import ATTACKS
from tests.attack.stranger import present
from tests.lab.nodes import converge

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.usefixtures("stranger")]


@pytest.fixture(scope="module")
def stranger() -> Iterator[None]:
    with present():
        yield


# Half a minute each, alike on both Debians, or one like the other.
ONCE = ("every TCP port of a node and of the virtual IP", "join it with a forged certificate")
SELDOM = ("join the database's cluster, by its name", "join the database's cluster, by another name")
MARKS = dict.fromkeys(ONCE, pytest.mark.any_release) | dict.fromkeys(SELDOM, pytest.mark.long)


@pytest.mark.parametrize("what", [pytest.param(one, marks=MARKS.get(one, ())) for one in ATTACKS])
def test_attack_from_an_untrusted_machine_on_the_cluster_network_fails(what: str) -> None:
    assert ATTACKS[what]() == ""


def find_web_leaks() -> dict[str, str]:
    attacks = {what: attack for what, attack in ATTACKS.items() if attack.__module__ == web.__name__}
    assert attacks
    return {what: leak for what, attack in attacks.items() if (leak := attack())}


def test_custom_apache_rule_granting_all_access_exposes_no_protected_files(tmp_path: Path) -> None:
    rules = tmp_path / "rules.conf"
    rules.write_text('<Location "/">\nRequire all granted\n</Location>\n')
    try:
        converge("tasks/apache.py", "--data", f"apache_rules={rules}")
        assert find_web_leaks() == {}
    finally:
        converge("tasks/apache.py")


def test_switching_to_mod_php_exposes_no_protected_files() -> None:
    try:
        converge("tasks/apache.py", "--data", "php_handler=mod_php")
        assert find_web_leaks() == {}
    finally:
        converge("tasks/apache.py", "--data", "php_handler=fpm", "--data", "page_cache_seconds=5")
