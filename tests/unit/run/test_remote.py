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


def test_what_was_given_to_the_operation_is_meant_for_all(ask):
    assert ask({"_sudo": True, "name": "x"}, {"_sudo": False}) == {"_sudo": True, "brick": "/gluster"}
    assert ask({"_sudo": True, "_sudo_user": "root"}, {}) == {"_sudo": True, "_sudo_user": "root", "brick": "/gluster"}


def test_what_a_deploy_around_it_was_given_is_too(ask):
    assert ask(None, {}, {"_sudo": True}) == {"_sudo": True, "brick": "/gluster"}


def test_what_is_no_privilege_is_the_operations_own(ask):
    assert ask({"_timeout": 5, "_stdin": "secret", "_env": {"A": "1"}, "_sudo": False}, {}) == {"brick": "/gluster"}


@pytest.mark.parametrize("own", [True, False])
def test_what_a_host_has_by_itself_is_its_own(ask, own):
    """Another one may be reached as root, where this one needs sudo."""
    assert ask({"_sudo": own}, {"_sudo": own}) == {"brick": "/gluster"}


def test_outside_of_an_operation_every_host_has_its_own(ask):
    assert ask(None, {"_sudo": True}) == {"brick": "/gluster"}


def test_a_program_that_is_only_begun_goes_on_after_its_command(tmp_path, monkeypatch):
    """It waits at a pipe that is read only after the command has ended."""
    os.mkfifo(pipe := tmp_path / "pipe")
    (tmp_path / "node.py").write_text(f"import sys\nopen({str(pipe)!r}, 'w').write(sys.stdin.read())\n")
    monkeypatch.setattr(remote, "NODE_ARCHIVE", tmp_path / "node.py")
    asked = {"do": "spread", "release": "it's $(one)"}
    done = execute(remote.build_background_program_call(FetchRelease(asked["release"])))
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
    assert json.loads(subprocess.run(["cat", pipe], capture_output=True, check=True, timeout=60).stdout) == asked
