"""Refusals on bare nodes: a clear message, exit code 1, and no changes."""

import subprocess
from pathlib import Path

import pytest

from tests.lab.nodes import ROOT, everywhere, expect_refusal, lab

pytestmark = [pytest.mark.needs("bare"), pytest.mark.core, pytest.mark.any_release]

LOGIN = (ROOT / "inventory.py").read_text().split("nodes = [")[0]


@pytest.fixture
def unchanged_nodes() -> object:
    """Assert that the test changed nothing on any node."""
    command = "dpkg-query -W | sha256sum; find /etc /usr/local -type f -exec sha256sum {} + | sort | sha256sum; ls /"
    before = everywhere(command)
    yield
    assert everywhere(command) == before


@pytest.mark.usefixtures("unchanged_nodes")
class TestDeployRefuses:
    def test_deploy_changes_nothing_if_a_node_is_unreachable(self) -> None:
        lab("isolate", "nodoha3")
        try:
            assert "nodoha3" in expect_refusal("deploy.py")
        finally:
            lab("rejoin", "nodoha3")

    def test_deploy_reports_a_rejected_ssh_key_and_changes_nothing(self, tmp_path: Path) -> None:
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(tmp_path / "key")], check=True)
        run = subprocess.run(
            ["script/lab", "run", "env", f"WEBHA_SSH_KEY={tmp_path}/key", "pyinfra", "inventory.py", "deploy.py", "-y"],
            cwd=ROOT, capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL,
        )  # fmt: skip
        assert run.returncode == 1
        assert "Authentication" in run.stderr

    def test_deploy_refuses_a_virtual_ip_that_is_already_in_use(self) -> None:
        assert "vip 10.0.0.1 is already used by" in expect_refusal("deploy.py", "--data", "vip=10.0.0.1")
