"""Restore points on an append-only REST server, which runs at the lab's gateway as docs/append-only.md describes.

``WEBHA_LAB_FOLDER`` works as in test_power_cuts.py.
"""

import json
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from lab import network
from lab.layout import GATEWAY
from tests.faults.cluster_folder import ClusterFolder, Command
from tests.lab.nodes import ADDRESSES, DOCROOT, ROOT, everywhere, on
from tests.lab.test_power_cuts import FOLDER
from tests.rest_server import NEEDS_REST_SERVER, PASSWORD, RestServer, run_rest_server
from webha.secrets.credentials import write_secret_file

pytestmark = [NEEDS_REST_SERVER, *([] if FOLDER else [pytest.mark.needs("deployed"), pytest.mark.any_release])]

CLUSTER_DIR = Path(FOLDER or ROOT)
SITE = ("--site", "main") if FOLDER else ()
REST_SECRETS = ("backup_rest_password", "backup_rest_certificate")
LOAD_CREDENTIALS = "set -a; . /etc/webha/backup.env; RESTIC_REPOSITORY=$WEBHA_REST_URL"


def run_webha(*arguments: str, folder: Path = CLUSTER_DIR) -> str:
    command = Command(folder, "webha", *arguments)
    assert command.finish() == 0, command.output[-3000:]
    assert "r3stword" not in command.output
    return command.output


def run_with_server(server: RestServer, *arguments: str) -> None:
    run_webha(*arguments, *SITE, "-y", "--data", f"backup_target={server.target}", "--data", "backup_append_only=True")


@pytest.fixture(scope="module")
def cluster() -> ClusterFolder:
    return ClusterFolder(CLUSTER_DIR)


@pytest.fixture(scope="module")
def server(cluster: ClusterFolder, tmp_path_factory: pytest.TempPathFactory) -> Iterator[RestServer]:
    with run_rest_server(tmp_path_factory.mktemp("server"), GATEWAY, network.build_hub_command()) as server:
        for name, text in zip(REST_SECRETS, (PASSWORD, server.certificate.read_text()), strict=True):
            write_secret_file(name, text, CLUSTER_DIR / "secrets")
        yield server
        if former_target := cluster.settings.get("backup_target"):  # the move has cleared each site's last backup
            run_webha("backup", "-y", "--data", f"backup_target={former_target}", "--data", "backup_append_only=False")
        else:
            on("nodoha", f"rm -rf {DOCROOT}/.webha-backup")
            for step in ("backups", "watch"):  # the other tests have their points on the volume
                run_webha("deploy", "-y", "--step", step)
        everywhere("rm -f /etc/webha/backup.crt")
        for name in REST_SECRETS:
            (CLUSTER_DIR / "secrets" / name).unlink()


@pytest.fixture(scope="module")
def upload(cluster: ClusterFolder) -> Iterator[str]:
    folder = cluster.sites[0].uploads
    path = f"{folder}/append-only.txt"
    on("nodoha", f"echo saved > {path}; chown --reference={folder}/ {path}")
    yield path
    on("nodoha", f"rm -f {path}")


@pytest.fixture(scope="module")
def point(server: RestServer, upload: str) -> str:  # noqa: ARG001 (the point must contain the upload)
    run_with_server(server, "backup")
    return str(read_backup_state()["last"]["point"])


@contextmanager
def pause_binlog_backups() -> Iterator[None]:
    """Keep the nodes from locking the repository."""
    everywhere(
        "systemctl stop webha-logs.timer; while systemctl is-active webha-logs | grep -q ^activ; do sleep 1; done"
    )
    try:
        yield
    finally:
        everywhere("systemctl start webha-logs.timer || :")


def read_cluster_name() -> str:
    return str(json.loads(on("nodoha", "cat /etc/webha/node.json"))["backup"]["cluster"])


def read_backup_state() -> Any:
    return json.loads(on("nodoha", f"cat {DOCROOT}/.webha-backup/state.json"))


def test_backup_is_listed_and_its_password_stays_private(point: str) -> None:
    assert point in run_webha("points")
    assert read_backup_state()["last"]["prune_error"] == ""
    assert on("nodoha", "grep -ls r3stword /etc/webha/* /var/lib/webha/*.json || :") == "/etc/webha/backup.env"
    assert on("nodoha", "stat -c %a /etc/webha/backup.env; grep -c APPEND_ONLY /etc/webha/backup.env").split() == [
        "600",
        "1",
    ]


def test_node_cannot_delete_a_point(server: RestServer, point: str) -> None:
    # restic 0.14 retries for most of a minute, and 0.18 exits with 0.
    with pause_binlog_backups():
        output = on("nodoha", f"{LOAD_CREDENTIALS}; restic --no-cache forget {point} 2>&1", check=False)
    assert "403 Forbidden" in output
    assert list(server.repository.glob(f"snapshots/{point}*"))


def test_documented_prune_removes_only_the_expired_point_and_the_drill_passes(server: RestServer, point: str) -> None:
    options = f"--json --host {read_cluster_name()} --tag webha --time '2020-01-01 00:00:00'"
    output = on("nodoha", f"{LOAD_CREDENTIALS}; restic --no-cache backup {options} /etc/hostname")
    expired = json.loads(output.splitlines()[-1])["snapshot_id"]
    server.backdate_arrival(expired, time.time() - 400 * 86400)
    with pause_binlog_backups():
        server.prune((CLUSTER_DIR / "secrets/backup_password").read_text().strip())
    assert not list(server.repository.glob(f"snapshots/{expired}*"))
    assert list(server.repository.glob(f"snapshots/{point}*"))
    run_with_server(server, "drill")


def test_restore_brings_back_a_deleted_upload(server: RestServer, point: str, upload: str) -> None:
    on("nodoha", f"rm {upload}")
    run_with_server(
        server, "restore", "--part", "all", "--point", point, "--no-before", "--confirm", read_cluster_name()
    )
    assert on("nodoha", f"cat {upload}") == "saved"


@pytest.mark.usefixtures("point")
def test_pull_rebuilds_the_folder_from_a_node_and_from_the_repository(server: RestServer, tmp_path: Path) -> None:
    run_webha("pull", "from-node", "--from", ADDRESSES["nodoha"], "-y", folder=tmp_path)
    (tmp_path / "from-server/secrets").mkdir(mode=0o700, parents=True)
    for name in ("backup_password", *REST_SECRETS):
        shutil.copy(tmp_path / "from-node/secrets" / name, tmp_path / "from-server/secrets")
    new_nodes = [f"--node={name}={address}" for name, address in ADDRESSES.items()]
    run_webha("pull", "from-server", "--backup-target", server.target, *new_nodes, "-y", folder=tmp_path)
    for folder in ("from-node", "from-server"):
        assert server.target in (tmp_path / folder / "group_data/all.py").read_text()
