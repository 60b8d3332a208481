"""Running restic and explaining its errors, and choosing the one node that creates a restore point."""

import json
import os
import sys
import time
from contextlib import ExitStack, nullcontext
from subprocess import PIPE, Popen
from unittest.mock import Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pyinfra.api.exceptions import PyinfraError

from webha.backup import service_run
from webha.backup.health import find_backup_problems
from webha.backup.state import BackupState, LastBackup
from webha.run.remote import NodeRefusedError
from webha_node.backup import coordinator, drill, locks, record, repository, restore, undo
from webha_node.backup.coordinator import Values
from webha_node.backup.repository import BackupError, LocalBackupError, explain_restic_error
from webha_node.protocol import Restore
from webha_node.system.disk_space import NoSpaceError

from ...stubs import fake_program


@pytest.fixture
def programs(tmp_path, monkeypatch):
    folder = tmp_path / "bin"
    folder.mkdir()
    monkeypatch.setenv("PATH", f"{folder}:{os.environ['PATH']}")
    environment = tmp_path / "backup.env"
    environment.write_text("# ours\nRESTIC_REPOSITORY='/srv/b b'\nRESTIC_PASSWORD='se'\"'\"'cret'\n")
    monkeypatch.setattr(repository, "ENVIRONMENT_FILE", environment)
    monkeypatch.setattr(repository, "CACHE_DIR", tmp_path / "cache")
    return folder


@pytest.mark.parametrize(
    ("stderr", "explanation"),
    [
        ("Fatal: wrong password or no key found", "wrong password for this repository"),
        (
            '{"message_type":"exit_error","code":12,"message":"Fatal: wrong password or no key found"}',
            "wrong password for this repository",
        ),
        (
            "Fatal: unable to open config file: stat /b/config: no such file or directory\nIs there a repository",
            "has no repository",
        ),
        (
            (
                '{"message_type":"exit_error","code":10,"message":"Fatal: repository does not exist: '
                'unable to open config file"}'
            ),
            "has no repository",
        ),
        (
            "Fatal: unable to open config file: dial tcp 10.0.0.9:9000: connect: connection refused",
            "/b cannot be reached",
        ),
        ("subprocess ssh: x@h: Permission denied (publickey).", "does not accept the cluster's key"),
        ("subprocess ssh: Host key verification failed.", "host key differs from backup_host_key"),
        ("Stat: The specified key does not exist. unable to open config file", "has no repository"),
        ("client.BucketExists: Access Denied.", "access denied"),
        ("write /b/data/x: no space left on device", "/b is full"),
        ("open /b/locks/x: read-only file system", "/b is mounted read-only"),
        ("ciphertext verification failed", "/b is damaged"),
        ("Fatal: repository contains errors", "/b is damaged"),
        ("mkdir /b/x: permission denied", "cannot write to /b"),
        ("something else", "/b: something else"),
        ("", "without a message"),
    ],
)
def test_restic_errors_are_translated_into_plain_explanations(stderr, explanation):
    assert explanation in explain_restic_error(stderr, "/b")


def test_restic_gets_the_password_in_its_environment_and_not_on_its_command_line(programs, tmp_path):
    fake_program(
        programs,
        "restic",
        f'echo "$*" > {tmp_path}/words; echo "$RESTIC_REPOSITORY $RESTIC_PASSWORD" > {tmp_path}/told',
    )
    repository.run_restic("snapshots", upload_limit=5)
    assert (tmp_path / "told").read_text() == "/srv/b b se'cret\n"
    assert "cret" not in (tmp_path / "words").read_text()
    assert "--limit-upload 5" in (tmp_path / "words").read_text()


def test_restic_repository_check_distinguishes_present_absent_and_unknown(programs):
    fake_program(programs, "restic", "exit 0")
    assert repository.is_initialized()
    fake_program(
        programs, "restic", "echo 'unable to open config file: stat /b/config: no such file or directory' >&2; exit 1"
    )
    assert not repository.is_initialized()
    fake_program(programs, "restic", "echo 'unable to open config file: EOF Is there a repository there?' >&2; exit 1")
    with pytest.raises(BackupError, match="EOF"):  # inconclusive
        repository.is_initialized()
    fake_program(programs, "restic", "echo 'wrong password' >&2; exit 1")
    with pytest.raises(BackupError, match="secrets/backup_password"):
        repository.is_initialized()


def test_missing_backup_configuration_tells_the_user_to_deploy(monkeypatch, tmp_path):
    monkeypatch.setattr(repository, "ENVIRONMENT_FILE", tmp_path / "none")
    with pytest.raises(BackupError, match="deploy again"):
        repository.read_environment()


class PassiveNodeValues(Values):
    """A passive node whose volume is a local directory."""

    def is_active_node(self):
        return False


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    root = tmp_path / "root"
    root.mkdir()
    monkeypatch.setattr(coordinator, "_LOCK_POLL_SECONDS", 0.0)
    monkeypatch.setattr(coordinator, "MOUNT_TIMEOUT_SECONDS", 0.0)
    monkeypatch.setattr(type(root), "is_mount", lambda self: self == root)
    return PassiveNodeValues("a", "ha", str(root), "10.0.0.250", str(tmp_path / "brick"), "v", "d", "u", 0, 0, {})


def test_finished_backup_is_not_repeated_until_a_new_one_is_requested(cluster):
    created = []

    def create_point():
        created.append(1)
        record.update_backup_state(cluster.control_dir, last={"when": time.time()})

    for _ in range(2):
        coordinator.run_on_one_node(cluster, ("last",), create_point)
    assert created == [1]
    (cluster.control_dir / record.REQUEST_FILE_NAME).write_text(str(time.time()))
    coordinator.run_on_one_node(cluster, ("last",), create_point)
    assert created == [1, 1]


@pytest.mark.parametrize(
    ("last", "is_created"),
    [
        ({"when": 10}, False),
        ({"when": 10, "tags": ["before-restore"]}, True),  # a safety copy does not replace the nightly one
        ({"when": 2 * 3600}, True),  # created manually, some hours ago
        ({"when": -86400}, True),  # created by a node whose clock was ahead
    ],
)
def test_scheduled_backup_is_skipped_only_if_an_ordinary_backup_was_made_recently(
    cluster, monkeypatch, last, is_created
):
    monkeypatch.setattr(coordinator, "get_uptime_seconds", lambda: 5 * 86400.0)
    locks.prepare_control_dir(cluster.staging_area.root)
    record.update_backup_state(cluster.control_dir, last=last | {"when": time.time() - last["when"]})
    created = []
    coordinator.run_on_one_node(cluster, ("last",), lambda: created.append(1))
    assert bool(created) == is_created


def test_freshly_booted_node_does_not_repeat_a_backup_made_while_it_was_off(cluster, monkeypatch):
    monkeypatch.setattr(coordinator, "get_uptime_seconds", lambda: 60.0)
    locks.prepare_control_dir(cluster.staging_area.root)
    record.update_backup_state(cluster.control_dir, last={"when": time.time() - 4 * 3600})
    created = []
    coordinator.run_on_one_node(cluster, ("last",), lambda: created.append(1))
    assert created == []


def test_backup_coordinator_reads_the_system_uptime():
    assert 0 < coordinator.get_uptime_seconds() < time.clock_gettime(time.CLOCK_BOOTTIME) + 1


def test_backup_that_just_failed_is_not_retried_by_the_next_node(cluster):
    locks.prepare_control_dir(cluster.staging_area.root)
    record.update_backup_state(cluster.control_dir, failed={"at": time.time()})
    coordinator.run_on_one_node(cluster, ("last", "failed"), lambda: pytest.fail("tried"))


@pytest.mark.parametrize(("node", "tries"), [("b", True), ("a", False)])
def test_backup_that_failed_for_a_node_local_reason_is_retried_only_by_another_node(cluster, node, tries):
    locks.prepare_control_dir(cluster.staging_area.root)
    record.update_backup_state(
        cluster.control_dir, failed={"at": time.time(), "node": node, "why": "no room", "own": True}
    )
    created = []
    coordinator.run_on_one_node(cluster, ("last", "failed"), lambda: created.append(1))
    assert bool(created) == tries


def test_backup_state_records_whether_a_failure_was_local_to_the_node(cluster, monkeypatch):
    monkeypatch.setattr(coordinator.repository, "is_initialized", lambda: True)
    monkeypatch.setattr(cluster.staging_area, "reserve", nullcontext)
    locks.prepare_control_dir(cluster.staging_area.root)
    for error, is_local in (
        (LocalBackupError("MariaDB does not answer"), True),
        (NoSpaceError("the disk is full"), True),
        (BackupError("the target is full"), False),
    ):

        def fail(_is_active_node, error=error):
            raise error

        monkeypatch.setattr(cluster.staging_area, "take_snapshot", fail)
        with pytest.raises(BackupError, match=str(error)):
            coordinator.create_restore_point(cluster, ())
        assert record.read_backup_state(cluster.control_dir)["failed"]["own"] is is_local


def test_backup_is_refused_if_the_volume_is_not_mounted(cluster, monkeypatch):
    monkeypatch.setattr(type(cluster.staging_area.root), "is_mount", lambda _: False)
    with pytest.raises(BackupError, match="is not mounted here"):
        coordinator.run_on_one_node(cluster, ("last",), lambda: None)


def test_failed_prune_is_reported_until_a_retry_succeeds_or_the_target_is_declared_append_only(cluster, monkeypatch):
    environment, prune = {}, Mock()
    monkeypatch.setattr(locks, "MOUNT_CACHE_SECONDS", 0)
    monkeypatch.setattr(repository, "read_environment", lambda: environment)
    monkeypatch.setattr(coordinator.retention, "prune_snapshots", prune)
    monkeypatch.setattr(cluster.staging_area, "reserve", nullcontext)
    last = LastBackup("1a", "a", 1.0, 1.0, "", 1.0, 1, 1, 1, 1)
    monkeypatch.setattr(coordinator, "_stage_and_upload", lambda *_: last.to_json())

    def is_reported_after_backup(error, *tags):
        prune.side_effect = error
        coordinator.create_restore_point(cluster, tags)
        saved = LastBackup(**record.read_backup_state(cluster.control_dir)["last"])
        state = BackupState(saved, None, None, "remote", None, writable=True, installed=True)
        return "prune-failed" in {problem.code for problem in find_backup_problems({"a": state}, "s3:", 1.0, 48)}

    refused, busy = BackupError("refused"), locks.RepositoryBusyError("a drill is running")
    assert not is_reported_after_backup(busy)
    assert is_reported_after_backup(refused)
    assert is_reported_after_backup(busy)
    assert is_reported_after_backup(None, repository.BEFORE_COPY_TAG)
    assert not is_reported_after_backup(None)
    assert prune.call_args.kwargs == {"is_retry": True}
    assert is_reported_after_backup(refused)
    environment[repository.APPEND_ONLY_VARIABLE] = "1"
    assert not is_reported_after_backup(AssertionError("the node must not prune"))


def test_drill_delays_only_the_removal_of_old_restore_points(cluster, monkeypatch):
    root, removals = cluster.staging_area.root, []
    monkeypatch.setattr(coordinator.retention, "prune_snapshots", lambda *_, **__: removals.append(1))
    monkeypatch.setattr(repository, "read_environment", dict)
    locks.prepare_control_dir(root)
    script = "import fcntl, sys; fcntl.lockf(file := open(sys.argv[1], 'a'), fcntl.LOCK_EX); print(); sys.stdin.read()"
    with Popen((sys.executable, "-uc", script, locks.DRILL.locate(root)), stdin=PIPE, stdout=PIPE) as drill:
        drill.stdout.readline()
        with locks.hold_lock(locks.BACKUP, root, 0), locks.hold_lock(locks.BINLOGS, root, 0):
            assert coordinator._remove_expired_points(cluster) == ""
        assert removals == []
    coordinator._remove_expired_points(cluster)
    assert removals == [1]


@pytest.mark.parametrize(
    ("snapshot_id", "name"),
    [
        ("7d20e1b9ffff", "7d20e1b9"),
        ("79648496ab01", "79648496a"),
        ("1234e5670000c1", "1234e5670000c"),
        ("9" * 64, "9" * 64),
    ],
)
def test_short_restore_point_id_is_extended_until_it_does_not_look_like_a_number(snapshot_id, name):
    assert repository.shorten_snapshot_id(snapshot_id) == name


@given(st.text("0123456789e", min_size=8, max_size=60), st.sampled_from("abcdf"))
def test_short_restore_point_id_never_parses_as_json_on_the_pyinfra_command_line(digits, letter):
    snapshot_id = f"{digits}{letter}{digits}"
    name = repository.shorten_snapshot_id(snapshot_id)
    assert snapshot_id.startswith(name)
    assert len(name) >= 8
    with pytest.raises(json.JSONDecodeError):
        json.loads(name)


@pytest.mark.parametrize("error", [NoSpaceError("1 MB free"), BackupError("no answer")], ids=str)
def test_backup_restore_and_drill_are_refused_only_for_lack_of_space(cluster, monkeypatch, error):
    is_refusal = isinstance(error, NoSpaceError)
    monkeypatch.setattr(repository, "run_restic", Mock(side_effect=error))
    monkeypatch.setattr(undo, "is_importing", lambda _: False)
    monkeypatch.setattr(undo, "block_pages_during_restore", nullcontext)
    monkeypatch.setattr(undo.gate, "wait_until_empty", lambda *_: True)
    monkeypatch.setattr(cluster.staging_area, "reserve", nullcontext)
    locks.prepare_control_dir(cluster.staging_area.root)
    for job in (
        lambda: coordinator.create_restore_point(cluster, ()),
        lambda: restore._save_if_requested(ExitStack(), cluster, Restore(save_first=True)),
        lambda: drill.run_restore_drill(cluster),
    ):
        with pytest.raises(BackupError, match=str(error)) as on_node:
            job()
        assert isinstance(on_node.value, repository.BackupRefusedError) == is_refusal

    answer = ["failed", json.dumps(record.read_backup_state(cluster.control_dir))]
    monkeypatch.setattr(service_run, "_poll_nodes", lambda *_: {"a": answer})
    monkeypatch.setattr(service_run, "_POLL_SECONDS", 0)
    monkeypatch.setattr(service_run, "host", Mock())
    with pytest.raises(PyinfraError, match=str(error)) as in_run:
        service_run.start_backup_and_wait(["a"], cluster.site, Mock(run=lambda *_: "1\n{}"))
    assert isinstance(in_run.value, NodeRefusedError) == is_refusal
