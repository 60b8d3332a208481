"""Restore points stored on an SFTP server, on a REST server and in shared folders."""

import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from shlex import quote

import pytest

from lab import network
from lab.layout import GATEWAY
from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.lab.nodes import ADDRESSES, DOCROOT, ROOT, converge, everywhere, expect_refusal, on
from tests.lab.restorepoints import parse_restore_point_id, provide_backup_target, status
from tests.rest_server import NEEDS_REST_SERVER, PASSWORD, run_rest_server
from webha.secrets.credentials import write_secret_file

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
HASH_CREDENTIALS = "sha256sum /etc/webha/backup.*"
SECRETS_DIR, NEW_PASSWORD = ROOT / "secrets", "it's a $new one #1"


_backup_target = pytest.fixture(scope="module", autouse=True)(provide_backup_target)


@pytest.fixture
def sftp_options() -> Iterator[tuple[str, ...]]:
    """The options for an SFTP backup target. One of the lab's nodes acts as the server."""
    home = "/srv/keeper"
    on("nodoha3", f"useradd -r -m -d {home} -s /bin/sh keeper; install -d -m 700 -o keeper {home}/.ssh {home}/points")
    key = " ".join(on("nodoha3", "cat /etc/ssh/ssh_host_ed25519_key.pub").split()[:2])
    yield (
        "--data",
        f"backup_target=sftp://keeper@{ADDRESSES['nodoha3']}/{home}/points",
        "--data",
        f"backup_host_key={key}",
    )
    on("nodoha", f"rm -rf {DOCROOT}/.webha-backup")
    on("nodoha3", f"userdel keeper; rm -rf {home}")


@pytest.fixture
def old_password() -> Iterator[str]:
    """The backup password, which is written back afterwards for the module's other repositories."""
    password = (SECRETS_DIR / "backup_password").read_text().strip()
    yield password
    (SECRETS_DIR / "backup_password").write_text(f"{password}\n")


def change_password_on_a_node() -> None:
    """Run the commands that docs/secrets.md shows."""
    commands = "; ".join(re.findall(r"(?m)^NODE\$ (.*)", (ROOT / "docs/secrets.md").read_text()))
    on("nodoha", f"echo {quote(NEW_PASSWORD)} | ({commands}) && rm -rf /root/.cache/restic")


def check_that_a_deploy_adopts_the_new_password(options: tuple[str, ...]) -> None:
    (SECRETS_DIR / "backup_password").write_text(f"{NEW_PASSWORD}\n")
    converge("deploy.py", *options)
    converge("tasks/drill.py", *options)
    assert parse_restore_point_id(converge("tasks/backup.py", *options)) in str(status(options))
    assert status(options)["healthy"]


@pytest.mark.usefixtures("old_password")
def test_sftp_backup_fails_with_wrong_ssh_keys_and_its_second_password_survives_a_change_of_the_first(
    sftp_options: tuple[str, ...],
) -> None:
    data = (*sftp_options, "--data", "backup_second_password=True")
    assert "does not accept the cluster's key" in expect_refusal("tasks/backup.py", *data)
    public_key = (ROOT / "secrets/backup_ssh_key.pub").read_text().strip()
    on(
        "nodoha3",
        (
            f"echo 'restrict,command=\"internal-sftp\" {public_key}' > /srv/keeper/.ssh/authorized_keys; "
            "chown keeper /srv/keeper/.ssh/*"
        ),
    )
    wrong_host_key = [
        *data[:3],
        "backup_host_key=ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ3mYkZ5bXuF8Z1T7nQ0nqk1r5m1mJm0bGmO2m1m1m1m",
    ]
    output = expect_refusal("tasks/backup.py", *wrong_host_key)
    assert "host key differs from backup_host_key" in output, output[-900:]
    parse_restore_point_id(converge("tasks/backup.py", *data))
    assert converge("tasks/backups.py", *data).converged
    converge("tasks/drill.py", *data)
    assert status(data)["healthy"]
    change_password_on_a_node()
    check_that_a_deploy_adopts_the_new_password(data)
    second_password = (ROOT / "secrets/backup_second_password").read_text().strip()
    output = on(
        "nodoha3",
        f"RESTIC_PASSWORD={second_password} restic -r /srv/keeper/points snapshots --tag webha; "
        "rm -rf /root/.cache/restic",
    )
    assert "2 snapshots" in output
    check_that_mistakes_keep_the_target(data, wrong_host_key[-1])


def check_that_mistakes_keep_the_target(options: tuple[str, ...], wrong_host_key: str) -> None:
    everywhere("mkdir -p /srv/each")
    on("nodoha3", "cd /srv/keeper; cp -a points read-only; chmod -R a-w read-only")
    installed = everywhere(HASH_CREDENTIALS)
    server = f"keeper@{ADDRESSES['nodoha3']}"
    for mistake, phrase in (
        (wrong_host_key, "host key differs"),
        (f"backup_target=sftp://{server}//srv/forbidden", "cannot write to"),
        (f"backup_target=sftp://{server}:2222//srv/keeper/points", "cannot be reached"),
        (f"backup_target=sftp://{server}//srv/keeper/read-only", "cannot write to"),
        ("backup_target=/srv/each", "is not the same folder on all nodes"),
    ):
        assert phrase in expect_refusal("tasks/backups.py", *options, "--data", mistake)
        assert everywhere(HASH_CREDENTIALS) == installed


@NEEDS_REST_SERVER
@pytest.mark.parametrize("is_append_only", [False, True])
def test_password_of_a_rest_repository_changes_as_the_manual_says(
    tmp_path: Path, old_password: str, is_append_only: bool
) -> None:
    with run_rest_server(tmp_path, GATEWAY, network.build_hub_command(), is_append_only=is_append_only) as server:
        secrets = {"backup_rest_password": PASSWORD, "backup_rest_certificate": server.certificate.read_text()}
        for name, text in secrets.items():
            write_secret_file(name, text, SECRETS_DIR)
        options = ("--data", f"backup_target={server.target}", "--data", f"backup_append_only={is_append_only}")
        key_command = ["restic", "--no-cache", "-r", str(server.repository), "key"]
        environment = os.environ | {"RESTIC_PASSWORD": old_password}
        try:
            converge("tasks/backup.py", *options)
            if is_append_only:
                subprocess.run([*key_command, "passwd"], input=NEW_PASSWORD.encode(), env=environment, check=True)
            else:
                change_password_on_a_node()
            check_that_a_deploy_adopts_the_new_password(options)
            listing = subprocess.run([*key_command, "list"], env=environment, capture_output=True, check=False)
            assert b"wrong password" in listing.stderr
        finally:
            on("nodoha", f"rm -rf {DOCROOT}/.webha-backup")
            for name in secrets:
                (SECRETS_DIR / name).unlink()


def test_status_names_the_last_restore_point_only_if_the_new_target_has_it() -> None:
    on("nodoha", f"rm -rf {TARGET}.copy {TARGET}.new; mkdir {TARGET}.new")
    converge("tasks/backups.py", *TARGET_OPTIONS)
    point = parse_restore_point_id(converge("tasks/backup.py", *TARGET_OPTIONS))
    on("nodoha", f"cp -a {TARGET} {TARGET}.copy")
    for suffix, has_point in ((".copy", True), (".new", False)):
        options = ("--data", f"backup_target={TARGET}{suffix}")
        converge("tasks/backups.py", *options)
        assert (point in str(status(options))) is has_point
        assert converge("tasks/backups.py", *options).converged
    on("nodoha", f"rm -r {TARGET}.copy {TARGET}.new")
