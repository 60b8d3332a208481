"""How long the status waits for a node that accepts the connection but never completes the login."""

import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from ..lock.control import Run, ended
from ..stubs import ROOT

RECORD_TIME = 'from pathlib import Path\nfrom time import monotonic\nPath("{}").write_text(str(monotonic()))\n'


def format_inventory(login: dict[str, object]) -> str:
    nodes = [(f"silent{number}", login | {"address": f"10.0.0.{number}"}) for number in (1, 2, 3)]
    return f"nodes = {nodes}\ncontrol = ['@local']\n"


@pytest.fixture
def agent(tmp_path: Path) -> Iterator[Path]:
    """An ssh-agent with five keys."""
    if shutil.which("ssh-agent") is None:
        pytest.skip("no ssh-agent")
    path = tmp_path / "agent"
    process = subprocess.Popen(["ssh-agent", "-D", "-a", str(path)], stdout=subprocess.DEVNULL)
    while not path.exists():
        assert process.poll() is None
    for number in range(5):
        key = tmp_path / f"key{number}"
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(key)], check=True)
        subprocess.run(["ssh-add", "-q", str(key)], check=True, env={**os.environ, "SSH_AUTH_SOCK": str(path)})
    yield path
    process.terminate()
    process.wait()


def test_status_login_timeout_for_a_silent_sshd_does_not_grow_with_the_number_of_ssh_agent_keys(agent, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as silent_server:  # accepts connections, but never answers
        login = {"ssh_hostname": "127.0.0.1", "ssh_port": silent_server.getsockname()[1], "ssh_look_for_keys": False}
        (tmp_path / "inventory.py").write_text(format_inventory(login))
        agent_setup = f"import os\nos.environ['SSH_AUTH_SOCK'] = {str(agent)!r}\n"
        (tmp_path / "config.py").write_text(
            agent_setup + RECORD_TIME.format("begun") + (ROOT / "config.py").read_text()
        )
        (tmp_path / "status.py").write_text(RECORD_TIME.format("asked"))
        run = ended(Run(tmp_path, tmp_path, "inventory.py", "status.py"))
    assert "[silent1]" in run.err
    seconds = [float((tmp_path / name).read_text()) for name in ("begun", "asked")]
    assert seconds[1] - seconds[0] < 4 + 3  # the machine may be busy


def test_status_prints_no_traceback_after_abandoning_a_timed_out_ssh_login(tmp_path):
    """The status run lasts longer than paramiko's timeout for sshd's banner."""
    with socket.create_server(("127.0.0.1", 0)) as silent_server:
        login = {"ssh_hostname": "127.0.0.1", "ssh_port": silent_server.getsockname()[1], "ssh_look_for_keys": False}
        banner_timeout = {"ssh_paramiko_connect_kwargs": {"banner_timeout": 6}}
        (tmp_path / "inventory.py").write_text(format_inventory(login | banner_timeout))
        shutil.copy(ROOT / "config.py", tmp_path)
        (tmp_path / "status.py").write_text("import gevent\ngevent.sleep(3)\n")
        run = ended(Run(tmp_path, tmp_path, "inventory.py", "status.py"))
    assert "no login within" in run.err
    assert "Traceback" not in run.err
