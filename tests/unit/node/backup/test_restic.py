"""The repository, tested with the real restic where it is installed."""

import os
import shutil
import subprocess
import time
from types import SimpleNamespace

import pytest

from webha_node.backup import extraction, locks, program, record, repository, retention, selection
from webha_node.backup.consistency import CONTROL_DIR_NAME
from webha_node.monitor.backup_problems import find_problems

from ...stubs import fake_program

NEEDS_RESTIC = pytest.mark.skipif(shutil.which("restic") is None, reason="needs restic")
NAMES = ("scan [1].pdf", "a[b.pdf", "st*r", "q?", "back\\slash", "plain", "**")
GLOB_MATCHES = ("scan 1.pdf", "star", "qx")  # what NAMES would match as patterns
DAY = 86400.0


@pytest.fixture
def environment(tmp_path, monkeypatch):
    path = tmp_path / "backup.env"
    path.write_text(f"RESTIC_REPOSITORY={tmp_path}/repository\nRESTIC_PASSWORD=secret\n")
    monkeypatch.setattr(repository, "ENVIRONMENT_FILE", path)
    monkeypatch.setattr(repository, "CACHE_DIR", tmp_path / "cache")
    return tmp_path / "repository"


@pytest.fixture
def initialized_repository(environment):
    repository.run_restic("init")
    return environment


@NEEDS_RESTIC
@pytest.mark.usefixtures("initialized_repository")
def test_restic_restore_treats_glob_characters_in_file_names_literally(tmp_path):
    folder, target = tmp_path / "point", tmp_path / "back"
    folder.mkdir()
    for name in (*NAMES, *GLOB_MATCHES):
        (folder / name).touch()
    repository.save_snapshot(folder, "ha", ("webha",), 1.5e9, 0)
    extracted = extraction.extract_snapshot("latest", folder, target, 1.0, [str(folder / name) for name in NAMES])
    assert extracted == target / str(folder).lstrip("/")
    assert {path.name for path in extracted.iterdir()} == set(NAMES)


@NEEDS_RESTIC
def test_pruning_frees_the_space_of_old_binlogs_even_if_no_restore_point_expires(initialized_repository, tmp_path):
    folder = tmp_path / "logs"
    folder.mkdir()
    now = 1.7e9
    for days in (30, 0):
        (folder / "log").write_bytes(os.urandom(1_000_000))
        repository.save_snapshot(folder, "ha", (repository.BINLOG_TAG, "node=a"), now - days * DAY, 0)
    repository.save_snapshot(folder, "ha", (repository.RESTORE_POINT_TAG,), now, 0)
    before = int(subprocess.check_output(["du", "-sk", initialized_repository]).split()[0])
    retention.prune_snapshots("ha", {}, 7)
    after = int(subprocess.check_output(["du", "-sk", initialized_repository]).split()[0])
    assert len(repository.list_restore_points("ha", repository.BINLOG_TAG)) == 1
    assert before - after > 700


@pytest.mark.usefixtures("environment")
def test_new_backups_short_id_is_extended_from_restics_full_id_if_it_looks_like_a_number(tmp_path, monkeypatch):
    """restic 0.14 prints only eight digits of the ID."""
    programs = tmp_path / "bin"
    programs.mkdir()
    monkeypatch.setenv("PATH", f"{programs}:{os.environ['PATH']}")
    snapshot_id = "1234e567" + "ab" * 28
    fake_program(
        programs, "restic", f"""echo '[{{"id": "{snapshot_id}", "time": "2026-12-01T10:00:00Z", "hostname": "ha"}}]'"""
    )
    name = repository.find_restore_point_id({"snapshot_id": "1234e567"}, "ha")
    assert name == "1234e567a"
    assert selection.select_restore_point(repository.list_restore_points("ha"), name).id == name
    fake_program(programs, "restic", "exit 1")
    assert repository.find_restore_point_id({"snapshot_id": snapshot_id}, "ha") == "1234e567a"
    assert repository.find_restore_point_id({"snapshot_id": "1234e567"}, "ha") == "1234e567"


@pytest.mark.usefixtures("environment")
def test_restic_progress_output_is_throttled(tmp_path, monkeypatch):
    programs = tmp_path / "bin"
    programs.mkdir()
    monkeypatch.setenv("PATH", f"{programs}:{os.environ['PATH']}")
    fake_program(programs, "restic", 'echo "$RESTIC_PROGRESS_FPS"')
    assert 0 < float(repository.run_restic("backup")) < 0.1


@NEEDS_RESTIC
@pytest.mark.usefixtures("initialized_repository")
def test_pruning_keeps_the_last_backup_made_before_an_unverified_recovery(tmp_path):
    folder = tmp_path / "point"
    folder.mkdir()
    (folder / "file").touch()
    day = 19_000 * DAY
    for hours, tags in (
        (1, ()),
        (3, ()),
        (5, (repository.BEFORE_RESTORE_TAG,)),
        (12, (repository.UNVERIFIED_TAG,)),
        (20, ()),
        (960, ()),
    ):
        repository.save_snapshot(folder, "ha", (repository.RESTORE_POINT_TAG, *tags), day + hours * 3600, 0)
    retention.prune_snapshots("ha", {"daily": "1"})
    points = repository.list_restore_points("ha")
    assert [(point.timestamp - day) / 3600 for point in points] == [3, 12, 960]
    assert selection.select_restore_point(points[:2], "latest") == points[0]


@NEEDS_RESTIC
@pytest.mark.usefixtures("environment")
def test_move_to_an_empty_target_is_a_problem_until_it_has_a_restore_point(tmp_path, monkeypatch):
    monkeypatch.setattr(program, "list_further_sites", list)
    monkeypatch.setattr("pathlib.Path.is_mount", lambda _: True)
    locks.update_backup_state(tmp_path, begun="/former", last={"point": "0a1b2c3d"})
    site, control_dir = SimpleNamespace(root=tmp_path), tmp_path / CONTROL_DIR_NAME
    program.initialize_repository(SimpleNamespace(root=tmp_path, site=site, control_dir=control_dir))
    state = record.read_backup_state(control_dir) | {"schedule_age": 100 * DAY}
    assert [problem.code for problem in find_problems(state, 2 * DAY, time.time())] == ["backup-none"]
