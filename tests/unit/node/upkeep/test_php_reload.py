"""A reload of PHP-FPM counts as done when the master has written its PID file again."""

import os
from pathlib import Path

import pytest

from webha_node.web import relief


def test_reload_waits_while_the_master_has_removed_its_pid_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    master = relief.Master("shop", "php.service", "true", tmp_path / "fpm.conf", tmp_path / "php.pid")
    master.pid_file.touch()
    os.utime(master.pid_file, (0, 0))
    results = []

    def poll_during_reload(has_reloaded, *_):
        for step in (master.pid_file.stat, master.pid_file.unlink, master.pid_file.touch):
            step()
            results.append(has_reloaded())
        return results[-1]

    monkeypatch.setattr(relief, "wait_for_requests", lambda *_: None)
    monkeypatch.setattr(relief, "run", lambda *_, **__: None)
    monkeypatch.setattr(relief, "wait_until", poll_during_reload)
    relief._reload_when_idle(master)
    assert results == [False, False, True]
