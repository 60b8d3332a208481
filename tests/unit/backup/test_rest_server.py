"""A REST target, tested with the real restic and the real server in append-only mode."""

import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner
from pyinfra.api.exceptions import PyinfraError

from tests.rest_server import NEEDS_REST_SERVER, PASSWORD, RestServer, run_rest_server
from webha.backup import access, validation
from webha.backup.listing import LIST_SCRIPT
from webha.cli.pull import pull
from webha.secrets.credentials import write_secret_file
from webha.settings.schema import Settings
from webha_node.backup import repository, retention
from webha_node.backup.repository import BackupError

from .test_validation import LocalRunner

DAY, TARGET = 86400, "rest:https://user@127.0.0.1:8000/path"


@pytest.fixture(autouse=True)
def _work_in_new_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(repository, "ENVIRONMENT_FILE", tmp_path / "backup.env")
    monkeypatch.setattr(repository, "CACHE_DIR", tmp_path / "cache")


@pytest.fixture
def server(tmp_path: Path) -> Iterator[RestServer]:
    with run_rest_server(tmp_path, "127.0.0.1") as server:
        write_secret_file("backup_rest_password", PASSWORD)
        write_secret_file("backup_rest_certificate", server.certificate.read_text())
        try_target(server.target)
        install_credentials(server.target)
        yield server


def try_target(target: str) -> None:
    runner = LocalRunner()
    validation.try_target(runner, ["a", "b"], target, access.build_credentials(target, "key", None), may_write=True)
    assert "r3stword" not in str(runner.command_lines)


def install_credentials(target: str) -> None:
    for path, text in access.build_credentials(target, "key", None).items():
        Path(Path(path).name).write_text(text.replace("/etc/webha", str(Path.cwd())))


def save_snapshot(timestamp: float, *tags: str) -> str:
    Path("content").write_text(str(timestamp))
    return str(repository.save_snapshot(Path("content"), "ha", tags, timestamp, 0)["snapshot_id"])[:8]


def test_rest_target_may_end_with_a_slash() -> None:
    assert Settings({"backup_target": f"{TARGET}/"}).backup_target == TARGET


@pytest.mark.parametrize("password", ["r3stword", "a/r3stword@b"])
def test_password_in_the_url_is_refused_without_showing_it(password: str) -> None:
    result = CliRunner().invoke(pull, ["--backup-target", TARGET.replace("@", f":{password}@")])
    assert "secrets/backup_rest_password" in result.output
    assert "r3stword" not in result.output


def test_missing_password_and_invalid_certificate_are_refused() -> None:
    with pytest.raises(ValueError, match="write it into secrets/backup_rest_password"):
        access.build_credentials(TARGET, "key", None)
    write_secret_file("backup_rest_password", PASSWORD)
    write_secret_file("backup_rest_certificate", "tls.crt")
    with pytest.raises(ValueError, match="must hold a certificate"):
        access.build_credentials(TARGET, "key", None)


@NEEDS_REST_SERVER
def test_points_are_saved_listed_checked_and_restored(server: RestServer, tmp_path: Path) -> None:
    point = save_snapshot(1.5e9, "webha")
    repository.check_integrity("100%")
    repository.run_with_progress("extracting", "restore", point, "--target", "restored")
    assert Path("restored/content").read_text() == str(1.5e9)
    script = LIST_SCRIPT.replace("/etc/webha", str(tmp_path)).replace("/var/lib/webha", str(tmp_path))
    target, snapshots = subprocess.check_output(["sh", "-c", script], text=True).splitlines()
    assert target == server.target
    assert point in snapshots


@NEEDS_REST_SERVER
@pytest.mark.parametrize(
    ("name", "value"), [("backup_rest_password", "wrong r3stword"), ("backup_rest_certificate", "")]
)
def test_error_names_the_secret_to_correct_and_shows_no_password(
    server: RestServer, name: str, value: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    seconds = 15  # restic 0.18 reports a TLS error at once, but retries until it is stopped
    monkeypatch.setattr(validation, "_TIMEOUT_SECONDS", seconds)
    write_secret_file(name, value)
    install_credentials(server.target)
    with pytest.raises(PyinfraError, match=f"secrets/{name}") as in_deploy:
        try_target(server.target)
    with pytest.raises(BackupError, match=f"secrets/{name}") as on_node:
        repository.run_restic("cat", "config", timeout=seconds)
    assert "r3stword" not in f"{in_deploy.value} {on_node.value}"


@NEEDS_REST_SERVER
@pytest.mark.usefixtures("server")
@pytest.mark.parametrize("tag", ["webha", "webha-log"])
def test_refused_deletion_is_an_error_and_removes_nothing(tag: str) -> None:
    for days in (0, 100):
        save_snapshot(1.5e9 + days * DAY, tag)
    with pytest.raises(BackupError, match=r"forbids this request|did not delete") as error:
        retention.prune_snapshots("ha", {"daily": "1"}, 7)
    assert "r3stword" not in str(error.value)
    assert len(repository.list_restore_points("ha", tag)) == 2


@NEEDS_REST_SERVER
def test_documented_prune_keeps_each_sites_points_despite_snapshots_with_false_dates(server: RestServer) -> None:
    newest, kept = 1.7e9, set()  # 14 November
    for days, tags, is_kept in (
        (400, "webha", False),
        (62, "webha before-restore", True),
        (61, "webha", True),  # the first good one of September
        (60, "webha", False),
        (2, "webha", True),
        (1, "webha", True),
        (500, "webha@shop", True),  # that site's last
        (9, "webha-log", False),
        (1, "webha-log", True),
        (900, "foreign", True),
    ):
        snapshot = save_snapshot(newest - days * DAY, *tags.split())
        server.backdate_arrival(snapshot, newest - days * DAY)
        if is_kept:
            kept.add(snapshot)
    for false_date in (newest - 63 * DAY, newest - 59 * DAY, time.time() + 900 * DAY):
        kept.add(snapshot := save_snapshot(false_date, "webha", "webha-log"))
        server.backdate_arrival(snapshot, newest)
    server.prune("key")
    assert {path.name[:8] for path in server.repository.glob("snapshots/*")} == kept
    repository.check_integrity("100%")
