"""The log entries of webha logs: how a node reads them, and how they are shown."""

import gzip
import io
import json
import os
import time

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from webha.console.logs import parse_since
from webha.ground.text import escape_text
from webha_node.monitor import logs
from webha_node.protocol import ReadLogs

ACCESS = '10.0.0.9 - {user} [30/Dec/2026:02:16:{second} +0000] "GET /{page} HTTP/1.1" 200 314 "-" "-"\n'
PHP_ERROR = "[proxy_fcgi:error] [pid 1:tid 2] AH01071: Got error 'PHP message: PHP Fatal error:  Uncaught Error'"
ERRORS = (
    "[Wed Dec 30 02:16:10.782497 2026] [mpm_event:notice] [pid 1:tid 1] AH00489: Apache configured\n"
    f"[Wed Dec 30 02:16:25.500000 2026] {PHP_ERROR}\n#0 {{main}}\n"
)
FPM = "[30-Dec-2026 02:16:21] NOTICE: child 1 started\n[30-Dec-2026 02:16:22] WARNING: child 1 exited on signal 9\n"
MINUTE = 1798596960  # 2026-12-30 02:16 UTC


@pytest.fixture
def read_logs(tmp_path, monkeypatch, capsys):
    (tmp_path / "apache2").mkdir()
    (tmp_path / "apache2/access.log.2.gz").write_bytes(
        gzip.compress(ACCESS.format(user="-", second="05", page="old").encode())
    )
    (tmp_path / "apache2/access.log").write_text(ACCESS.format(user="-", second=20, page="new"))
    (tmp_path / "apache2/error.log").write_text(ERRORS)
    (tmp_path / "php8.4-fpm.log").write_text(FPM)
    os.utime(tmp_path / "apache2/access.log.2.gz", (MINUTE + 6, MINUTE + 6))
    monkeypatch.setattr(logs, "LOG_DIR", tmp_path)
    monkeypatch.setattr(logs, "call_on_hangup", lambda _: None)

    def read(*kinds, since=0):
        monkeypatch.setattr("sys.stdin", io.StringIO(ReadLogs(kinds, since, False).encode()))
        logs.main(logs.Values("web1"))
        *entries, end = map(json.loads, capsys.readouterr().out.splitlines())
        assert end is None
        return [(at - MINUTE, source, text) for at, source, text in entries]

    with monkeypatch.context() as zone:
        zone.setenv("TZ", "UTC")
        time.tzset()
        yield read
    time.tzset()


def test_php_log_has_php_errors_with_their_following_lines_and_fpm_warnings_in_order(read_logs):
    assert read_logs("php") == [
        (22, "php8.4-fpm.log", "WARNING: child 1 exited on signal 9"),
        (25.5, "error.log", PHP_ERROR),
        (25.5, "error.log", "#0 {main}"),
    ]


def test_web_log_includes_rotated_files_back_to_the_requested_time(read_logs):
    assert [int(at) for at, _, _ in read_logs("web")] == [5, 10, 20, 25, 25]
    assert [int(at) for at, _, _ in read_logs("web", since=MINUTE + 11)] == [20, 25, 25]


def test_web_and_php_logs_together_show_an_error_once(read_logs):
    assert [text for _, _, text in read_logs("web", "php")].count(PHP_ERROR) == 1


def test_visitor_cannot_forge_the_time_of_an_access_log_entry_with_a_user_name():
    line = ACCESS.format(user=r"[01/Jan/2000:00:00:00 +0000] \"", second=20, page="")
    assert [entry[0] for entry in logs.parse_lines([line.encode()], "access.log", "")] == [MINUTE + 20]


@settings(max_examples=200, derandomize=True)
@given(st.text(st.characters()))
def test_log_text_is_shown_without_any_character_that_could_control_the_terminal(text):
    assert escape_text(text).isprintable()


def test_escape_sequences_in_log_text_become_visible_and_accents_stay():
    assert escape_text("ñ\x1b[2J\x9b\r\u202e") == r"ñ\x1b[2J\x9b\r\u202e"


@pytest.mark.parametrize(
    ("text", "expected"), [("90s", MINUTE - 90), ("2h", MINUTE - 7200), ("2026-12-30 02:16Z", MINUTE)]
)
def test_since_option_takes_an_age_or_a_time(text, expected):
    assert parse_since(text, MINUTE) == expected
