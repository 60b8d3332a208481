"""`script/lab up --variant` provides another kind of machine until the lab is taken down."""

import shlex
import subprocess
from collections.abc import Iterator

import pytest

from .test_lab import lab, on

# Log in as pyinfra does, without the environment variable that identifies the lab's own connections.
PLAIN_SSH = (
    'ssh -F none -i "$WEBHA_SSH_KEY" -o UserKnownHostsFile="$WEBHA_SSH_KNOWN_HOSTS" -o BatchMode=yes {}@nodoha2 {}'
)
UMASKS = {"root": "0027", "debian": "0007"}  # pam_umask gives a user's private group the user's permissions
HARDENING_CHECKS = {
    "cat /proc/sys/net/ipv4/ip_nonlocal_bind": "1",
    "findmnt -n -o OPTIONS /tmp | grep -o noexec": "noexec",
    "f=$(mktemp /tmp/XXXXXX) && chmod 755 $f && ! $f 2>/dev/null && echo refused": "refused",
    "systemctl is-system-running": "running",
}


def run_over_plain_ssh(user: str, command: str) -> list[str]:
    return lab("run", "sh", "-c", PLAIN_SSH.format(user, shlex.quote(command)), check=False).stdout.splitlines()


@pytest.fixture(scope="module", autouse=True)
def _hardened() -> Iterator[None]:
    lab("up", "--variant", "hardened", timeout=600)
    yield
    lab("up", "--variant", "plain")


def assert_hardened() -> None:
    assert "hardened" in lab("status").stdout.splitlines()[0]
    for user in ("root", "debian"):
        for command, expected in HARDENING_CHECKS.items():
            banner, answer = run_over_plain_ssh(user, command)
            assert banner.startswith("Authorised")
            assert answer == expected, command
        assert run_over_plain_ssh(user, "umask")[-1] == UMASKS[user]
    assert run_over_plain_ssh("debian", "sudo -n id -u")[-1] == "0"


def test_hardened_test_cluster_has_its_security_restrictions_and_still_runs_ssh_commands():
    assert_hardened()
    assert on("nodoha2", "umask") == "0022"


def test_sftp_is_disabled_on_the_nodes_of_the_hardened_test_cluster():
    command = PLAIN_SSH.replace("ssh -F", "sftp -b /dev/null -F").format("root", "")
    assert lab("run", "sh", "-c", command, check=False).returncode != 0


def test_ssh_user_for_the_hardened_test_cluster_is_debian_unless_overridden():
    variable = "${WEBHA_SSH_USER-nobody}"
    assert lab("run", "sh", "-c", f"echo {variable}").stdout == "debian\n"
    assert lab("run", "env", "WEBHA_SSH_USER=root", "sh", "-c", f"echo {variable}").stdout == "root\n"


def test_hardened_test_cluster_stays_hardened_after_a_reset_and_a_start_without_options():
    lab("reset")
    lab("up")
    assert_hardened()


def test_starting_an_unknown_variant_of_the_test_cluster_fails_and_lists_the_valid_variants():
    result = subprocess.run(
        ["script/lab", "up", "--variant", "haunted"], capture_output=True, text=True, check=False, timeout=60
    )
    assert result.returncode == 2
    assert "hardened" in result.stderr
