"""Restore points in the buckets of a real S3 server, which runs at the lab's gateway."""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab import network
from lab.layout import GATEWAY
from tests.lab import nodes
from tests.lab.nodes import ADDRESSES, DOCROOT, ROOT, everywhere, on
from tests.lab.restorepoints import status
from tests.lab.states import Machines
from tests.lab.test_append_only import run_webha
from tests.s3_server import NEEDS_MINIO, REGION, SECRET, S3Server, run_s3_server
from webha.secrets.credentials import write_secret_file

pytestmark = [NEEDS_MINIO, pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
pytestmark += [pytest.mark.long, pytest.mark.very_long]
HOST, UPLOAD = "s3.example.org", f"{DOCROOT}/sites/default/files/s3.txt"
LOAD_CREDENTIALS = "set -a; . /etc/webha/backup.env"


@pytest.fixture(scope="module")
def server(machines: Machines, tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Server]:
    with run_s3_server(tmp_path_factory.mktemp("s3"), GATEWAY, *network.build_hub_command(), host=HOST) as server:
        write_secret_file("backup_s3_secret", SECRET, ROOT / "secrets")
        write_secret_file("backup_s3_certificate", server.certificate.read_text(), ROOT / "secrets")
        yield server
    machines.state = None


@pytest.mark.parametrize(
    ("bucket", "key", "settings"),
    [
        ("points", "no-deletion", ("backup_append_only=True",)),
        ("locked", "everything", ("backup_append_only=False",)),
        ("points", "no-location", (f"backup_s3_region={REGION}", "backup_s3_lookup=dns", "backup_append_only=False")),
        ("points", "documented", ("backup_s3_lookup=auto", "backup_append_only=True")),
    ],
)
def test_three_backups_a_drill_and_a_restore(
    server: S3Server, bucket: str, key: str, settings: tuple[str, ...]
) -> None:
    everywhere(f"echo {GATEWAY} {HOST} points.{HOST} >> /etc/hosts")
    write_secret_file("backup_s3_id", key, ROOT / "secrets")
    url = server.url.replace(GATEWAY, HOST) if "backup_s3_lookup=dns" in settings else server.url
    options = tuple(f"--data={setting}" for setting in (f"backup_target=s3:{url}/{bucket}/{key}", *settings))
    for number in range(3):
        on("nodoha", f"echo {key} {number} > {UPLOAD}; chown --reference={Path(UPLOAD).parent}/ {UPLOAD}")
        run_webha("backup", "-y", *options)
    run_webha("drill", "-y", *options)
    assert status(options)["healthy"]
    on("nodoha", f"rm {UPLOAD}")
    run_webha("restore", "-y", "--part", "all", "--no-before", "--confirm", "hacloud", *options)
    assert on("nodoha", f"cat {UPLOAD}") == f"{key} 2"
    if bucket == "locked":
        check_table_restore_and_unreachable_target(server, options)


def check_table_restore_and_unreachable_target(server: S3Server, options: tuple[str, ...]) -> None:
    output = run_webha("restore", "-y", "--table", "users", "--confirm", "hacloud", *options)
    assert "restored the table users from the point" in output
    output = nodes.expect_refusal("tasks/backup.py", "--data", f"backup_target=s3:https://{GATEWAY}:9/points")
    assert ":9/points cannot be reached: " in output, output[-2000:]
    assert server.url in on("nodoha", "grep REPOSITORY /etc/webha/backup.env")


def test_read_only_key_rebuilds_a_cluster_that_has_left_a_lock(server: S3Server, tmp_path: Path) -> None:
    """This continues with the last of the targets above."""
    locks = "restic --no-cache --no-lock list locks"
    check = "restic --no-cache --limit-download 1 check --read-data >/dev/null 2>&1"  # it takes an exclusive lock
    lock = on("nodoha", f'{LOAD_CREDENTIALS}; {check} & until [ -n "$({locks})" ]; do :; done; kill -9 $!; {locks}')
    assert json.loads(on("nodoha", f"{LOAD_CREDENTIALS}; restic --no-cache --no-lock cat lock {lock}"))["exclusive"]
    nodes.lab("reset")
    folder = tmp_path / "rebuilt"
    folder.mkdir()
    write_secret_file("backup_s3_id", "read-only", folder / "secrets")
    for name in ("backup_password", "backup_s3_secret", "backup_s3_certificate"):
        shutil.copy(ROOT / "secrets" / name, folder / "secrets")
    new_nodes = [f"--node={name}={address}" for name, address in ADDRESSES.items()]
    target = ("--backup-target", f"s3:{server.url}/points/documented", "--backup-s3-region", REGION)
    run_webha("pull", "rebuilt", *target, *new_nodes, "-y", folder=tmp_path)
    run_webha("restore", "-y", "--live", folder=folder)
    assert on("nodoha", f"cat {UPLOAD}") == "documented 2"
    assert "<title>" in nodes.lab("run", "curl", "-s", f"http://{nodes.VIP}/")
