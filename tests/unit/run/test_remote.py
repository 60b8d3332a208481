"""Whose privileges a look across hosts has."""

import json
import os
import subprocess
from types import SimpleNamespace

import pytest
from pyinfra.api.config import Config

from webha.run import remote
from webha_node.protocol import FetchRelease

from ..stubs import NAMES, execute


@pytest.fixture
def ask(monkeypatch):
    """What every host was asked with, by an operation with these arguments on a host that has those by itself."""

    def run(of_the_operation, own, of_the_deploy=None):
        asked = {}

        def get_fact(name):
            return lambda fact, **arguments: asked.update({name: (fact, arguments)}) or f"{name}'s"

        hosts = {name: SimpleNamespace(get_fact=get_fact(name)) for name in NAMES}
        monkeypatch.setattr(remote, "inventory", SimpleNamespace(get_host=hosts.get))
        here = {"current_op_global_arguments": of_the_operation, "current_deploy_kwargs": of_the_deploy, "data": own}
        monkeypatch.setattr(remote, "host", SimpleNamespace(**here))
        monkeypatch.setattr(remote, "state", SimpleNamespace(config=Config()))
        found = remote.get_fact_from_hosts("Fact", NAMES, brick="/gluster")
        assert found == {name: f"{name}'s" for name in NAMES}
        assert {fact for fact, _ in asked.values()} == {"Fact"}
        (arguments,) = {tuple(sorted(arguments.items())) for _, arguments in asked.values()}
        return dict(arguments)

    return run


def test_sudo_options_of_an_operation_apply_to_its_fact_queries_on_all_nodes(ask):
    assert ask({"_sudo": True, "name": "x"}, {"_sudo": False}) == {"_sudo": True, "brick": "/gluster"}
    assert ask({"_sudo": True, "_sudo_user": "root"}, {}) == {"_sudo": True, "_sudo_user": "root", "brick": "/gluster"}


def test_sudo_option_of_the_enclosing_deploy_applies_to_fact_queries_on_all_nodes(ask):
    assert ask(None, {}, {"_sudo": True}) == {"_sudo": True, "brick": "/gluster"}


def test_timeout_stdin_and_env_of_an_operation_are_not_passed_to_fact_queries_on_other_nodes(ask):
    assert ask({"_timeout": 5, "_stdin": "secret", "_env": {"A": "1"}, "_sudo": False}, {}) == {"brick": "/gluster"}


@pytest.mark.parametrize("own", [True, False])
def test_sudo_setting_of_one_host_is_not_passed_to_fact_queries_on_other_nodes(ask, own):
    """Another one may be reached as root, where this one needs sudo."""
    assert ask({"_sudo": own}, {"_sudo": own}) == {"brick": "/gluster"}


def test_fact_queries_outside_an_operation_do_not_override_each_hosts_sudo_setting(ask):
    assert ask(None, {"_sudo": True}) == {"brick": "/gluster"}


def test_node_program_started_in_the_background_outlives_its_command_and_gets_its_request(tmp_path, monkeypatch):
    """It waits at a pipe that is read only after the command has ended."""
    os.mkfifo(pipe := tmp_path / "pipe")
    (tmp_path / "node.py").write_text(f"import sys\nopen({str(pipe)!r}, 'w').write(sys.stdin.read())\n")
    monkeypatch.setattr(remote, "NODE_ARCHIVE", tmp_path / "node.py")
    asked = {"do": "spread", "release": "it's $(one)"}
    done = execute(remote.build_background_program_call(FetchRelease(asked["release"])))
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
    assert json.loads(subprocess.run(["cat", pipe], capture_output=True, check=True, timeout=60).stdout) == asked
