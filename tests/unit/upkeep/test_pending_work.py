"""Parsing and describing the upgrades and restarts that are pending on a node."""

import json

import pytest

from webha.ground import probe
from webha.upkeep.facts import PendingUpdates, PendingWork

KERNEL = "a new kernel is installed"


def frame_answer(answer: str) -> list[str]:
    return [f"{probe.BEGIN_MARKER} plan", *answer.splitlines(), "", f"{probe.END_MARKER} plan 0"]


def test_pending_updates_query_returns_newer_packages_services_to_restart_and_the_need_to_reboot() -> None:
    response = {"packages": ["mariadb-server"], "units": ["mariadb.service"], "machine": KERNEL}
    pending = PendingUpdates().process(frame_answer(f"apt's lists are fetched\ndone {json.dumps(response)}"))
    assert pending == PendingWork(("mariadb-server",), ("mariadb.service",), KERNEL)
    assert pending.describe_work() == (
        f"1 newer packages (mariadb-server); mariadb.service run replaced code; the machine needs a restart: {KERNEL}"
    )


@pytest.mark.parametrize("answer", ["", "done", "done {}", "Traceback (most recent call last):"])
def test_pending_updates_query_fails_on_malformed_output(answer: str) -> None:
    with pytest.raises(Exception, match=r"cannot read PendingUpdates"):
        PendingUpdates().process(frame_answer(answer))
