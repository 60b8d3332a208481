"""The status fact runs all checks of a node in parallel in one round trip, and parses each output separately."""

import subprocess
import time
from dataclasses import replace
from datetime import UTC, datetime
from shlex import quote

import pytest
from pyinfra.api.exceptions import FactProcessError

from webha.cluster.state import PageResponse
from webha.ground import probe
from webha.lock.state import NodeLockState
from webha.secrets.certificates import generate_ca, issue_certificate, parse_pem_certificates
from webha.site import tables
from webha.site.local_files import NodeLocalPath
from webha.status.facts import STATUS_TIMEOUT_SECONDS, Status
from webha.status.state import NodeStatus

from ..captured_facts import CAPTURED, CONVERGED, FACTS, parse_capture, read_capture
from ..stubs import fake_program
from .healthy_stack import UNITS, get_field, replace_fields

ARGUMENTS = FACTS["status"][1]
PROBES = ("firewall", "galera", "cluster", "gluster", "drupal", "releases", "machine")
NODE = "<node><hostname>{}</hostname><path>{}</path><peerid>8fb6</peerid><status>{}</status><port>57422</port><pid>1</pid></node>"  # noqa: E501


def build_volume_status(*nodes):
    return (
        '<?xml version="1.0" encoding="UTF-8" standalone="yes"?>\n<cliOutput>\n'
        "<opRet>0</opRet><opErrno>0</opErrno><opErrstr/>"
        f"<volStatus><volumes><volume><volName>fs_ha</volName><nodeCount>{len(nodes)}</nodeCount>"
        f"{''.join(NODE.format(*node) for node in nodes)}<tasks/></volume></volumes></volStatus>\n</cliOutput>\n"
    )


def build_heal_output(*bricks):
    sections = "".join(f"Brick nodoha{number or ''}:/gluster\n{lines}\n\n" for number, lines in enumerate(bricks))
    return f"Gathering count of entries to be healed on volume fs_ha has been successful \n\n{sections}"


OFFLINE_BRICK = "Status: Transport endpoint is not connected\nNumber of entries: -"
VOLUME_STATUS = build_volume_status(
    ("nodoha", "/gluster", 1), ("nodoha2", "/gluster", 0), ("Self-heal Daemon", "localhost", 0)
)
PAIR = issue_certificate(generate_ca("hacloud", datetime.now(UTC)), ["www.example.org"], datetime.now(UTC))
SHORT_OUTPUTS = {
    "bricks": VOLUME_STATUS,
    "heal": build_heal_output("Number of entries: 0", "Number of entries: 4"),
    "health": "ready\n",
    "page": "200 hacloud",
    "secure": "200 hacloud",
    "served": f"Subject:CN = x\n{PAIR[PAIR.index('-----BEGIN CERT') :]}",
    "certificate": PAIR[PAIR.index("-----BEGIN CERT") :],
    "handed": "Type=oneshot\nActiveState=active\nSubState=exited\nUnitFileState=enabled\n",
    "holds": "1\n",
    "claimants": "02:00:0A:00:00:85\n06:07:08:09:0a:0b\n",
    "disks": "/gluster 7%\n/ 41%\n",
    **dict.fromkeys(("read-only", "upgrade"), ""),
    "daemons": "\n".join(f"Id={unit}\nActiveState=active\nUnitFileState=enabled\n" for unit in UNITS),
    "refused": "AH00558: apache2: Could not reliably determine the server's fully qualified domain name\nSyntax OK\n",
    "runs": "@@webha-begin lock\n\n@@webha-end lock 3\n@@webha-begin journal\n\n@@webha-end journal 0\n",
    "unfit": "drupal\nbig\tInnoDB\t\t0\n",
    "astray": "link\tsites/default/files\t/srv/big\n",
    "failed": "ssh.service loaded failed failed OpenBSD Secure Shell server\n",
    "failovers": "[]",
}


def build_status_output(suite, **changes):
    """Return the output of a converged node; each of ``changes`` replaces a check's (text, exit status)."""
    answers = {name: (read_capture(suite, name), 0) for name in PROBES} | {
        name: (output, 0) for name, output in SHORT_OUTPUTS.items()
    }
    lines = []
    for name, (output, code) in (answers | {"clock": ("0.5", 0)} | changes).items():
        lines += [f"{probe.BEGIN_MARKER} {name}", *(f"|{line}" for line in output.splitlines())]
        lines += ["", f"{probe.END_MARKER} {name} {code}"]
    return lines


def run_checks(checks, seconds, tmp_path, path=None):
    """Run the checks in a real shell; return their answers and the elapsed seconds."""
    start = time.monotonic()
    result = subprocess.run(
        ["sh", "-c", probe.build_parallel_script(checks, seconds)],
        capture_output=True,
        text=True,
        check=True,
        timeout=30,
        env={"TMPDIR": str(tmp_path), "PATH": f"{path}:/usr/bin:/bin" if path else "/usr/bin:/bin"},
    )
    return probe.split_output(result.stdout.splitlines()), time.monotonic() - start


def test_status_checks_on_a_node_run_in_parallel(tmp_path):
    answers, elapsed = run_checks({name: f"sleep 1; echo {name}" for name in ("a", "b", "c")}, 5, tmp_path)
    assert answers == {name: probe.Answer(name, 0) for name in ("a", "b", "c")}
    assert elapsed < 2.5
    assert list(tmp_path.iterdir()) == []


def test_hanging_status_check_times_out_with_partial_output_and_does_not_affect_the_others(tmp_path):
    answers, elapsed = run_checks(
        {"first": "echo 1", "hangs": "echo so far; sleep 20", "last": "echo 3; exit 3"}, 1, tmp_path
    )
    assert answers == {
        "first": probe.Answer("1", 0),
        "hangs": probe.Answer("so far", 124),
        "last": probe.Answer("3", 3),
    }
    assert elapsed < 4
    assert list(tmp_path.iterdir()) == []


def test_status_check_that_ignores_sigterm_is_killed_in_time(tmp_path):
    answers, elapsed = run_checks({"deaf": "trap '' TERM; while :; do sleep 0.2; done", "other": "echo 1"}, 1, tmp_path)
    assert not answers["deaf"].ok
    assert answers["other"] == probe.Answer("1", 0)
    assert elapsed < 4


def test_status_command_does_not_wait_for_a_query_process_that_cannot_be_killed(tmp_path):
    """A timeout(1) that never kills its command stands in for a process that is blocked on a file system."""
    fake_program(tmp_path / "bin", "timeout", 'shift 3; exec "$@"')
    answers, elapsed = run_checks({"stuck": "sleep 7", "other": "echo 1"}, 1, tmp_path, tmp_path / "bin")
    assert (answers["stuck"].status, answers["other"].text) == (124, "1")
    assert elapsed < 5


def test_status_checks_work_on_a_node_that_cannot_create_temporary_files(tmp_path):
    assert run_checks({"one": "echo 1"}, 2, tmp_path / "nonexistent")[0]["one"].text == "1"


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("true", ""),
        ("printf ''", ""),
        ("printf 'no newline'", "no newline"),
        ("echo wrong >&2", "wrong"),
        ("cat", ""),
        ("printf '|piped\\n||twice\\n'", "|piped\n||twice"),
        ("printf 'a\\n\\n  b\\n'", "a\n\n  b"),
        ("""printf '%s\\n' "it's" '"$HOME"' '`x`' '\\n' '%s'""", 'it\'s\n"$HOME"\n`x`\n\\n\n%s'),
        (
            f"echo '{probe.END_MARKER} it 0'; echo '{probe.BEGIN_MARKER} after'",
            f"{probe.END_MARKER} it 0\n{probe.BEGIN_MARKER} after",
        ),
    ],
)
def test_output_of_a_status_check_is_returned_verbatim(command, expected, tmp_path):
    answers, _ = run_checks({"it": command, "after": "echo yes"}, 5, tmp_path)
    assert answers == {"it": probe.Answer(expected, 0), "after": probe.Answer("yes", 0)}


def test_status_check_that_runs_several_subcommands_returns_each_ones_output_and_exit_code(tmp_path):
    checks = {"one": 'echo 1; echo; echo "it\'s"', "two words": "exit 7", "none": "true"}
    answers, _ = run_checks({"inner": probe.build_script(checks), "one": "echo outer"}, 5, tmp_path)
    assert probe.parse_answers(answers["inner"].text.splitlines()) == {
        "one": probe.Answer("1\n\nit's", 0),
        "two words": probe.Answer("", 7),
        "none": probe.Answer("", 0),
    }
    assert answers["one"].text == "outer"


@pytest.mark.parametrize("changes", [{}, {"brick": "/data/it's a brick", "root": "/srv/my site", "volume": "x'y"}])
def test_status_command_is_valid_shell_even_with_quotes_and_spaces_in_paths(changes):
    subprocess.run(["sh", "-n", "-c", Status().command(**ARGUMENTS | changes)], check=True)


@pytest.mark.parametrize("suite", CONVERGED)
def test_status_parses_every_section_of_output_recorded_on_a_real_node(suite, monkeypatch):
    monkeypatch.setattr("time.time", lambda: 0.0)
    status = Status().process(["Welcome to Debian", *build_status_output(suite)])
    assert status == replace_fields(
        NodeStatus(),
        **{name: parse_capture(suite, name) for name in PROBES}
        | {"machine": replace(parse_capture(suite, "machine"), clock_offset=0.5)},
        unfit=tables.parse_table_problems("drupal", "big\tInnoDB\t\t0\n"),
        astray=(NodeLocalPath("link", "sites/default/files", "/srv/big"),),
        heal=4,
        bricks={"nodoha:/gluster": True, "nodoha2:/gluster": False},
        health="ready",
        page=PageResponse(200, "hacloud"),
        secure=PageResponse(200, "hacloud"),
        certificate=tuple(parse_pem_certificates(PAIR)),
        served=tuple(parse_pem_certificates(PAIR)),
        handed=True,
        held=True,
        claimants=("02:00:0a:00:00:85", "06:07:08:09:0a:0b"),
        disks={"/gluster": 7, "/": 41},
        failed=("ssh.service",),
        daemons=UNITS,
        refused="",
        runs=NodeLockState(None),
        **dict.fromkeys(("read_only", "failovers"), ()),
        upgrade=False,
    )


def test_script_that_runs_status_checks_in_parallel_does_not_alter_their_output(tmp_path):
    files = {name: CAPTURED / CONVERGED[0] / f"{name}.txt" for name in PROBES}
    answers, _ = run_checks({name: f"cat {quote(str(path))}" for name, path in files.items()}, 5, tmp_path)
    for name, path in files.items():
        assert probe.parse_answers(answers[name].text.splitlines()) == probe.parse_answers(
            path.read_text().splitlines()
        )


FIELDS = {"holds": "held", "read-only": "read_only"}


@pytest.mark.parametrize("name", [*PROBES, *SHORT_OUTPUTS])
@pytest.mark.parametrize("kept_part", ["", "half"])
def test_timed_out_status_check_is_unknown_and_does_not_affect_the_others(name, kept_part, monkeypatch):
    monkeypatch.setattr("time.time", lambda: 0.0)
    suite = CONVERGED[0]
    complete = read_capture(suite, name) if name in PROBES else SHORT_OUTPUTS[name]
    cut = complete[: len(complete) // 2] if kept_part else ""
    status = Status().process(build_status_output(suite, **{name: (cut, 124)}))
    healthy = Status().process(build_status_output(suite))
    field = FIELDS.get(name, name)
    assert get_field(healthy, field) is not None
    assert status == replace_fields(healthy, **{field: None})


DAMAGED = {
    "firewall": ("@@webha-end sockets 0", ""),
    "galera": ("seqno:   ", "seqno: ?"),
    "cluster": ("</pacemaker-result>", ""),
    "gluster": ("</cliOutput>", ""),
    "drupal": ('{"archive"', "{archive"),
    "releases": ("@@webha-end here 0", ""),
    "machine": ("@@webha-end clock 0", ""),
}


@pytest.mark.parametrize("name", PROBES)
@pytest.mark.parametrize("suite", CONVERGED)
def test_status_check_with_corrupt_output_is_unknown_and_does_not_affect_the_others(suite, name):
    before, after = DAMAGED[name]
    assert before in read_capture(suite, name)
    status = Status().process(
        build_status_output(suite, **{name: (read_capture(suite, name).replace(before, after), 0)})
    )
    assert [section for section in PROBES if get_field(status, section) is None] == [name]


@pytest.mark.parametrize(
    "output",
    [[], ["Welcome to Debian"], ["sh: 1: mktemp: not found"], build_status_output(CONVERGED[0])[:-1]],
    ids=["empty", "banner", "error", "truncated"],
)
def test_empty_or_truncated_status_output_is_an_error_and_not_a_healthy_node(output):
    with pytest.raises(FactProcessError, match=r"Status.*the node did not answer"):
        Status().process(output)


def test_multi_line_health_page_errors_are_joined_into_one_status_line():
    output = build_status_output(CONVERGED[0], health=("database: gone\ndocroot: gone\n", 0))
    assert Status().process(output).apache.health == "database: gone; docroot: gone"


def test_status_timeout_is_at_most_ten_seconds():
    assert 0 < STATUS_TIMEOUT_SECONDS <= 10
