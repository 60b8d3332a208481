"""What is tried before it lands: a candidate that its daemon refuses changes nothing, and what is said are the
daemon's words.
"""

import os
from dataclasses import replace

import pytest

from webha.apache.validation import build_php_validator
from webha.cluster.validation import COROSYNC
from webha.galera.validation import MARIADB
from webha.machine.facts import Files, FileState
from webha.machine.operations import File
from webha.machine.validation import ConfigValidator, build_validation_command, validate_config

from ..stubs import execute, fake_program, perform

ABSENT = FileState(None, None, None)
PICKY = ConfigValidator("Picky", "/etc/picky.conf", 'echo "read ${1##*/} $2" >&2; grep -q good "$1"', ("twice",))


def run(trial, content, tmp_path, **programs):
    for name, body in programs.items():
        fake_program(tmp_path / "bin", name.replace("_", "-"), body)
    path = f"{tmp_path / 'bin'}:{os.environ['PATH']}"
    return execute(build_validation_command(trial, content), env={"PATH": path, "TMPDIR": str(tmp_path)})


def test_validation_of_an_accepted_configuration_prints_nothing_and_leaves_no_files(tmp_path):
    done = run(PICKY, b"good", tmp_path)
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
    assert list(tmp_path.iterdir()) == []


def test_validation_of_a_rejected_configuration_fails_with_the_daemons_error_and_file_name(tmp_path):
    done = run(PICKY, b"bad", tmp_path)
    assert done.returncode == 1
    assert done.stderr == "Picky refuses this configuration, nothing was changed:\nread picky.conf twice\n"
    assert list(tmp_path.iterdir()) == []


def test_configuration_is_validated_only_if_it_differs_from_the_installed_file():
    file = File(PICKY.path, "")
    right = FileState("644", "root:root", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855")
    (trying,) = perform(validate_config, file, PICKY, facts={Files: {file.path: ABSENT}}).texts
    assert "refuses this configuration" in trying
    assert perform(validate_config, file, PICKY, facts={Files: {file.path: right}}).idle
    assert perform(validate_config, file, PICKY, facts={Files: None}).idle


def test_corosync_validation_checks_the_candidate_file_instead_of_the_installed_one(tmp_path):
    done = run(COROSYNC, b"totem {", tmp_path, corosync='echo "$@"; cat "$3"; exit 8')
    assert done.returncode == 1
    said = done.stderr.splitlines()[1:]
    assert said[0].startswith(f"-t -c {tmp_path}")
    assert said[1] == "totem {"


@pytest.mark.parametrize(("warns", "code"), [("", 0), ('echo; echo "Warning: Invalid memory_limit"', 1)])
def test_php_validation_rejects_a_setting_that_causes_a_warning_despite_exit_status_zero(tmp_path, warns, code):
    done = run(
        build_php_validator(13), b"memory_limit = 256 MB", tmp_path, php=f'[ "$2 $4" = "-c -d" ] || exit 9\n{warns}'
    )
    assert done.returncode == code
    assert not code or done.stderr.splitlines()[1:] == ["Warning: Invalid memory_limit"]


def mariadb(tmp_path, said):
    """Try a candidate with a systemd-run that notes what it was given, and says this."""
    (tmp_path / "etc/conf.d").mkdir(parents=True)
    (tmp_path / "etc/my.cnf").write_text("somebody's")
    start, _, _, file, seconds = MARIADB.arguments
    trial = replace(MARIADB, arguments=(start, str(tmp_path / "etc"), str(tmp_path / "place"), file, seconds))
    (tmp_path / "note").mkdir()
    note = tmp_path / "note"
    unit = f'printf "%s\\n" "$@" >> {note}/given; cp -r {tmp_path}/place/trial.*/etc {note}/; {said}'
    done = run(trial, b"[mysqld]", tmp_path, systemd_run=unit, chown=":", ip='echo "2: eth0 inet 10.0.0.133/24 x"')
    return done, note, (note / "given").read_text().splitlines()


def test_mariadb_validation_starts_a_sandboxed_server_with_the_candidate_configuration(tmp_path):
    done, note, given = mariadb(tmp_path, "exit 0")
    assert (done.returncode, done.stderr) == (0, "")
    assert (note / "etc" / MARIADB.path.removeprefix("/etc/mysql/")).read_text() == "[mysqld]"
    assert (note / "etc/my.cnf").read_text() == "somebody's"
    for apart in ("PrivateNetwork=yes", "ProtectSystem=strict", "OOMScoreAdjust=1000"):
        assert apart in given
    assert any(one.startswith("BindReadOnlyPaths=") and one.endswith(f":{tmp_path}/etc") for one in given)
    assert given[-1] == "10.0.0.133/24"
    assert list((tmp_path / "place").iterdir()) == [], "nothing stays"
    assert not (tmp_path / "etc" / MARIADB.path.removeprefix("/etc/mysql/")).exists()


@pytest.mark.parametrize(
    ("said", "words"),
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
def test_failed_mariadb_validation_shows_mariadbs_error_lines(tmp_path, said, words):
    (tmp_path / "said").write_text(said)
    done, _, given = mariadb(tmp_path, f"cat {tmp_path}/said; exit 1")
    assert done.returncode == 1
    assert done.stderr.splitlines()[1:] == words
    assert given.count("--wait") == 1


def test_mariadb_validation_is_retried_if_a_galera_race_hides_the_error_message(tmp_path):
    done, _, given = mariadb(tmp_path, "echo '[ERROR] Failed to read thread schedparams: System error: 3'; exit 1")
    assert done.returncode == 1
    assert given.count("--wait") == 3
