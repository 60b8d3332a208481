"""The output and exit codes of real ``webha`` runs, against nodes that are local folders."""

import fcntl
import os
import pty
import signal
import subprocess
import sys
import time
from pathlib import Path
from select import select
from typing import Any

import pytest

from ..lock.control import CHANGE, LASTS, TASK, Control
from ..stubs import NAMES

ALL_NODES = ", ".join(NAMES)


@pytest.fixture
def control(tmp_path: Path) -> Control:
    return Control(tmp_path / "control", tmp_path / "nodes")


def start_deploy(control: Control, body: str, *arguments: str, **streams: Any) -> subprocess.Popen[str]:
    (control.place / "deploy.py").write_text(TASK + body)
    return subprocess.Popen(
        [sys.executable, "-P", "-m", "webha", "deploy", *arguments],
        cwd=control.place,
        env={**os.environ, "NODES": str(control.nodes), "TERM": "xterm"},
        text=True,
        **{"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT} | streams,
    )


def run_deploy(control: Control, body: str, *arguments: str, answer: str = "") -> tuple[int, str]:
    process = start_deploy(control, body, *arguments)
    output, _ = process.communicate(answer, timeout=120)
    return process.returncode, output


def has_changed(control: Control) -> bool:
    return (control.nodes / NAMES[0] / "changed").exists()


def test_webha_deploy_without_changes_prints_one_line_and_asks_no_confirmation(control: Control) -> None:
    assert run_deploy(control, "") == (0, "Done: nothing changed.\n")


def test_webha_deploy_lists_planned_changes_asks_for_confirmation_and_reports_each_change(control: Control) -> None:
    exit_code, output = run_deploy(control, CHANGE, answer="y\n")
    assert exit_code == 0
    assert output.index(f"to change   A change ({ALL_NODES})") < output.index("Apply") < output.index("changed    ")
    assert "Nothing to do" not in output
    assert has_changed(control)
    assert control.locks() == []


@pytest.mark.parametrize(("answer", "message"), [("n\n", "Nothing was changed."), ("", "add --yes")])
def test_webha_deploy_exits_with_3_and_changes_nothing_if_the_user_does_not_confirm(
    control: Control, answer: str, message: str
) -> None:
    exit_code, output = run_deploy(control, CHANGE, answer=answer)
    assert exit_code == 3
    assert message in output
    assert not has_changed(control)


@pytest.mark.parametrize("change", ["", CHANGE], ids=["no change", "a change"])
def test_run_that_goes_on_after_a_failure_applies_the_rest_and_exits_with_1(control: Control, change: str) -> None:
    body = f"{change}\nfrom webha.run.outcome import fail_after_run\nfail_after_run('one update failed')\n"
    exit_code, output = run_deploy(control, body, "--yes")
    assert (exit_code, output.splitlines()[-1]) == (1, "Failed: one update failed")
    assert (has_changed(control), control.locks()) == (bool(change), [])


def test_webha_deploy_dry_run_lists_planned_changes_without_applying_them(control: Control) -> None:
    assert run_deploy(control, CHANGE, "--dry") == (0, f"to change   A change ({ALL_NODES})\n")
    assert not has_changed(control)


def test_webha_deploy_verbose_shows_pyinfras_full_output(control: Control) -> None:
    exit_code, output = run_deploy(control, "", "-v", "-y")
    assert exit_code == 0
    assert "Starting operation: Nothing to do" in output


@pytest.mark.parametrize(
    ("body", "expected_code", "message"),
    [
        ('refuses(name="A check")', 3, f'Refused in the operation "A check":\n    [{ALL_NODES}] it is somebody\'s'),
        (
            'says(name="A step", command="echo full >&2; false")',
            1,
            f'Failed in the operation "A step":\n    [{ALL_NODES}] full',
        ),
    ],
)
def test_webha_deploy_exits_with_3_if_a_safety_check_stops_it_and_with_1_if_a_command_fails(
    control: Control, body: str, expected_code: int, message: str
) -> None:
    exit_code, output = run_deploy(control, body, "-y")
    assert message in output
    assert "Traceback" not in output
    assert exit_code == expected_code
    assert control.locks() == []


def test_webha_deploy_refuses_an_invalid_setting_with_exit_code_3(control: Control) -> None:
    exit_code, output = run_deploy(control, CHANGE, "-y", "--data", "vip_netmask=99")
    assert exit_code == 3
    assert output.startswith("Refused: ")
    assert "vip_netmask" in output


def test_interrupted_webha_deploy_exits_with_130_and_releases_the_cluster_lock(control: Control) -> None:
    process = start_deploy(control, LASTS, "-y")
    try:
        while not all((control.nodes / name / "begun").exists() for name in NAMES):
            assert process.poll() is None, process.communicate()
            time.sleep(0.05)
        process.send_signal(signal.SIGINT)
    finally:
        control.go()
    output, _ = process.communicate(timeout=120)
    assert process.returncode == 130
    assert "Interrupted" in output
    assert control.locks() == []


def test_webha_deploy_on_a_terminal_shows_the_current_step_and_then_erases_that_line(control: Control) -> None:
    screen, terminal = pty.openpty()
    process = start_deploy(control, CHANGE, "-y", stdout=terminal, stderr=terminal)
    process.communicate(timeout=120)  # the output is short enough for the terminal's buffer
    output = b""
    while select([screen], [], [], 0.2)[0]:
        output += os.read(screen, 4096)
    os.close(screen)
    os.close(terminal)
    assert b"[2/2] A change\r\x1b[Kchanged     A change" in output


@pytest.mark.parametrize(
    ("body", "arguments", "expected_code", "is_shown"),
    [
        (CHANGE, ["-y"], 0, True),
        (CHANGE, ["--dry"], 0, False),
        (CHANGE, [], 3, False),
        ('refuses(name="A check")', ["-y"], 3, False),
        ('from webha.run.refusal import refuse_run; refuse_run("no")', ["-y"], 3, False),
    ],
    ids=["applied", "dry", "declined", "refused by a node", "refused while planned"],
)
def test_advice_about_the_result_appears_only_if_the_run_has_gone_ahead(
    control: Control, body: str, arguments: list[str], expected_code: int, is_shown: bool
) -> None:
    note = 'from webha.run import summary; summary.add_result_note("Now rotate the CA.")\n'
    exit_code, output = run_deploy(control, note + body, *arguments)
    assert (exit_code, "Now rotate the CA." in output) == (expected_code, is_shown), output


def test_wait_option_also_waits_for_a_run_that_uses_the_cache(control: Control) -> None:
    body = "import pathlib; from webha.site.source.git import lock_until_exit; lock_until_exit(pathlib.Path.cwd())\n"
    descriptor = os.open(control.place, os.O_RDONLY)
    fcntl.flock(descriptor, fcntl.LOCK_EX)
    assert "wait until it has ended" in run_deploy(control, body + CHANGE, "-y", "--wait", "1")[1]
    process = start_deploy(control, body + CHANGE, "-y", "--wait", "60")
    assert any("Waiting up to 60 s" in line for line in process.stdout or ())
    fcntl.flock(descriptor, fcntl.LOCK_UN)  # gevent may defer the close
    os.close(descriptor)
    output, _ = process.communicate(timeout=120)
    assert (process.returncode, has_changed(control)) == (0, True), output
