"""Queries of all nodes while pyinfra loads a task: each has a timeout, and a broken node does not stop the others."""

import json
import time
from functools import cache
from types import SimpleNamespace

import gevent
import pytest
from paramiko import SSHException
from pyinfra.api.exceptions import ConnectError, FactProcessError, PyinfraError

from lab.patience import scale_timeout
from webha.ground import probe
from webha.ground.fact import Probe
from webha.ground.problem import (
    build_problem,
)
from webha.run import remote, survey
from webha.run.current import Run
from webha.status import screen
from webha.status.state import LayerStatus, Report
from webha.status.text import format_report

from ..stubs import NAMES, echo_marker

CONTROL = "@local"
FRAMES = [f"{probe.BEGIN_MARKER} word", "hello", f"{probe.END_MARKER} word 0"]


class WordFact(Probe[str]):
    """A fact whose value is one word."""

    def command(self, prefix):
        return f"echo {prefix}"

    def answer(self, answers):
        return answers["word"].text


@pytest.fixture
def prepare_query(monkeypatch):
    """Return a function that sets up the hosts. ``answers``: each host's shell output; ``active``: connected hosts."""
    commands = []
    hosts = {}

    def shell(name, behaviour):
        def run(command, **arguments):
            commands.append((name, str(command), arguments))
            return True, SimpleNamespace(stdout_lines=[*echo_marker(command), *behaviour()])

        return run

    def prepare(answers, active=(*NAMES, CONTROL), limit=(*NAMES, CONTROL)):
        hosts.update(
            {
                name: SimpleNamespace(
                    name=name, print_prefix="", run_shell_command=shell(name, answers.get(name, lambda: FRAMES))
                )
                for name in (*NAMES, CONTROL)
            }
        )
        inventory = SimpleNamespace(
            get_active_hosts=lambda: [hosts[name] for name in active],
        )
        monkeypatch.setattr(survey, "inventory", inventory)
        monkeypatch.setattr(survey, "get_run", cache(Run))
        for function in ("get_cluster_hosts", "get_run_hosts"):
            monkeypatch.setattr(survey, function, lambda: [hosts[name] for name in NAMES])
        monkeypatch.setattr(survey, "state", SimpleNamespace(is_host_in_limit=lambda node: node.name in limit))
        monkeypatch.setattr(remote, "pop_global_arguments", lambda *_: ({"_sudo": True, "name": "x"}, []))

        def from_host(name, seconds=5):
            monkeypatch.setattr(survey, "host", hosts[name])
            return survey.collect_from_nodes(WordFact(), seconds, prefix="it")

        return from_host

    prepare.commands = commands
    return prepare


def raise_on_call(error):
    def behaviour():
        raise error

    return behaviour


def test_parallel_query_of_all_nodes_yields_the_combined_answers_once_when_the_last_host_finishes(prepare_query):
    from_host = prepare_query({})
    assert [from_host(name) for name in (NAMES[0], CONTROL, NAMES[2])] == [None] * 3
    assert from_host(NAMES[1]) == dict.fromkeys(NAMES, "hello")


def test_query_of_all_nodes_waits_for_the_control_machine_but_runs_no_command_on_it(prepare_query):
    from_host = prepare_query({})
    assert [from_host(name) for name in NAMES] == [None] * 3
    assert from_host(CONTROL) == dict.fromkeys(NAMES, "hello")
    assert [name for name, _, _ in prepare_query.commands] == list(NAMES)


def test_query_of_all_nodes_runs_the_requested_command_with_each_nodes_own_sudo_setting(prepare_query):
    prepare_query({})(NAMES[0])
    ((_, command, arguments),) = prepare_query.commands
    assert command == "echo @@webha-output; echo it"
    assert arguments == {"print_output": False, "print_input": False, "_sudo": True}


@pytest.mark.parametrize("reachable", [{"active": NAMES[:2]}, {"limit": NAMES[:2]}])
def test_query_of_all_nodes_does_not_wait_for_a_disconnected_or_excluded_node(prepare_query, reachable):
    from_host = prepare_query({}, **{"active": NAMES} | reachable)
    assert from_host(NAMES[0]) is None
    assert from_host(NAMES[1]) == {NAMES[0]: "hello", NAMES[1]: "hello", NAMES[2]: None}


def test_query_of_all_nodes_reports_every_node_as_unknown_if_none_is_connected(prepare_query):
    assert prepare_query({}, active=(CONTROL,))(CONTROL) == dict.fromkeys(NAMES)


def test_query_of_all_nodes_reports_a_hanging_node_as_unknown_after_the_timeout(prepare_query):
    from_host = prepare_query({NAMES[0]: lambda: gevent.sleep(scale_timeout(20))}, active=NAMES[:2])
    start = time.monotonic()
    assert from_host(NAMES[0], 0.3) is None
    assert time.monotonic() - start < scale_timeout(3)
    assert from_host(NAMES[1]) == {NAMES[0]: None, NAMES[1]: "hello", NAMES[2]: None}


@pytest.mark.parametrize(("session_timeout", "answer"), [(30, "hello"), (0.01, None)])
def test_query_of_all_nodes_gives_a_slow_ssh_login_extra_time_before_reporting_the_node_as_unknown(
    prepare_query, monkeypatch, session_timeout, answer
):
    def answer_late(*_, **__):
        gevent.sleep(1)
        return FRAMES

    transport = SimpleNamespace(global_request=answer_late, is_active=lambda: True)
    monkeypatch.setattr(survey, "get_ssh_transport", lambda _: transport)
    monkeypatch.setattr(survey, "_SESSION_TIMEOUT_SECONDS", session_timeout)
    assert prepare_query({NAMES[0]: answer_late}, active=NAMES[:1])(NAMES[0], 0.6)[NAMES[0]] == answer


@pytest.mark.parametrize(
    "behaviour",
    [
        raise_on_call(OSError("Socket is closed")),
        raise_on_call(TimeoutError()),
        raise_on_call(ConnectionResetError()),
        raise_on_call(EOFError()),
        raise_on_call(PyinfraError("x")),
        raise_on_call(ConnectError("x")),
        raise_on_call(FactProcessError("x")),
        list,
        lambda: ["Welcome to Debian"],
        pytest.param(
            raise_on_call(SSHException("SSH session not active")),
        ),
    ],
)
def test_broken_connection_or_garbled_output_of_one_node_does_not_stop_the_query_of_the_others(
    prepare_query, behaviour
):
    from_host = prepare_query({NAMES[0]: behaviour}, active=NAMES[:2])
    assert from_host(NAMES[0]) is None
    assert from_host(NAMES[1]) == {NAMES[0]: None, NAMES[1]: "hello", NAMES[2]: None}


def build_shown_report(layers):
    return Report(layers, shown={name: layer.findings for name, layer in layers.items()})


HEALTHY = build_shown_report({"hosts": LayerStatus("fine"), "vip": LayerStatus("here")})
BROKEN = build_shown_report(
    {"hosts": LayerStatus("fine"), "vip": LayerStatus("", (build_problem("site-down", "nobody holds it", ""),))}
)


def test_healthy_status_report_is_printed_and_saved_as_json_and_exits_with_0(capsys, tmp_path):
    with pytest.raises(SystemExit, match=r"^0$"):
        screen.print_report_and_exit(HEALTHY, str(tmp_path / "report.json"))
    assert capsys.readouterr().out == format_report(HEALTHY, 0) + "\n"
    assert json.loads((tmp_path / "report.json").read_text()) == HEALTHY.to_json()


def test_unhealthy_status_report_is_printed_and_saved_as_json_before_the_run_fails(capsys, tmp_path):
    with pytest.raises(PyinfraError, match=r"^the cluster is not healthy: vip\. What to do: docs/problem-codes\.md$"):
        screen.print_report_and_exit(BROKEN, str(tmp_path / "report.json"))
    assert "- nobody holds it" in capsys.readouterr().out
    assert json.loads((tmp_path / "report.json").read_text())["healthy"] is False


def test_status_writes_no_file_unless_a_report_path_is_given(capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(SystemExit):
        screen.print_report_and_exit(HEALTHY, None)
    assert capsys.readouterr().out
    assert list(tmp_path.iterdir()) == []


def test_query_of_all_nodes_waits_past_the_timeout_for_a_slow_node_whose_sshd_still_answers(prepare_query, monkeypatch):
    """Even a command that does nothing takes this node longer than the limit, as it does through sudo on a busy VM."""
    transport = SimpleNamespace(global_request=lambda *_, **__: None, is_active=lambda: True)
    monkeypatch.setattr(survey, "get_ssh_transport", lambda _: transport)
    from_host = prepare_query({NAMES[0]: lambda: gevent.sleep(1.5) or FRAMES}, active=NAMES[:2])
    from_host(NAMES[0], 0.6)
    assert from_host(NAMES[1])[NAMES[0]] == "hello"
