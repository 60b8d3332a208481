"""The cells of the table of outcomes (tests/unit/cli/table.py) that depend on a real node program or a real sshd."""

import json
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from lab import access, topology
from tests.lab import nodes
from tests.lab.nodes import run_on_hub
from webha.ground.manifest import NODE_ARCHIVE

pytestmark = pytest.mark.needs("deployed")


def run_webha(command: str, *arguments: str, **environment: str) -> tuple[int, str]:
    """Return the exit code and the last line of a ``webha`` command."""
    command_line = (sys.executable, "-P", "-m", "webha", command, *topology.list_data_arguments(), *arguments)
    result = run_on_hub(command_line, nodes.ROOT, access.build_environment() | environment, timeout=120)
    print(result.stdout)
    assert "Traceback" not in result.stdout
    return result.returncode, result.stdout.strip().splitlines()[-1].strip()


def test_webha_drush_exits_with_code_3_if_the_site_has_no_drush() -> None:
    request = shlex.quote(json.dumps({"do": "drush", "words": ["status"]}))
    output = nodes.on("nodoha", f"echo {request} | python3 {NODE_ARCHIVE} site 2>&1; echo $?").splitlines()
    assert (output[0].startswith("refused: the site has no drush"), output[-1]) == (True, "3"), output
    exit_code, last_line = run_webha("drush", "status")
    assert (exit_code, last_line.endswith("then run webha update")) == (3, True), last_line
    assert "then run tasks/site.py" in nodes.expect_refusal("tasks/drush.py", "--data", "run=status")


def test_webha_backup_exits_with_code_1_when_the_ssh_key_is_rejected(tmp_path: Path) -> None:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "key"], check=True)
    exit_code, last_line = run_webha("backup", "-y", WEBHA_SSH_KEY=str(tmp_path / "key"))
    assert (exit_code, last_line.startswith("Failed: cannot log in to nodoha, nodoha2, nodoha3.")) == (1, True), (
        last_line
    )
