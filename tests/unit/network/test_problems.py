"""What the deploy and the status say about the paths between nodes, and about failed logins."""

from types import SimpleNamespace

import pytest

from webha.network.decisions import find_path_problems
from webha.run.login_errors import advise_on_error, advise_on_session
from webha.status.hosts import list_path_problems
from webha_node.monitor.path_problems import describe_path
from webha_node.network.paths import PathReport

WORKING, NARROW = PathReport((), 0.2, 1500), PathReport((), 0.2, 1500, 1400)


@pytest.mark.parametrize(
    ("there", "back", "causes"),
    [
        (WORKING, WORKING, []),
        (NARROW, PathReport((), 0.2, 1400), []),
        (NARROW, WORKING, ["packets over 1400 bytes are lost between a and b, whose MTU is 1500"]),
        (PathReport(["4444"], 0.2, 1500), WORKING, ["a cannot connect to b at TCP 4444"]),
        (PathReport((), 0.2, 1500, is_udp_received=False), WORKING, ["b cannot connect to a at UDP 5405"]),
        (PathReport((), 11, 1500), WORKING, []),
        (
            PathReport((), 40, 1500),
            PathReport((), 41, 1500),
            ["a round trip between a and b takes 40 ms, which delays every write"],
        ),
    ],
)
def test_check_before_a_join_names_the_nodes_and_the_cause(there, back, causes):
    problems = find_path_problems({("a", "b"): there, ("b", "a"): back}, 5405)
    assert [problem.text.rpartition(": ")[0] for problem in problems] == causes


def build_status(source, target, evicted=""):
    return SimpleNamespace(
        problems=list(describe_path(source, target, NARROW)), recorded=SimpleNamespace(evicted_node=evicted)
    )


def test_status_reports_a_path_once_and_only_between_members_that_answer():
    [problem] = list_path_problems({"a": build_status("a", "b"), "b": build_status("b", "a")})
    assert (problem.code, problem.nodes) == ("path-mtu", ("a", "b"))
    assert "interfaces to 1400" in problem.advice
    assert list_path_problems({"a": build_status("a", "b")}) == []
    assert list_path_problems({"a": build_status("a", "b", evicted="b"), "b": build_status("b", "a")}) == []


def test_changed_host_key_gets_the_command_that_removes_it():
    advice = advise_on_error("web1", "SSH host key error (Host key for 192.0.2.1 does not match.)", 2222, "my hosts")
    assert advice.endswith("run ssh-keygen -R '[192.0.2.1]:2222' -f 'my hosts'")


def test_starved_node_is_told_from_a_wrong_inventory():
    assert "load, memory and disk" in advise_on_error("web1", "SSH error (Error reading SSH protocol banner)")
    assert advise_on_error("web1", "Could not connect (timed out)") == ""


@pytest.mark.parametrize(
    ("advise", "error", "advice"),
    [
        (advise_on_error, "Authentication error (username=root) (Authentication failed.)", "has refused the key"),
        (
            advise_on_error,
            "SSH error (StrictPolicy: No host key for web1 found in known_hosts)",
            "key of web1 is unknown",
        ),
        (advise_on_session, "WARNING: Your password has expired.\nPassword change required", "has expired"),
        (advise_on_session, "This account is currently not available.\n", "no login shell"),
        (advise_on_session, "sudo: a password is required\n", "NOPASSWD"),
    ],
)
def test_node_that_answers_but_refuses_the_login_is_not_taken_for_one_that_is_off(advise, error, advice):
    assert advice in advise("web1", error)
