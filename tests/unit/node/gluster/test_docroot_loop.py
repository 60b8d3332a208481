"""When the Gluster repair service runs its checks, and when its process exits."""

import os
import subprocess

import pytest

from webha_node.gluster import docroot
from webha_node.site import docroot_service

from .test_docroot import VALUES


@pytest.fixture(autouse=True)
def _skip_heal_reports(monkeypatch):
    monkeypatch.setattr(docroot, "start_background_checks", lambda _: None)
    monkeypatch.setattr(docroot_service.schedule.Scheduler, "run_forever", lambda _: None)


@pytest.mark.parametrize("in_maintenance", [True, False])
def test_gluster_repair_is_skipped_in_maintenance_mode(monkeypatch, in_maintenance):
    calls = []
    monkeypatch.setattr(docroot.maintenance, "is_enabled", lambda: in_maintenance)
    monkeypatch.setattr(docroot.DocrootKeeper, "check_and_repair", lambda _: calls.append(1))
    monkeypatch.setattr(docroot_service, "switch_to_current_release", lambda _: calls.append(2))
    monkeypatch.setattr(docroot, "CHECKS_PER_PROCESS", 1)
    docroot_service.main(VALUES)
    assert bool(calls) is not in_maintenance


@pytest.mark.parametrize(
    ("event", "expected_checks"),
    [("nothing", docroot.CHECKS_PER_PROCESS), ("timer stopped", 2), ("deploy", 2), ("reset", 2), ("maintenance", 2)],
)
def test_gluster_repair_loop_exits_when_its_timer_stops_or_on_a_deploy_a_reset_or_maintenance_mode(
    monkeypatch, tmp_path, event, expected_checks
):
    calls, events, file = [], set(), tmp_path / "node.json"
    file.touch()

    def sleep(_):
        if len(calls) == 2:
            events.add(event)
            {"deploy": lambda: os.utime(file, (1, 1)), "reset": file.unlink}.get(event, lambda: None)()

    monkeypatch.setattr(docroot, "NODE_CONFIG_PATH", file)
    monkeypatch.setattr(docroot.time, "sleep", sleep)
    monkeypatch.setattr(docroot.maintenance, "is_enabled", lambda: "maintenance" in events)
    monkeypatch.setattr(
        docroot.DocrootKeeper,
        "run_command",
        lambda *args: subprocess.CompletedProcess(args, 3 if "timer stopped" in events else 0),
    )
    monkeypatch.setattr(docroot.DocrootKeeper, "check_and_repair", lambda _: calls.append(1))
    monkeypatch.setattr(docroot_service, "switch_to_current_release", lambda _: None)
    docroot_service.main(VALUES)
    assert len(calls) == expected_checks
