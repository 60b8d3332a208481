"""A node that is short of CPU is slow, not broken: the status waits longer and retries the unanswered checks."""

import os
import subprocess
from types import SimpleNamespace

import gevent
import pytest
from gevent.pywsgi import WSGIServer

from webha.ground import probe
from webha.run import remote, survey
from webha.status.decisions import build_report
from webha.status.facts import FIRST_RETRY_SECONDS, LAST_RETRY_SECONDS, Status
from webha.status.parsers import parse_brick_status
from webha.status.text import format_report

from ..captured_facts import read_capture
from ..stubs import echo_marker, fake_program
from .healthy_stack import EXPECTED, A, B, build_nodes_with
from .test_status_fact import ARGUMENTS, build_status_output


def build_paced_output(seconds, **changes):
    """Return the status output of a node that took ``seconds`` to start its checks."""
    return build_status_output(
        "trixie", **{"pace": (f"100.00 {100 + seconds:.2f}", 0), "bricks": (BRICK.format(1), 0), **changes}
    )


BRICK = "<r><node><hostname>nodoha2</hostname><path>/gluster</path><status>{}</status></node></r>"
TIMED_OUT = {"cluster": ("", 124), "health": ("", 28), "page": ("000 ", 0)}
FAILED = {"heal": ("Another transaction is in progress", 1)}


@pytest.mark.parametrize("pace", [0.1, 2.5])
def test_status_retries_only_the_checks_that_timed_out(pace):
    retry = Status().plan_retry(build_paced_output(pace, **TIMED_OUT), {})
    assert set(retry["only"]) == set(TIMED_OUT)
    command = Status().command(**ARGUMENTS, **retry)
    assert "crm_mon" in command
    assert "grastate" not in command
    assert retry["seconds"] == FIRST_RETRY_SECONDS


def test_status_retries_a_check_that_returned_an_error_only_if_the_node_is_slow():
    assert Status().plan_retry(build_paced_output(2.5, **FAILED), {}) == {
        "only": ("heal",),
        "seconds": FIRST_RETRY_SECONDS,
    }
    assert Status().plan_retry(build_paced_output(0.1, **FAILED), {}) is None


def test_status_rechecks_a_gluster_brick_that_is_reported_down():
    """glusterd reports a brick as down while it reconnects to it."""
    assert Status().plan_retry(build_paced_output(0.1, bricks=(BRICK.format(0), 0)), {}) == {
        "only": ("bricks",),
        "seconds": FIRST_RETRY_SECONDS,
    }


def test_status_does_not_retry_a_slow_node_that_answered_every_check():
    assert Status().plan_retry(build_paced_output(2.5), {}) is None


def test_status_doubles_the_timeout_for_a_slow_node_as_long_as_each_retry_completes_more_checks():
    first = Status().plan_retry(build_paced_output(2.5, **TIMED_OUT), {})
    second = Status().plan_retry(build_paced_output(2.5, health=("", 28)), first)
    assert second == {"only": ("health",), "seconds": 2 * FIRST_RETRY_SECONDS}
    assert Status().plan_retry(build_paced_output(2.5, health=("", 28)), second) is None


def test_status_retries_a_very_slow_node_with_15_30_and_60_second_timeouts_even_if_all_time_out():
    output, tries = build_paced_output(10.8, **TIMED_OUT), [{}]
    while retry := Status().plan_retry(output, tries[-1]):
        tries.append(retry)
    assert [retry["seconds"] for retry in tries[1:]] == [15, 30, 60]


def test_status_retries_timed_out_checks_only_once_if_the_node_is_not_slow():
    """The database hangs and the virtual IP has moved: the page now answers, but the other checks never will."""
    first = Status().plan_retry(build_paced_output(0.1, **TIMED_OUT), {})
    assert Status().plan_retry(build_paced_output(0.1, health=("", 28)), first) is None


def time_out_inside(fact, check):
    """Return a fact's output in which the `timeout` around one check has expired."""
    return read_capture("trixie", fact).replace(f"{probe.END_MARKER} {check} 0", f"{probe.END_MARKER} {check} 124"), 0


@pytest.mark.parametrize(
    ("check", "answer"),
    [
        ("astray", ("", 124)),
        ("drupal", ("", 124)),
        ("drupal", time_out_inside("drupal", "code")),
        ("releases", time_out_inside("releases", "placed")),
    ],
)
def test_status_retries_timed_out_reads_of_the_shared_volume_only_if_another_node_is_slow(check, answer):
    waiting = build_paced_output(0.1, **{check: answer})
    assert Status().plan_final_retries({A: build_paced_output(2.5), B: waiting}) == {
        B: {"only": (check,), "seconds": LAST_RETRY_SECONDS}
    }
    assert Status().plan_final_retries({A: build_paced_output(0.1), B: waiting}) == {}
    assert Status().plan_final_retries({A: build_paced_output(2.5), B: build_paced_output(0.1)}) == {}


def test_status_merges_the_results_of_a_retry_with_those_of_the_first_attempt():
    later = build_paced_output(0.1, health=("ready", 0))
    status = Status().process(build_paced_output(2.5, **TIMED_OUT) + later)
    assert (status.apache.health, status.vip.page.status) == ("ready", 200)
    assert status.cluster is not None


def test_retry_waits_for_a_slow_front_page_as_long_as_the_retry_may_take():
    def serve_slowly(_environment, start_response):
        gevent.sleep(4)  # more than half of the retry's time, less curl's margin
        start_response("200 OK", [])
        return [b"page"]

    with WSGIServer(("127.0.0.1", 0), serve_slowly, log=None) as server:
        server.start()
        arguments = ARGUMENTS | {"vip": f"127.0.0.1:{server.server_port}", "only": ("page",), "seconds": 11}
        output = subprocess.check_output(["sh", "-c", Status().command(**arguments)], text=True)
    assert probe.split_output(output.splitlines())["page"].text.split() == ["200"]


def test_status_mentions_a_slow_node_but_stays_healthy():
    hosts = build_report(build_nodes_with(A, pace=2.5), EXPECTED).layers["hosts"]
    assert hosts.healthy
    assert hosts.state.endswith(f"{A} slowly (2.5 s to start its checks)")


@pytest.mark.parametrize(("pace", "is_mentioned"), [(2.3, False), (7.0, True)])
def test_screen_omits_a_delay_that_the_load_of_the_status_itself_explains(pace, is_mentioned):
    assert ("slowly" in format_report(build_report(build_nodes_with(A, pace=pace), EXPECTED), 0)) == is_mentioned


@pytest.mark.parametrize(("alive", "lines"), [(True, ["late"]), (False, None)])
def test_status_keeps_waiting_for_a_slow_node_while_it_answers_a_trivial_command(monkeypatch, alive, lines):
    def run(command, **_arguments):
        gevent.sleep((0.01 if str(command).endswith("; true") else 1.2) if alive else 60)
        return True, SimpleNamespace(stdout_lines=[*echo_marker(command), "late"])

    monkeypatch.setattr(remote, "pop_global_arguments", lambda *_: ({}, []))
    node = SimpleNamespace(name=A, run_shell_command=run)
    assert survey._run_with_adaptive_timeout(node, survey.StringCommand("all"), 1) == lines


@pytest.mark.parametrize("message", ["Another transaction is in progress for fs_ha.", "Locking failed on nodoha3."])
def test_brick_status_check_retries_if_glusterd_reports_a_lock_conflict_with_exit_code_0(tmp_path, message):
    refusal = f"<cliOutput><opRet>-1</opRet><opErrstr>{message}</opErrstr></cliOutput>"
    once = f"[ -e {tmp_path}/asked ] || {{ : > {tmp_path}/asked; echo '{refusal}'; exit 0; }}"
    fake_program(tmp_path, "gluster", f"{once}; echo '{BRICK.format(1)}'")
    fake_program(tmp_path, "sleep", ":")
    command = Status().command(**ARGUMENTS, only=("bricks",), seconds=FIRST_RETRY_SECONDS)
    environment = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    output = subprocess.run(["sh", "-c", command], env=environment, capture_output=True, text=True, check=True).stdout
    assert parse_brick_status(probe.split_output(output.splitlines())["bricks"].text) == {"nodoha2:/gluster": True}
