"""S3 targets, tested with the real restic and a real server."""

import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from pyinfra.api.exceptions import PyinfraError

from tests.s3_server import NEEDS_MINIO, REGION, SECRET, S3Server, run_s3_server
from webha.backup import access, validation
from webha.secrets.credentials import write_secret_file
from webha.settings.schema import Settings
from webha_node.backup import extraction, repository

from .test_validation import LocalRunner

pytestmark = [NEEDS_MINIO, pytest.mark.skipif(not shutil.which("restic"), reason="needs restic")]


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Server]:
    with run_s3_server(tmp_path_factory.mktemp("s3"), "127.0.0.1") as server:
        yield server


@pytest.fixture(autouse=True)
def _work_in_new_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, server: S3Server) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(repository, "ENVIRONMENT_FILE", tmp_path / "backup.env")
    monkeypatch.setattr(repository, "CACHE_DIR", tmp_path / "cache")
    write_secret_file("backup_s3_secret", SECRET)
    write_secret_file("backup_s3_certificate", server.certificate.read_text())


def use_target(target: str, key: str, *, may_write: bool = True, **settings: str) -> None:
    """Validate a target as a deploy does, and install its credentials."""
    write_secret_file("backup_s3_id", key)
    credentials = access.build_credentials(target, "key", None, **access.build_option_variables(Settings(settings)))
    validation.try_target(LocalRunner(), ["a"], target, credentials, may_write=may_write)
    for path, text in credentials.items():
        Path(Path(path).name).write_text(text.replace("/etc/webha", str(Path.cwd())))


def save_snapshot(text: str) -> str:
    Path("site").mkdir(exist_ok=True)
    Path("site/content").write_text(text)
    return str(repository.save_snapshot(Path.cwd() / "site", "ha", ["webha"], 1.5e9, 0)["snapshot_id"])


def read_snapshot(point: str) -> str:
    return (extraction.extract_snapshot(point, Path.cwd() / "site", Path.cwd() / "restored") / "content").read_text()


@pytest.mark.parametrize(
    ("bucket", "key", "settings"),
    [
        ("points", "documented", {}),
        ("locked", "everything", {}),
        ("points", "no-location", {"backup_s3_region": REGION, "backup_s3_lookup": "path"}),
    ],
)
def test_points_are_saved_and_restored(server: S3Server, bucket: str, key: str, settings: dict[str, str]) -> None:
    use_target(f"s3:{server.url}/{bucket}/{key}", key, **settings)
    save_snapshot("first")
    assert read_snapshot(save_snapshot("second")) == "second"
    assert server.run_client("ls", f"s3/{bucket}/{key}/locks/") == ""


def test_read_only_key_restores_despite_a_lock_and_the_next_backup_removes_that_lock(server: S3Server) -> None:
    target = f"s3:{server.url}/points/left"
    use_target(target, "everything")
    point = save_snapshot("kept")
    # A prune that is killed as soon as it has its exclusive lock
    prune = "set -a; . ./backup.env; exec restic --no-cache --limit-download 1 prune"
    with subprocess.Popen(["sh", "-c", prune], stdout=subprocess.DEVNULL) as process:
        while not server.run_client("ls", "s3/points/left/locks/"):
            assert process.poll() is None
        process.kill()
    use_target(target, "read-only", may_write=False)
    repository.check_integrity("100%")
    assert read_snapshot(point) == "kept"
    use_target(target, "everything", may_write=False)
    save_snapshot("next")
    assert server.run_client("ls", "s3/points/left/locks/") == ""


def test_wrong_region_and_missing_certificate_name_what_helps(
    server: S3Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(validation, "_TIMEOUT_SECONDS", 10)
    with pytest.raises(PyinfraError, match="check backup_s3_region"):
        use_target(f"s3:{server.url}/points/wrong", "everything", backup_s3_region="elsewhere")
    Path("secrets/backup_s3_certificate").unlink()
    with pytest.raises(PyinfraError, match="to secrets/backup_s3_certificate"):
        use_target(f"s3:{server.url}/points/wrong", "everything")
