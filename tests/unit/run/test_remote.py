"""The privileges of fact queries on other nodes, and node programs that run in the background."""

import json
import os
import subprocess
from types import SimpleNamespace

import pytest
from pyinfra.api.config import Config

from webha.run import concurrency, remote
from webha_node.protocol import FetchRelease

from ..stubs import NAMES, execute


@pytest.fixture
def query_arguments(monkeypatch):
    """Return a function that gives the arguments of all nodes' queries, for these operation arguments and host data."""

    def run(operation_arguments, host_data, deploy_arguments=None):
        queries = {}

        def get_fact(name):
            return lambda fact, **arguments: queries.update({name: (fact, arguments)}) or f"{name}'s"

        hosts = {name: SimpleNamespace(get_fact=get_fact(name)) for name in NAMES}
        monkeypatch.setattr(remote, "inventory", SimpleNamespace(get_host=hosts.get))
        host_attributes = {
            "current_op_global_arguments": operation_arguments,
            "current_deploy_kwargs": deploy_arguments,
            "data": host_data,
        }
        monkeypatch.setattr(remote, "host", SimpleNamespace(**host_attributes))
        monkeypatch.setattr(remote, "state", SimpleNamespace(config=Config()))
        facts = remote.get_fact_from_hosts("Fact", NAMES, brick="/gluster")
        assert facts == {name: f"{name}'s" for name in NAMES}
        assert {fact for fact, _ in queries.values()} == {"Fact"}
        (arguments,) = {tuple(sorted(arguments.items())) for _, arguments in queries.values()}
        return dict(arguments)

    return run


def test_sudo_options_of_an_operation_also_apply_when_it_queries_other_nodes(query_arguments):
    assert query_arguments({"_sudo": True, "name": "x"}, {"_sudo": False}) == {"_sudo": True, "brick": "/gluster"}
    assert query_arguments({"_sudo": True, "_sudo_user": "root"}, {}) == {
        "_sudo": True,
        "_sudo_user": "root",
        "brick": "/gluster",
    }


def test_sudo_option_of_a_whole_deploy_also_applies_when_it_queries_other_nodes(query_arguments):
    assert query_arguments(None, {}, {"_sudo": True}) == {"_sudo": True, "brick": "/gluster"}


def test_timeout_stdin_and_env_of_an_operation_do_not_apply_when_it_queries_other_nodes(query_arguments):
    assert query_arguments({"_timeout": 5, "_stdin": "secret", "_env": {"A": "1"}, "_sudo": False}, {}) == {
        "brick": "/gluster"
    }


@pytest.mark.parametrize("host_sudo", [True, False])
def test_sudo_setting_of_one_node_is_not_used_for_queries_of_other_nodes(query_arguments, host_sudo):
    """One node may need sudo while another is reached as root."""
    assert query_arguments({"_sudo": host_sudo}, {"_sudo": host_sudo}) == {"brick": "/gluster"}


def test_node_queries_made_outside_a_pyinfra_operation_keep_each_nodes_own_sudo_setting(query_arguments):
    assert query_arguments(None, {"_sudo": True}) == {"brick": "/gluster"}


def test_background_job_on_a_node_receives_its_input_and_keeps_running_after_its_launcher_exits(tmp_path, monkeypatch):
    """The program blocks on a pipe that is read only after the command has ended."""
    os.mkfifo(pipe := tmp_path / "pipe")
    (tmp_path / "node.py").write_text(f"import sys\nopen({str(pipe)!r}, 'w').write(sys.stdin.read())\n")
    monkeypatch.setattr(remote, "NODE_ARCHIVE", tmp_path / "node.py")
    request = {"do": "spread", "release": "it's $(one)"}
    result = execute(remote.build_background_program_call(FetchRelease(request["release"])))
    assert (result.returncode, result.stdout, result.stderr) == (0, "", "")
    assert json.loads(subprocess.run(["cat", pipe], capture_output=True, check=True, timeout=60).stdout) == request


def test_unexpected_error_on_one_node_fails_the_parallel_call_after_the_other_nodes_have_finished():
    finished = []

    def fail():
        raise ValueError("unreadable answer")

    def finish_late():
        concurrency.sleep(0.01)
        finished.append("web2")
        return ""

    with pytest.raises(ValueError, match="unreadable answer"):
        remote.run_in_parallel({"web1": fail, "web2": finish_late})
    assert finished == ["web2"]
