"""When the docroot's keeper looks, and when its process ends."""

import os
import subprocess

import pytest

from webha_node.gluster import docroot
from webha_node.site import docroot_service

from .test_docroot import VALUES


@pytest.fixture(autouse=True)
def _skip_heal_reports(monkeypatch):
    monkeypatch.setattr(docroot, "start_background_checks", lambda _: None)


@pytest.mark.parametrize("on", [True, False])
def test_in_maintenance_mode_nothing_is_looked_after(monkeypatch, on):
    looked = []
    monkeypatch.setattr(docroot.maintenance, "is_enabled", lambda: on)
    monkeypatch.setattr(docroot.DocrootKeeper, "check_and_repair", lambda _: looked.append(1))
    monkeypatch.setattr(docroot_service, "switch_to_current_release", lambda _: looked.append(2))
    monkeypatch.setattr(docroot, "CHECKS_PER_PROCESS", 1)
    docroot_service.main(VALUES)
    assert bool(looked) is not on


@pytest.mark.parametrize(
    ("happens", "looks"),
    [("nothing", docroot.CHECKS_PER_PROCESS), ("timer stopped", 2), ("deploy", 2), ("reset", 2), ("maintenance", 2)],
)
def test_one_process_looks_again_until_something_says_otherwise(monkeypatch, tmp_path, happens, looks):
    looked, happened, file = [], set(), tmp_path / "node.json"
    file.touch()

    def sleep(_):
        if len(looked) == 2:
            happened.add(happens)
            {"deploy": lambda: os.utime(file, (1, 1)), "reset": file.unlink}.get(happens, lambda: None)()

    monkeypatch.setattr(docroot, "NODE_CONFIG_PATH", file)
    monkeypatch.setattr(docroot.time, "sleep", sleep)
    monkeypatch.setattr(docroot.maintenance, "is_enabled", lambda: "maintenance" in happened)
    monkeypatch.setattr(
        docroot.DocrootKeeper,
        "run_command",
        lambda *words: subprocess.CompletedProcess(words, 3 if "timer stopped" in happened else 0),
    )
    monkeypatch.setattr(docroot.DocrootKeeper, "check_and_repair", lambda _: looked.append(1))
    monkeypatch.setattr(docroot_service, "switch_to_current_release", lambda _: None)
    docroot_service.main(VALUES)
    assert len(looked) == looks
