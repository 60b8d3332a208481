"""Validating a configuration before it is installed: a rejected file changes nothing, and its error is shown."""

import os
from dataclasses import replace

import pytest

from webha.apache.validation import build_php_validator
from webha.cluster.validation import COROSYNC
from webha.galera.validation import MARIADB
from webha.machine.facts import Files, FileState
from webha.machine.operations import File
from webha.machine.validation import ConfigValidator, build_validation_command, validate_config

from ..stubs import execute, execute_operation, fake_program

ABSENT = FileState(None, None, None)
FAKE_VALIDATOR = ConfigValidator(
    "Picky", "/etc/picky.conf", 'echo "read ${1##*/} $2" >&2; grep -q good "$1"', ("twice",)
)


def run_validator(validator, content, tmp_path, **programs):
    for name, body in programs.items():
        fake_program(tmp_path / "bin", name.replace("_", "-"), body)
    path = f"{tmp_path / 'bin'}:{os.environ['PATH']}"
    return execute(build_validation_command(validator, content), env={"PATH": path, "TMPDIR": str(tmp_path)})


def test_validation_of_an_accepted_configuration_prints_nothing_and_leaves_no_files(tmp_path):
    process = run_validator(FAKE_VALIDATOR, b"good", tmp_path)
    assert (process.returncode, process.stdout, process.stderr) == (0, "", "")
    assert list(tmp_path.iterdir()) == []


def test_validation_of_a_rejected_configuration_fails_with_the_daemons_error_and_file_name(tmp_path):
    process = run_validator(FAKE_VALIDATOR, b"bad", tmp_path)
    assert process.returncode == 1
    assert process.stderr == "refused: Picky refuses this configuration, nothing was changed:\nread picky.conf twice\n"
    assert list(tmp_path.iterdir()) == []


def test_configuration_is_validated_only_if_it_differs_from_the_installed_file():
    file = File(FAKE_VALIDATOR.path, "")
    installed = FileState("644", "root:root", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855")
    (command,) = execute_operation(validate_config, file, FAKE_VALIDATOR, facts={Files: {file.path: ABSENT}}).texts
    assert "refuses this configuration" in command
    assert execute_operation(validate_config, file, FAKE_VALIDATOR, facts={Files: {file.path: installed}}).idle
    assert execute_operation(validate_config, file, FAKE_VALIDATOR, facts={Files: None}).idle


def test_corosync_validation_checks_the_candidate_file_instead_of_the_installed_one(tmp_path):
    process = run_validator(COROSYNC, b"totem {", tmp_path, corosync='echo "$@"; cat "$3"; exit 8')
    assert process.returncode == 1
    lines = process.stderr.splitlines()[1:]
    assert lines[0].startswith(f"-t -c {tmp_path}")
    assert lines[1] == "totem {"


@pytest.mark.parametrize(("warning", "code"), [("", 0), ('echo; echo "Warning: Invalid memory_limit"', 1)])
def test_php_validation_rejects_a_setting_that_causes_a_warning_despite_exit_status_zero(tmp_path, warning, code):
    programs = {"php8.4": f'[ "$2 $4" = "-c -d" ] || exit 9\n{warning}'}
    process = run_validator(build_php_validator(13), b"memory_limit = 256 MB", tmp_path, **programs)
    assert process.returncode == code
    assert not code or process.stderr.splitlines()[1:] == ["Warning: Invalid memory_limit"]


def validate_mariadb(tmp_path, output):
    """Validate a candidate with a fake systemd-run that records its arguments, then runs the shell code ``output``."""
    (tmp_path / "etc/conf.d").mkdir(parents=True)
    (tmp_path / "etc/my.cnf").write_text("somebody's")
    start, _, _, file, seconds = MARIADB.arguments
    validator = replace(MARIADB, arguments=(start, str(tmp_path / "etc"), str(tmp_path / "place"), file, seconds))
    (tmp_path / "note").mkdir()
    record_dir = tmp_path / "note"
    unit = f'printf "%s\\n" "$@" >> {record_dir}/given; cp -r {tmp_path}/place/trial.*/etc {record_dir}/; {output}'
    process = run_validator(
        validator, b"[mysqld]", tmp_path, systemd_run=unit, chown=":", ip='echo "2: eth0 inet 10.0.0.133/24 x"'
    )
    return process, record_dir, (record_dir / "given").read_text().splitlines()


def test_mariadb_validation_starts_a_sandboxed_server_with_the_candidate_configuration(tmp_path):
    process, record_dir, arguments = validate_mariadb(tmp_path, "exit 0")
    assert (process.returncode, process.stderr) == (0, "")
    assert (record_dir / "etc" / MARIADB.path.removeprefix("/etc/mysql/")).read_text() == "[mysqld]"
    assert (record_dir / "etc/my.cnf").read_text() == "somebody's"
    for sandbox_option in ("PrivateNetwork=yes", "ProtectSystem=strict", "OOMScoreAdjust=1000"):
        assert sandbox_option in arguments
    assert any(
        argument.startswith("BindReadOnlyPaths=") and argument.endswith(f":{tmp_path}/etc") for argument in arguments
    )
    assert arguments[-1] == "10.0.0.133/24"
    assert list((tmp_path / "place").iterdir()) == [], "the sandbox is removed"
    assert not (tmp_path / "etc" / MARIADB.path.removeprefix("/etc/mysql/")).exists()


@pytest.mark.parametrize(
    ("output", "errors"),
    [
        (
            (
                "2026-11-27 23:30:14 0 [Note] x\n2026-11-27 23:30:14 0 [ERROR] WSREP: "
                "Unrecognized parameter 'gcache.sise'\n2026-11-27 0 [ERROR] Aborting"
            ),
            ["WSREP: Unrecognized parameter 'gcache.sise'"],
        ),
        ("Finished with result: timeout", ["Finished with result: timeout"]),
    ],
)
def test_failed_mariadb_validation_shows_mariadbs_error_lines(tmp_path, output, errors):
    (tmp_path / "said").write_text(output)
    process, _, arguments = validate_mariadb(tmp_path, f"cat {tmp_path}/said; exit 1")
    assert process.returncode == 1
    assert process.stderr.splitlines()[1:] == errors
    assert arguments.count("--wait") == 1


def test_mariadb_validation_is_retried_if_a_galera_race_hides_the_error_message(tmp_path):
    process, _, arguments = validate_mariadb(
        tmp_path, "echo '[ERROR] Failed to read thread schedparams: System error: 3'; exit 1"
    )
    assert process.returncode == 1
    assert arguments.count("--wait") == 3
