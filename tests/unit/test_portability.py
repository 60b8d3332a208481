"""The control side works without what only Linux has. tests/lab/test_team.py runs whole commands in this way."""

import subprocess
import sys

from tests.portable import build_portable_environment
from webha.cloud.facts import OpenStackProject

SCRIPT = """
import pyinfra_cli
import importlib, pkgutil, socket, gevent, paramiko, webha, webha_node
from webha.run import connection

assert not hasattr(socket, "TCP_KEEPIDLE")
names = [module.name for module in pkgutil.walk_packages(webha.__path__, "webha.")]
for name in (*names, *webha_node.PROGRAMS.values()):
    importlib.import_module(name)
server = socket.create_server(("127.0.0.1", 0))
connection._ping_until_silent = lambda _: print("pings")
connection.detect_dead_node(paramiko.Transport(socket.create_connection(server.getsockname())))
gevent.sleep(0)
"""


def run_portably(tmp_path, *command):
    environment = build_portable_environment(tmp_path / "bin") | {"HOME": str(tmp_path)}
    result = subprocess.run(command, env=environment, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    return result.stdout


def test_all_modules_load_and_a_dead_node_is_detected_by_pings_without_linuxs_constants(tmp_path):
    assert run_portably(tmp_path, sys.executable, "-c", SCRIPT) == "pings\n"


def test_openstack_query_runs_without_gnu_tools(tmp_path):
    output = run_portably(tmp_path, "sh", "-c", OpenStackProject().command("envvars"))
    assert "OS_AUTH_URL" in OpenStackProject().process(output.splitlines()).problem
