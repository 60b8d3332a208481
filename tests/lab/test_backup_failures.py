"""Faults during a backup or restore: each is reported in one sentence, loses nothing, and the next attempt succeeds."""

import re
from collections.abc import Iterator
from typing import Any

import pytest

from tests.faults.backup_failures import BALLAST, MISHAPS, run_mishap
from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.lab.nodes import converge, on
from tests.lab.restorepoints import provide_backup_target

pytestmark = [
    pytest.mark.needs("deployed"),
    pytest.mark.spoils,
    pytest.mark.any_release,
    pytest.mark.long,
    pytest.mark.very_long,
]
SUCCESS_PATTERN = r"restore point [0-9a-f]{8,}, made on \w+"
EXPECTED_OUTPUT = {
    "target full": rf"^nodoha\d?: {TARGET} is full: make room there, or keep fewer points \(backup_keep\)",
    "target read-only": rf"^nodoha, nodoha2, nodoha3: cannot write to {TARGET}",
    "target gone": rf"{TARGET} has no backup repository: is the disk or share mounted\?",
    "a full copy under way": SUCCESS_PATTERN,
    "files to heal": SUCCESS_PATTERN,
    "target slow": SUCCESS_PATTERN,
    "a clock that was ahead": SUCCESS_PATTERN,
    "a deploy at the same time": r"^a run of .*deploy\.py.* holds the cluster's lock",
    "power cut while it is saved": SUCCESS_PATTERN,
    "power cut while it comes back": "the connection ended",
}


_backup_target = pytest.fixture(scope="module")(provide_backup_target)


@pytest.fixture(scope="module", autouse=True)
def _restore_point(_backup_target: None) -> Iterator[None]:
    converge("tasks/backup.py", *TARGET_OPTIONS)
    yield
    on("nodoha", f"rm -rf {BALLAST}")


def has_recovered(name: str, result: dict[str, Any]) -> bool:
    """Return True if the state after the fault is as expected."""
    if name == "power cut while it comes back":
        return result["code"] != 0 and result["again"] == 0 and result["as it was"] and result["users"].isdigit()
    if name == "target slow" and result["seconds"] < 4e6 / 200e3:
        return False
    if name == "power cut while it is saved" and f"made on {result['node']}" in result["said"]:
        return False
    return (
        re.search(SUCCESS_PATTERN, result["again"]) is not None
        and result.get("right", True)
        and not result.get("deploy", 0)
    )


@pytest.mark.parametrize("name", MISHAPS)
def test_failure_during_a_backup_or_restore_loses_no_data_and_the_next_attempt_succeeds(name: str) -> None:
    result = run_mishap(name)
    assert re.search(EXPECTED_OUTPUT[name], result["said"]), result
    assert has_recovered(name, result), result
    assert result["lost"] == 0, result
