"""The repository with the restic of this machine, where it has one."""

import os
import shutil
import subprocess

import pytest

from webha_node.backup import repository, restore

from ...stubs import fake_program

PRESENT = pytest.mark.skipif(shutil.which("restic") is None, reason="needs restic")
NAMES = ("scan [1].pdf", "a[b.pdf", "st*r", "q?", "back\\slash", "plain", "**")
OTHERS = ("scan 1.pdf", "star", "qx")  # what those would match
DAY = 86400.0


@pytest.fixture
def environment(tmp_path, monkeypatch):
    path = tmp_path / "backup.env"
    path.write_text(f"RESTIC_REPOSITORY={tmp_path}/repository\nRESTIC_PASSWORD=secret\n")
    monkeypatch.setattr(repository, "ENVIRONMENT_FILE", path)
    monkeypatch.setattr(repository, "CACHE_DIR", tmp_path / "cache")
    return tmp_path / "repository"


@pytest.fixture
def made(environment):
    repository.run_restic("init")
    return environment


@PRESENT
@pytest.mark.usefixtures("made")
def test_a_path_is_itself_whatever_is_in_its_name(tmp_path):
    folder, back = tmp_path / "point", tmp_path / "back"
    folder.mkdir()
    for name in (*NAMES, *OTHERS):
        (folder / name).touch()
    repository.save_snapshot(folder, "ha", ("webha",), 1.5e9, 0)
    place = repository.extract_snapshot("latest", folder, back, 1.0, [str(folder / name) for name in NAMES])
    assert place == back / str(folder).lstrip("/")
    assert {one.name for one in place.iterdir()} == set(NAMES)


@PRESENT
def test_the_room_of_old_binary_logs_is_freed_where_no_point_goes(made, tmp_path):
    folder = tmp_path / "logs"
    folder.mkdir()
    now = 1.7e9
    for days in (30, 0):
        (folder / "log").write_bytes(os.urandom(1_000_000))
        repository.save_snapshot(folder, "ha", (repository.BINLOG_TAG, "node=a"), now - days * DAY, 0)
    repository.save_snapshot(folder, "ha", (repository.RESTORE_POINT_TAG,), now, 0)
    before = int(subprocess.check_output(["du", "-sk", made]).split()[0])
    repository.prune_snapshots("ha", {}, 7)
    after = int(subprocess.check_output(["du", "-sk", made]).split()[0])
    assert len(repository.list_restore_points("ha", repository.BINLOG_TAG)) == 1
    assert before - after > 700


@pytest.mark.usefixtures("environment")
def test_a_point_has_a_name_that_no_command_line_takes_for_a_number(tmp_path, monkeypatch):
    """restic 0.14 says eight digits of the id."""
    programs = tmp_path / "bin"
    programs.mkdir()
    monkeypatch.setenv("PATH", f"{programs}:{os.environ['PATH']}")
    whole = "1234e567" + "ab" * 28
    fake_program(
        programs, "restic", f"""echo '[{{"id": "{whole}", "time": "2026-12-01T10:00:00Z", "hostname": "ha"}}]'"""
    )
    name = repository.find_restore_point_id({"snapshot_id": "1234e567"}, "ha")
    assert name == "1234e567a"
    assert restore.select_restore_point(repository.list_restore_points("ha"), name).id == name
    fake_program(programs, "restic", "exit 1")
    assert repository.find_restore_point_id({"snapshot_id": whole}, "ha") == "1234e567a"
    assert repository.find_restore_point_id({"snapshot_id": "1234e567"}, "ha") == "1234e567"


@pytest.mark.usefixtures("environment")
def test_progress_is_not_gathered(tmp_path, monkeypatch):
    programs = tmp_path / "bin"
    programs.mkdir()
    monkeypatch.setenv("PATH", f"{programs}:{os.environ['PATH']}")
    fake_program(programs, "restic", 'echo "$RESTIC_PROGRESS_FPS"')
    assert 0 < float(repository.run_restic("backup")) < 0.1


@PRESENT
@pytest.mark.usefixtures("made")
def test_the_last_restore_point_before_an_unverified_recovery_outlives_pruning(tmp_path):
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
        (240, ()),
    ):
        repository.save_snapshot(folder, "ha", (repository.RESTORE_POINT_TAG, *tags), day + hours * 3600, 0)
    repository.prune_snapshots("ha", {"daily": "1"})
    points = repository.list_restore_points("ha")
    assert [(point.timestamp - day) / 3600 for point in points] == [3, 12, 240]
    assert restore.select_restore_point(points[:2], "latest") == points[0]
