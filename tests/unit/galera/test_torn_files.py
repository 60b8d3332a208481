"""What happens to Galera's and MariaDB's torn state files around a start."""

import os
import re
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from webha.ground.render import render
from webha.ground.scripts import load_script
from webha_node.galera import machine
from webha_node.galera.grastate import NO_HISTORY_UUID
from webha_node.upkeep import services

from ..stubs import fake_program


def run_hook(data: Path, word: str, **variables: str) -> None:
    """Run the shell command of MariaDB's drop-in that contains ``word``."""
    names = ("configuration", "started_with", "keys", "authorities", "keys_taken", "start_alone")
    unit = render("galera/mariadb.service.conf.j2", **dict.fromkeys(names, "unused"), data=data)
    (command,) = re.findall(rf"^Exec\w+=-(/bin/sh .*{word}.*)$", unit, re.MULTILINE)
    subprocess.run(["sh", "-c", command.replace("$$", "$")], check=True, env=os.environ | variables)


@pytest.mark.parametrize(
    ("text", "is_kept"), [("", False), ("\0" * 9, False), (f"uuid: {NO_HISTORY_UUID}", False), ("uuid: 0a-7", True)]
)
def test_node_without_a_cluster_uuid_takes_no_part_in_galeras_own_recovery(tmp_path, text, is_kept):
    (tmp_path / "grastate.dat").write_text(text)
    (tmp_path / "gvwstate.dat").touch()
    for _ in range(2):
        run_hook(tmp_path, "wsrep_interrupted")
        assert (tmp_path / "gvwstate.dat").exists() == is_kept != (tmp_path / "wsrep_interrupted").exists()


@pytest.mark.parametrize(
    ("result", "status", "synced", "is_kept"),
    [
        ("core-dump", "ABRT", 0, False),
        ("exit-code", "1", 0, False),
        ("exit-code", "1", 1, True),
        ("signal", "KILL", 0, True),
    ],
)
def test_write_set_cache_is_removed_if_mariadb_fails_without_closing_it(tmp_path, result, status, synced, is_kept):
    (tmp_path / "galera.cache").write_text(f"Version: 2\nsynced: {synced}\n\0\0")
    run_hook(tmp_path, "galera.cache", SERVICE_RESULT=result, EXIT_STATUS=status)
    assert (tmp_path / "galera.cache").exists() == is_kept


@pytest.mark.parametrize(
    "content", [None, b"", bytes(4096), bytes(4096) + b"\xfe"], ids=["none", "empty", "zeros", "used"]
)
def test_recover_removes_only_a_blank_transaction_log(tmp_path, content):
    if content is not None:
        (tmp_path / "tc.log").write_bytes(content)
    fake_program(tmp_path / "bin", "systemctl", ":")
    script = load_script("recover/start_database", DATADIR=tmp_path)
    subprocess.run(["sh", "-euc", script], check=True, env={"PATH": f"{tmp_path}/bin:/usr/bin:/bin"})
    assert (tmp_path / "tc.log").exists() == any(content or b"")


@pytest.mark.parametrize(
    "content", [None, b"", bytes(4096), bytes(4096) + b"\xfe"], ids=["none", "empty", "zeros", "used"]
)
def test_start_by_hand_removes_only_a_blank_transaction_log(tmp_path, content):
    if content is not None:
        (tmp_path / "tc.log").write_bytes(content)
    run_hook(tmp_path, "tc.log")
    assert (tmp_path / "tc.log").exists() == any(content or b"")


def test_upgrade_removes_a_blank_transaction_log_before_it_starts_mariadb(tmp_path, monkeypatch):
    (tmp_path / "tc.log").write_bytes(bytes(4096))
    monkeypatch.setattr(machine, "DATA_DIR", tmp_path)
    monkeypatch.setattr(machine, "is_mariadb_running", lambda: False)
    monkeypatch.setattr(services, "run", lambda *_, **__: SimpleNamespace(returncode=0))
    services.start_unit(services.DATABASE_UNIT)
    assert not (tmp_path / "tc.log").exists()
