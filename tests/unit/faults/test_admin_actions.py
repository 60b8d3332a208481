"""How the benchmarks of admin actions and of machine variants evaluate their results."""

import pytest

from lab.layout import LabError
from lab.variant import PLAIN, VARIANTS
from tests.faults import admin_actions, node_commands, variants
from tests.faults.catalogue import FAULTS
from tests.faults.fault_actions import NotDoneError, Scene
from tests.faults.fault_series import has_passed, summarize_runs

SCENE = ("nodoha2", ("nodoha", "nodoha3"))


def make_run(name="logrotate", **overrides):
    return {"fault": name, "outcome": "whole", "gap_s": 0.2, "errors": 0, "requests": 200, "notes": []} | overrides


def test_admin_action_benchmark_reports_the_worst_result_of_repeated_runs():
    actions = admin_actions.summarize_actions([
        make_run(),
        make_run(errors=3, gap_s=1.5, missing={"nodoha": 1}, notes=["masked"]),
        make_run(outcome="not whole: x", errors=1),
        make_run(),
        make_run("detach"),
    ])  # fmt: skip
    assert actions["logrotate"] == {
        "outcome": "not whole: x",
        "requests": 800,
        "failed": 3,
        "gap_s": 1.5,
        "lost_writes": 1,
        "notes": ["masked"],
    }
    assert actions["detach"]["failed"] == 0


def test_benchmark_summary_does_not_report_an_admin_action_that_never_started_as_a_success():
    assert (
        admin_actions.summarize_actions([{"fault": "detach", "outcome": "not begun: x"}])["detach"]["outcome"]
        == "not begun: x"
    )


def test_benchmark_scenarios_for_admin_actions_and_for_failures_never_share_a_name():
    assert not set(admin_actions.ADMIN_ACTIONS) & set(FAULTS)
    assert {"restart-apache", "logrotate", "reinstall-corosync", "reinstall-all", "detach"} <= set(
        admin_actions.ADMIN_ACTIONS
    )


@pytest.fixture
def sent_commands(monkeypatch):
    """Record each command with its node. Commands that mention apache2 fail with "masked"."""
    commands = []

    def try_command(name, command, seconds):
        assert seconds
        commands.append((name, command))
        return f"{name}: {command}: exit code 1: masked" if "apache2" in command else ""

    monkeypatch.setattr(node_commands, "try_command", try_command)
    monkeypatch.setattr(node_commands, "query_node", lambda *_: "3")
    return commands


def test_failed_admin_command_is_noted_without_aborting_the_benchmark(sent_commands):
    scene = Scene(*SCENE)
    admin_actions.ADMIN_ACTIONS["restart-apache"].strike(scene)
    assert scene.notes == ["nodoha2: systemctl restart apache2: exit code 1: masked"]
    assert sent_commands == [("nodoha2", "systemctl restart apache2")]


def test_benchmarked_admin_action_is_aborted_if_its_preparation_command_fails(sent_commands):
    admin_actions.run_prerequisite("true")(Scene(*SCENE))
    with pytest.raises(NotDoneError, match="masked"):
        admin_actions.run_prerequisite("apache2 -t")(Scene(*SCENE))
    assert len(sent_commands) == 2


def test_maintenance_benchmark_stops_pacemaker_on_all_nodes_before_starting_it_on_any(sent_commands):
    scene = Scene(*SCENE)
    admin_actions.detach_cluster(scene)
    assert scene.notes == []
    commands = [command for _, command in sent_commands]
    assert commands[0].endswith("maintenance-mode --update true")
    assert commands[1:4] == ["systemctl stop pacemaker corosync"] * 3
    assert commands[4:7] == ["systemctl start corosync pacemaker"] * 3
    assert commands[7].endswith("maintenance-mode --delete")
    assert {name for name, _ in sent_commands[1:4]} == {"nodoha", "nodoha2", "nodoha3"}


def test_maintenance_benchmark_ends_maintenance_mode_even_if_a_node_stays_offline(sent_commands, monkeypatch):
    def wait(*_):
        raise NotDoneError("after 120 s still not: all nodes online again")

    monkeypatch.setattr(admin_actions, "wait", wait)
    with pytest.raises(NotDoneError):
        admin_actions.detach_cluster(Scene(*SCENE))
    assert sent_commands[-1][1].endswith("--delete")


def test_benchmark_summary_reports_the_highest_error_count_of_all_runs():
    fields = {"two_owners_s": 0.0}
    assert (
        summarize_runs([make_run(errors=2, **fields), make_run(errors=5, **fields)])["logrotate"]["errors_worst"] == 5
    )


@pytest.mark.parametrize(
    ("result", "is_expected_to_pass"),
    [
        ({"runs": [make_run(audit=[])], "at_the_end": []}, True),
        ({"runs": [make_run(audit=["x"])], "at_the_end": []}, False),
        ({"runs": [make_run(outcome="not whole: x")], "at_the_end": []}, False),
        ({"runs": [make_run()], "at_the_end": ["x"]}, False),
    ],
)
def test_failure_benchmark_passes_only_if_the_cluster_recovered_and_later_checks_found_no_problem(
    result, is_expected_to_pass
):
    assert has_passed(result) is is_expected_to_pass


PASSING_RESULT = {"second_run_changes": 0, "healthy": True, "healthy_again": True, "sound": True, "lost_writes": 0}


@pytest.mark.parametrize(
    "change",
    [
        {"failed": "x"},
        {"second_run_changes": 1},
        {"second_run_changes": None},
        {"healthy": False},
        {"healthy_again": False},
        {"sound": False},
        {"lost_writes": 1},
    ],
)
def test_deploy_benchmark_on_customised_machines_passes_only_if_every_check_passed(change):
    assert variants.has_variant_passed(PASSING_RESULT)
    assert not variants.has_variant_passed(PASSING_RESULT | change)


def test_deploy_benchmark_on_customised_machines_keeps_its_partial_results_if_the_deploy_fails(
    sent_commands, monkeypatch, tmp_path
):
    monkeypatch.setattr(variants, "run_command", lambda *_: "")
    monkeypatch.setattr(variants, "time_pyinfra_run", lambda *_: (_ for _ in ()).throw(LabError("pyinfra failed")))
    result = variants.measure(VARIANTS["used"], "trixie", "document", tmp_path)
    assert (result["variant"], result["failed"]) == ("used", "pyinfra failed")
    assert "up_s" in result
    assert sent_commands == [("nodoha", "systemctl stop mariadb")]
    assert not variants.has_variant_passed(result)


def test_deploy_benchmark_defaults_to_hardened_spanish_locale_and_previously_used_machines():
    assert [*variants._DEFAULT, PLAIN] == ["hardened", "spanish", "used", "plain"]
