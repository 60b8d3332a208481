"""``webha init``: its options, its questions and its refusals."""

import os
import pty
import runpy
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner, Result

from webha.cli.commands import cli

from ..prepared import prepare

NODES = ["--node", "web1=192.0.2.11", "--node", "web2=192.0.2.12", "--node", "web3=192.0.2.13"]


def run_init(directory: Path, *arguments: str) -> Result:
    return CliRunner().invoke(cli, ["init", str(directory), *arguments])


def answer_init(directory: Path, *answers: str, options: Sequence[str] = ()) -> subprocess.CompletedProcess[str]:
    """Run ``webha init`` on a terminal, and type one answer per line."""
    keyboard, terminal = pty.openpty()
    try:
        os.write(keyboard, "".join(f"{answer}\n" for answer in answers).encode())
        command = [sys.executable, "-P", "-m", "webha", "init", str(directory), *options]
        return subprocess.run(command, stdin=terminal, capture_output=True, text=True, timeout=120, check=False)
    finally:
        os.close(keyboard)
        os.close(terminal)


def read_nodes(directory: Path) -> dict[str, dict[str, Any]]:
    return dict(runpy.run_path(str(directory / "inventory.py"))["nodes"])


def read_settings(directory: Path) -> dict[str, Any]:
    return runpy.run_path(str(directory / "group_data/all.py"))


def test_webha_init_options_end_up_in_the_generated_galera_and_apache_configuration(tmp_path: Path) -> None:
    result = run_init(tmp_path, *NODES, "--vip", "192.0.2.10", "--server-name", "shop.example.org")
    assert result.exit_code == 0, result.output
    assert "placeholders" not in result.output
    rendered = "".join(text for *_, text in prepare("deploy.py", root=tmp_path).rendered)
    assert "gcomm://192.0.2.11,192.0.2.12,192.0.2.13" in rendered
    assert "ServerName shop.example.org" in rendered
    assert read_settings(tmp_path)["vip"] == "192.0.2.10"


def test_webha_init_accepts_an_ssh_address_that_differs_from_the_nodes_cluster_address(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("WEBHA_SSH_USER", raising=False)
    run_init(tmp_path, *NODES[:4], "--node", "web3=192.0.2.13,203.0.113.5", "--ssh-user", "debian")
    node = read_nodes(tmp_path)["web3"]
    assert (node["address"], node["ssh_hostname"], node["ssh_user"]) == ("192.0.2.13", "203.0.113.5", "debian")


def test_webha_init_writes_a_nodes_ssh_port_to_the_inventory_as_ssh_port(tmp_path: Path) -> None:
    run_init(tmp_path, *NODES[:4], "--node", "web3=192.0.2.13,gate.example.org:2222")
    node = read_nodes(tmp_path)["web3"]
    assert (node["ssh_hostname"], node["ssh_port"]) == ("gate.example.org", 2222)


def test_webha_init_accepts_a_url_as_server_name_and_strips_surrounding_spaces(tmp_path: Path) -> None:
    run_init(tmp_path, "--server-name", "https://shop.example.org/ ", "--vip", "192.0.2.10 ")
    assert (read_settings(tmp_path)["server_name"], read_settings(tmp_path)["vip"]) == (
        "shop.example.org",
        "192.0.2.10",
    )


def test_webha_init_without_options_lists_the_placeholders_to_replace(tmp_path: Path) -> None:
    assert "placeholders: the nodes in inventory.py, vip in group_data/all.py" in run_init(tmp_path).output


def test_webha_init_with_vip_none_sets_no_virtual_ip_and_points_to_the_web_sources_setting(tmp_path: Path) -> None:
    assert "web_sources" in run_init(tmp_path, *NODES, "--vip", "none").output
    assert read_settings(tmp_path)["vip"] is None


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--node", "web1"], "is not NAME=ADDRESS"),
        (["--node", "web1=192.0.2.300"], "is not an IPv4 address"),
        (NODES[:4], "needs 3 nodes or more"),
        ([*NODES, "--node", "web1=192.0.2.14"], "same name"),
        ([*NODES[:4], "--node", 'we"b=192.0.2.13'], 'we"b'),
        ([*NODES, "--vip", "192.0.2.11"], "192.0.2.11"),
        ([*NODES, "--vip", "198.51.100.1"], "--vip-netmask"),
        (["--vip-netmask", "many"], "vip_netmask"),
        ([*NODES, "--node", "WEB1=192.0.2.14"], "same name"),
        (["--server-name", "https://example.org/shop"], "server_name"),
        (["--app", "joomla"], "wordpress"),
        (["--ssh-user", 'a"b'], "not a user name"),
    ],
)
def test_webha_init_explains_invalid_options_and_creates_no_folder(
    tmp_path: Path, arguments: list[str], message: str
) -> None:
    result = run_init(tmp_path / "new", *arguments)
    assert result.exit_code == 2
    assert message in result.output
    assert not (tmp_path / "new").exists()


def test_interactive_webha_init_repeats_a_question_after_an_invalid_answer(tmp_path: Path) -> None:
    nodes = ["web1=192.0.2.11", "web2", "web2=192.0.2.11", "WEB1=192.0.2.12", "web2=192.0.2.12", "web3=192.0.2.13"]
    result = answer_init(tmp_path, *nodes, "", "nowhere", "192.0.2.11", "198.51.100.1", "192.0.2.10", "www.example.com")
    assert result.returncode == 0, result.stdout + result.stderr
    assert list(read_nodes(tmp_path)) == ["web1", "web2", "web3"]
    settings = read_settings(tmp_path)
    assert (settings["vip"], settings["server_name"]) == ("192.0.2.10", "www.example.com")


def test_interactive_webha_init_leaves_placeholders_for_empty_answers(tmp_path: Path) -> None:
    assert "Replace the placeholders: the nodes" in answer_init(tmp_path, "", "", "").stdout


def test_interactive_webha_init_refuses_duplicate_node_addresses_in_options_before_asking_anything(
    tmp_path: Path,
) -> None:
    options = [*NODES[:4], "--node", "web3=192.0.2.11"]
    result = answer_init(tmp_path / "new", "192.0.2.10", "", "", options=options)
    assert result.returncode == 2
    assert "Virtual IP" not in result.stdout
    assert (result.stdout + result.stderr).count("have the same address") == 1


def test_interactive_webha_init_asks_again_after_an_invalid_node_name(tmp_path: Path) -> None:
    result = answer_init(tmp_path, "web/1=192.0.2.11", *NODES[1::2], "", "192.0.2.10", "", "", "")
    assert "cannot be a node's name" in result.stdout + result.stderr
    assert list(read_nodes(tmp_path)) == ["web1", "web2", "web3"]
