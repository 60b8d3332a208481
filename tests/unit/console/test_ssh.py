"""The ssh command lines of webha wp, drush, sql and ssh. tests/lab/test_daily_work.py runs them on real nodes."""

import os
import shlex
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from webha.console import ssh, tools
from webha.console.cluster import load_cluster
from webha.formats.errors import ReleaseError
from webha.settings import folder
from webha.site import wp_cli
from webha.site.source.archive import compute_file_checksum
from webha_node.system.hints import HintStyle, use_style

# Runs the remote command here, with an ip that shows the address only for the host "active".
FAKE_SSH = """#!/bin/sh
while [ "$1" != -- ]; do shift; done
case $2 in
  down) echo 'ssh: connect to host down: No route to host' >&2; exit 255;;
  hung) exec sleep 600;;
esac
NODE=$2 exec sh -c "$3"
"""
FAKE_IP = '#!/bin/sh\n[ "$NODE" != active ] || echo "2: eth0 inet 192.0.2.10/24"\n'


@pytest.fixture
def fake_nodes(tmp_path, monkeypatch):
    for name, text in {"ssh": FAKE_SSH, "ip": FAKE_IP}.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")


def find_active_node(*names):
    return ssh.find_active_node([ssh.Login(name, {}) for name in names], "192.0.2.10", {"yes": "true", "no": "false"})


def test_openssh_reads_the_inventorys_user_port_key_and_known_hosts_file():
    data = {"ssh_hostname": "192.0.2.1", "ssh_user": "debian", "ssh_port": 2222, "ssh_key": "/a b/key", "_sudo": True}
    program, *arguments = ssh.Login("web1", data | {"ssh_known_hosts_file": "/hosts"}).build_command("id")
    configuration = subprocess.run([program, "-G", *arguments], capture_output=True, text=True, check=True).stdout
    expected = {"hostname 192.0.2.1", "user debian", "port 2222", "identityfile /a b/key", "userknownhostsfile /hosts"}
    assert expected <= set(configuration.splitlines())
    assert arguments[-1] == "sudo -n sh -c id"


@pytest.mark.usefixtures("fake_nodes")
def test_active_node_is_found_without_waiting_for_a_node_that_hangs_or_is_down():
    node, passed = find_active_node("hung", "down", "active")
    assert (node.name, passed) == ("active", {"yes"})


@pytest.mark.usefixtures("fake_nodes")
def test_error_names_the_unreachable_node_if_no_other_is_active():
    with pytest.raises(ssh.ConsoleError, match=r"(?s)no node that answers is the active one.*down: .*No route to host"):
        find_active_node("passive", "down")
    with pytest.raises(ssh.UnsupportedNodeError, match="cannot log in to any node"):
        find_active_node("down")


@pytest.fixture
def project(tmp_path, monkeypatch):
    folder.create_project_folder(tmp_path, [folder.InventoryEntry(f"web{n}", f"192.0.2.{n}") for n in (1, 2, 3)])
    monkeypatch.chdir(tmp_path)


@pytest.mark.usefixtures("project")
def test_console_commands_read_the_folders_nodes_and_settings_with_data_options():
    cluster = load_cluster("inventory.py", ["vip=192.0.2.10"])
    assert [login.data["ssh_hostname"] for login in cluster.logins] == ["192.0.2.1", "192.0.2.2", "192.0.2.3"]
    assert (cluster.settings.active_address, cluster.settings.server_name) == ("192.0.2.10", "www.example.org")


@pytest.mark.usefixtures("project")
@pytest.mark.parametrize(("assignment", "message"), [("vipp=1", "did you mean vip"), ("app=joomla", "app is 'joomla'")])
def test_console_commands_refuse_an_invalid_setting(assignment, message):
    with pytest.raises(ssh.InvalidSetupError, match=message):
        load_cluster("inventory.py", [assignment])


def test_wp_cli_phar_is_used_only_with_the_configured_checksum(tmp_path):
    (phar := tmp_path / "wp-cli.phar").write_text("<?php")
    assert wp_cli.fetch_phar(str(phar), compute_file_checksum(phar)) == phar
    with pytest.raises(ReleaseError, match="but wp_cli_checksum is"):
        wp_cli.fetch_phar(str(phar), f"sha256:{'0' * 64}")


def test_unreachable_wp_cli_download_explains_how_to_supply_the_file(tmp_path, monkeypatch):
    monkeypatch.setattr(wp_cli, "CACHE_DIR", tmp_path)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with pytest.raises(ReleaseError, match='wp_cli_phar = "FILE"'):
            wp_cli.fetch_phar(f"http://127.0.0.1:{closed.getsockname()[1]}/wp-cli.phar", f"sha256:{'0' * 64}")


@pytest.mark.usefixtures("project")
def test_console_commands_name_the_line_of_a_syntax_error_in_the_settings_file():
    Path("group_data/all.py").write_text('vip = "1')
    with pytest.raises(ssh.InvalidSetupError, match=r"group_data/all\.py, line 1"):
        load_cluster("inventory.py", [])


@pytest.mark.usefixtures("project", "fake_nodes")
def test_hint_printed_on_the_node_names_the_inventory_of_the_console_command(tmp_path, monkeypatch, capfd):
    (tmp_path / "ip").write_text('#!/bin/sh\necho "2: eth0 inet 192.0.2.10/24"\n')
    program = [sys.executable, "-c", "from webha_node.system.hints import TaskHint; print(TaskHint('deploy'))"]
    monkeypatch.setattr(tools, "RUNTIME_DIR", tmp_path)
    monkeypatch.setattr(tools, "build_program_command", lambda _name: shlex.join(program))
    cluster = load_cluster("inventory.py", ["vip=192.0.2.10"])
    with use_style(HintStyle(inventory="staging.py")):
        assert tools.run_tool(cluster, ["sql"]) == 0
    assert capfd.readouterr().out == "webha deploy --inventory staging.py\n"
