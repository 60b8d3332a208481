import subprocess
from shlex import quote

import pytest

from webha.ground import probe


def run_script(commands):
    result = subprocess.run(["sh", "-c", probe.build_script(commands)], capture_output=True, text=True, check=True)
    return result.stdout


def run_and_parse(commands):
    return probe.parse_answers(run_script(commands).splitlines())


def test_batch_of_shell_commands_returns_a_separate_result_for_each_command():
    answers = run_and_parse({"one": "echo 1", "two words": "echo 2; echo 3"})
    assert answers["one"] == probe.Answer("1", 0)
    assert answers["two words"] == probe.Answer("2\n3", 0)


@pytest.mark.parametrize(
    ("command", "text", "status"),
    [
        ("exit 7", "", 7),
        ("echo said; exit 3", "said", 3),
        ("echo wrong >&2; false", "wrong", 1),
        ("printf 'no newline at the end'", "no newline at the end", 0),
        ("printf '\\n  indented\\n\\n'", "\n  indented", 0),
        ("cat", "", 0),
        ("false; true", "", 0),
    ],
)
def test_result_of_a_batched_shell_command_holds_its_output_and_exit_status(command, text, status):
    assert run_and_parse({"it": command, "after": "echo yes"}) == {
        "it": probe.Answer(text, status),
        "after": probe.Answer("yes", 0),
    }


def test_failing_shell_command_in_a_batch_does_not_stop_the_following_commands():
    answers = run_and_parse({"bad": "exit 1", "worse": "cd /nonexistent", "good": "pwd"})
    assert not answers["bad"].ok
    assert not answers["worse"].ok
    assert answers["good"].ok


def test_cd_in_one_shell_command_of_a_batch_does_not_affect_the_next_command():
    assert run_and_parse({"one": "cd /usr", "two": "cd /; pwd"})["two"].text == "/"


def test_login_banners_are_ignored_when_parsing_the_output_of_batched_shell_commands():
    output = ["Welcome to Debian", *run_script({"one": "echo 1"}).splitlines(), "logout"]
    assert probe.parse_answers(output) == {"one": probe.Answer("1", 0)}


def test_missing_result_of_a_batched_shell_command_raises_an_error_instead_of_being_empty():
    with pytest.raises(probe.ProbeError, match="'one'"):
        probe.parse_answers([])["one"]


def test_truncated_output_of_a_batched_shell_command_is_never_parsed_as_a_complete_result():
    output = run_script({"one": "echo some text; echo more"}).rstrip("\n")
    for end in range(len(output)):
        try:
            answers = probe.parse_answers(output[:end].splitlines())
        except ValueError:
            continue
        assert "one" not in answers, output[:end]


def test_output_of_a_batched_shell_command_is_discarded_if_its_closing_delimiter_is_missing():
    answers = probe.parse_answers(
        [f"{probe.BEGIN_MARKER} one", "half", f"{probe.BEGIN_MARKER} two", "2", f"{probe.END_MARKER} two 0"]
    )
    assert set(answers) == {"two"}


def test_output_of_a_batched_shell_command_is_not_ended_by_another_commands_closing_delimiter():
    lines = [f"{probe.BEGIN_MARKER} one", f"{probe.END_MARKER} other 0", f"{probe.END_MARKER} one 0"]
    assert probe.parse_answers(lines)["one"].text == f"{probe.END_MARKER} other 0"


@pytest.mark.parametrize(("text", "word"), [("", None), (" \n", None), ("abc  -\n", "abc"), ("\n x y", "x")])
def test_get_first_word_returns_the_first_word_or_none_for_blank_output(text, word):
    assert probe.get_first_word(probe.Answer(text, 0)) == word


def test_splitting_a_shell_commands_output_into_lines_omits_blank_lines():
    assert probe.Answer("a\n\n  \nb", 0).lines == ["a", "b"]


@pytest.mark.parametrize(
    "warning",
    [
        "Warning: The unit file of mariadb.service changed on disk.",
        (
            "dpkg-query: warning: parsing file '/var/lib/dpkg/status' near line 9 package 'agent':\n"
            " missing 'Maintainer' field"
        ),
        "W: Target Packages is configured multiple times",
        "Dump was interrupted and may be inconsistent.",
        "PHP Deprecated:  Directive 'allow_url_include' is deprecated in Unknown on line 0",
        "[Sat Dec 26 17:00:00 2026] [so:warn] [pid 7] AH01574: module php_module is already loaded, skipping",
    ],
)
def test_batched_shell_command_result_omits_warnings_on_stderr_but_keeps_the_same_text_on_stdout(warning):
    answers = run_and_parse({"warned": f"echo {quote(warning)} >&2; echo 42", "data": f"echo {quote(warning)}"})
    assert answers == {"warned": probe.Answer("42", 0), "data": probe.Answer(warning, 0)}


def test_batched_shell_command_result_keeps_an_error_message_from_inside_a_pipeline():
    answer = run_and_parse({"it": "{ echo 'ls: Input/output error' >&2; echo first; } | head -n 5"})["it"]
    assert answer == probe.Answer("first\nls: Input/output error", 0)
