"""A node program's service is restarted only if it does not run the version on disk."""

import io
import os
import subprocess
import sys
import zipfile

import pytest
from pyinfra.api.exceptions import FactProcessError

from webha.ground import manifest
from webha.ground.render import render
from webha.machine import operations as node
from webha.machine.facts import Daemon, DaemonState
from webha.programs import rights
from webha.programs.archive import build_zipapp

from ..stubs import execute, execute_operation, fake_program

UNIT, PROGRAM = "webha-ready.service", "ready"
RUNNING = DaemonState("active", "enabled", "a" * 64, "a" * 64)


def apply_daemon(state):
    return execute_operation(node.daemon, UNIT, PROGRAM, facts={Daemon: state})


def build_state(**changes):
    return DaemonState(
        **{key: getattr(RUNNING, key) for key in ("active", "enabled", "configured", "running")} | changes
    )


def test_background_service_that_already_runs_the_installed_version_is_not_restarted():
    assert apply_daemon(RUNNING).idle


@pytest.mark.parametrize(
    "state",
    [
        build_state(running="b" * 64),
        build_state(running=None),
        build_state(active="inactive"),
        build_state(active="failed"),
        build_state(active="activating"),
        build_state(enabled="disabled"),
        build_state(active="inactive", enabled="", running=None),
    ],
    ids=["changed", "started before it took notes", "stopped", "failed", "not up yet", "disabled", "new"],
)
def test_outdated_stopped_or_disabled_background_service_is_enabled_and_restarted(state):
    (command,) = apply_daemon(state).texts
    assert command.endswith(f" webha {UNIT}")
    assert ("-q enable" in command) == (state.enabled != "enabled")
    steps = [command.index(word) for word in ("daemon-reload", "reset-failed", "restart")]
    assert steps == sorted(steps)


@pytest.mark.parametrize("state", [None, build_state(configured=None)])
def test_background_service_is_not_started_if_its_state_or_files_are_unreadable(state):
    refused = apply_daemon(state).refused
    assert UNIT in refused
    assert PROGRAM in refused


def run_restart(tmp_path, body, enabled="disabled"):
    fake_program(tmp_path, "systemctl", f'echo "$*" >> {tmp_path}/done\n{body}')
    fake_program(tmp_path, "journalctl", "echo its last words")
    (command,) = apply_daemon(build_state(running=None, enabled=enabled)).commands
    return execute(command, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})


def test_service_restart_goes_ahead_even_if_systemctl_reset_failed_fails(tmp_path):
    process = run_restart(tmp_path, '[ "$1" != reset-failed ] || exit 1')
    assert (process.returncode, process.stderr) == (0, "")
    assert (tmp_path / "done").read_text().splitlines() == [
        f"--no-reload -q enable {UNIT}",
        "daemon-reload",
        f"reset-failed {UNIT}",
        f"restart {UNIT}",
        f"is-active -q {UNIT}",
    ]


@pytest.mark.parametrize(("answer", "reloads"), [("echo no", False), ("echo yes", True), ("exit 1", True)])
def test_systemd_daemon_reload_precedes_a_service_restart_unless_systemd_says_it_is_not_needed(
    tmp_path, answer, reloads
):
    process = run_restart(tmp_path, f'[ "$1" != show ] || {answer}', enabled="enabled")
    assert (process.returncode, process.stderr) == (0, "")
    assert (tmp_path / "done").read_text().splitlines()[1:] == [
        *["daemon-reload"] * reloads,
        f"reset-failed {UNIT}",
        f"restart {UNIT}",
        f"is-active -q {UNIT}",
    ]


def test_background_service_that_fails_to_start_shows_its_last_log_lines(tmp_path):
    process = run_restart(tmp_path, '[ "$1" != restart ] || exit 1')
    assert (process.returncode, process.stderr) == (1, "its last words\n")


def build_fact_output(
    unit="ActiveState=active\nUnitFileState=enabled", configured="abc  -", running="abc  -", status=0
):
    answers = {"unit": (unit, status), "configured": (configured, 0), "running": (running, 0)}
    return "\n".join(
        f"@@webha-begin {name}\n{text}\n\n@@webha-end {name} {code}" for name, (text, code) in answers.items()
    ).splitlines()


@pytest.mark.parametrize(
    ("answers", "state"),
    [
        (build_fact_output(), DaemonState("active", "enabled", "abc", "abc")),
        (build_fact_output(running=""), DaemonState("active", "enabled", "abc", None)),
        (build_fact_output(configured="", running=""), DaemonState("active", "enabled", None, None)),
        (build_fact_output("UnitFileState=\nActiveState=inactive", "", ""), DaemonState("inactive", "", None, None)),
    ],
)
def test_service_state_query_returns_the_unit_state_and_checksums_of_the_running_and_installed_code(answers, state):
    assert Daemon().process(answers) == state


@pytest.mark.parametrize(
    "answers",
    [
        build_fact_output(status=1),
        build_fact_output(unit="ActiveState=active"),
        build_fact_output(unit="no systemd here"),
    ],
)
def test_service_state_query_fails_if_systemctl_output_is_missing_or_incomplete(answers):
    with pytest.raises(FactProcessError):
        Daemon().process(answers)


@pytest.fixture
def on_disk(tmp_path):
    """Return a node's archive, unit file and values, and functions that read the fact and start the program."""
    units, runtime_dir, values, path = (tmp_path / name for name in ("units", "run", "node.json", "node.pyz"))
    units.mkdir()
    values.write_text('{"handover": {"name": "web1", "vip": "192.0.2.7", "grace": 0}}')
    unit = render(
        "node/daemon.service.j2",
        task="vip",
        program=manifest.build_program_command("handover", UNIT),
        description="x",
        after="network.target",
        urgent=False,
        rights=rights.get_program_rights("handover"),
        watchdog=0,
        marker="",
    )
    (units / UNIT).write_text(unit)
    with zipfile.ZipFile(io.BytesIO(build_zipapp())) as archive, zipfile.ZipFile(path, "w") as relocated:
        for name in archive.namelist():
            text = archive.read(name).decode()
            for old, new in (
                ("/etc/systemd/system", units),
                ("/run/webha", runtime_dir),
                ("/run/webha/compiled", runtime_dir / "compiled"),
                ("/etc/webha/node.json", values),
            ):
                text = text.replace(f'"{old}"', f'"{new}"')
            relocated.writestr(name, text)
    programs = tmp_path / "bin"
    fake_program(programs, "systemctl", "printf 'ActiveState=active\\nUnitFileState=enabled\\n'")
    fake_program(programs, "ip", ":")
    environment = {"PATH": f"{programs}:{os.environ['PATH']}"}

    def relocate(text):
        return (
            text.replace("/run/webha", str(runtime_dir))
            .replace(manifest.NODE_ARCHIVE, str(path))
            .replace("/usr/bin/python3", sys.executable)
        )

    def read_fact():
        command = relocate(Daemon().command(UNIT, "handover"))
        process = subprocess.run(["sh", "-c", command], capture_output=True, text=True, env=environment, check=True)
        return Daemon().process(process.stdout.splitlines())

    def start_program():
        (line,) = [line for line in unit.splitlines() if line.startswith("ExecStart=")]
        subprocess.run(relocate(line.removeprefix("ExecStart=")).split(), env=environment, check=True)

    return path, units / UNIT, values, read_fact, start_program


def test_checksum_recorded_at_service_start_matches_the_checksum_of_its_installed_files(on_disk):
    *_, read_fact, start_program = on_disk
    assert read_fact().running is None
    start_program()
    state = read_fact()
    assert len(state.running) == 64
    assert state.running == state.configured


@pytest.mark.parametrize("file_index", [0, 1, 2], ids=["program", "unit", "values"])
def test_service_counts_as_outdated_if_its_program_unit_file_or_settings_changed_since_it_started(on_disk, file_index):
    *files, read_fact, start_program = on_disk
    start_program()
    if file_index == 0:
        with zipfile.ZipFile(files[0]) as archive:
            texts = {name: archive.read(name).decode() for name in archive.namelist()}
        with zipfile.ZipFile(files[0], "w") as archive:
            for name, text in texts.items():
                archive.writestr(name, f"{text}# changed\n" if name == "webha_node/failover/handover.py" else text)
    else:
        files[file_index].write_text(
            files[file_index].read_text().replace("192.0.2.7", "192.0.2.8").replace("=x", "=y")
        )
    state = read_fact()
    assert None not in (state.running, state.configured)
    assert state.running != state.configured


@pytest.mark.parametrize("file_index", [0, 1, 2], ids=["program", "unit", "values"])
def test_service_has_no_installed_checksum_if_its_program_unit_file_or_settings_file_is_missing(on_disk, file_index):
    *files, read_fact, start_program = on_disk
    start_program()
    files[file_index].unlink()
    assert read_fact().configured is None
