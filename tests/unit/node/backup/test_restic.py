"""The repository, tested with the real restic where it is installed."""

import os
import shutil
import subprocess
import time
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from webha_node.backup import extraction, local_repository, locks, program, record, repository, retention, selection
from webha_node.backup.consistency import CONTROL_DIR_NAME
from webha_node.monitor.backup_problems import find_problems
from webha_node.site.mode import QUIET_AS_COPY, Mode
from webha_node.system.disk_space import NoSpaceError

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


@NEEDS_RESTIC
@pytest.mark.usefixtures("initialized_repository")
def test_rehearsal_neither_prunes_nor_replaces_the_live_points_until_it_goes_live(tmp_path, monkeypatch):
    def use_cluster(mode):
        monkeypatch.setattr(repository, "read_local_modes", lambda: {"main": mode})

    def save(day):
        tags = ("webha", *repository.list_owner_tags("main"))
        repository.save_snapshot(tmp_path / "backup.env", "ha", tags, (19_000 + day) * DAY, 0)
        retention.prune_snapshots("ha", {"daily": "1"})

    def list_days():
        points = repository.list_restore_points("ha")
        latest = selection.select_restore_point(selection.list_candidates(points, "main", "ha", "latest"), "latest")
        return [point.timestamp / DAY - 19_000 for point in (*points, latest)]

    live, twin = Mode("live", "", 1.0), Mode("twin", QUIET_AS_COPY)
    for mode, day in ((live, 0), (twin, 10), (twin, 20)):
        use_cluster(mode)
        save(day)
    for mode in (live, Mode("third", QUIET_AS_COPY)):
        use_cluster(mode)
        assert list_days() == [0, 20, 0]
    use_cluster(Mode("twin", "", (19_000 + 25) * DAY))
    save(30)
    assert list_days() == [30, 30]


@NEEDS_RESTIC
@pytest.mark.usefixtures("initialized_repository")
@pytest.mark.parametrize("is_append_only", [False, True])
def test_snapshot_that_lacks_an_unreadable_file_is_no_restore_point(tmp_path, monkeypatch, is_append_only):
    (tmp_path / "point").mkdir()
    (tmp_path / "point/secret").touch(0)
    if os.geteuid() == 0:
        drop = "setpriv --bounding-set -dac_override,-dac_read_search"
        fake_program(tmp_path / "bin", "restic", f'exec {drop} {shutil.which("restic")} "$@"')
        monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")
    with repository.ENVIRONMENT_FILE.open("a") as file:
        file.write(f"{repository.APPEND_ONLY_VARIABLE}=1\n" * is_append_only)
    with pytest.raises(repository.BackupError, match="secret"):
        repository.save_snapshot(tmp_path / "point", "ha", ("webha",), 1.5e9, 0)
    assert repository.list_restore_points("ha") == []


@NEEDS_RESTIC
def test_full_repository_on_the_volume_gives_up_old_points_only_if_that_helps(environment, tmp_path, monkeypatch):
    monkeypatch.setattr(local_repository, "LOCAL_REPOSITORY", environment.name)
    monkeypatch.setattr(local_repository, "compute_room", lambda used, *_: 3_500_000 - used)
    repository.run_restic("init")
    (tmp_path / "point").mkdir()

    def save(day, size):
        (tmp_path / "point/upload").write_bytes(os.urandom(size))
        local_repository.require_room(str(tmp_path), tmp_path / "point", size, "ha", "webha")
        repository.save_snapshot(tmp_path / "point", "ha", ("webha",), (19_000 + day) * DAY, 0)

    for day in range(4):
        save(day, 1_000_000)
    assert [point.timestamp / DAY - 19_000 for point in repository.list_restore_points("ha")] == [1, 2, 3]
    with pytest.raises(NoSpaceError, match="set backup_target"):
        save(4, 3_000_000)
    assert len(repository.list_restore_points("ha")) == 3


def test_last_good_point_is_not_given_up_for_room(monkeypatch):
    doubted = (repository.UNVERIFIED_TAG, repository.DOUBTED_TAG)
    tags = ((), (), doubted, doubted)
    points = [Mock(timestamp=day, tags=tags[day], is_regular=True, is_foreign=False) for day in range(4)]
    monkeypatch.setattr(repository, "list_restore_points", lambda *_: points)
    assert retention.list_spare_points("ha", "webha") == [points[0], points[2]]


def test_repository_on_the_volume_takes_a_quarter_at_most_and_leaves_a_tenth_free():
    gigabytes = [local_repository.compute_room(5 * 10**9, 100 * 10**9, free * 10**9) / 1e9 for free in (80, 12, 8)]
    assert gigabytes == [20, 2, -2]
