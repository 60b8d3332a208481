"""Restore points stored on an SFTP server and in shared folders."""

from collections.abc import Iterator

import pytest

from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.lab.nodes import ADDRESSES, DOCROOT, ROOT, converge, everywhere, expect_refusal, on
from tests.lab.restorepoints import parse_restore_point_id, provide_backup_target, status

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]
HASH_CREDENTIALS = "sha256sum /etc/webha/backup.*"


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


def test_sftp_backup_fails_with_wrong_ssh_keys_and_its_repository_also_opens_with_a_second_password(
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
    second_password = (ROOT / "secrets/backup_second_password").read_text().strip()
    output = on(
        "nodoha3",
        f"RESTIC_PASSWORD={second_password} restic -r /srv/keeper/points snapshots --tag webha; "
        "rm -rf /root/.cache/restic",
    )
    assert "1 snapshots" in output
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
