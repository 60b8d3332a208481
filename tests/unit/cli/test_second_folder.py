"""From an outdated folder, a command either does exactly what it does from a current one, or changes nothing."""

import re
from collections.abc import Callable
from functools import cache
from pathlib import Path

import pytest

from webha.ground.manifest import NODE_ARCHIVE

from ..converged import WRITES_RECORD
from ..stubs import NAMES
from .table import (
    LATER_VERSION,
    PROGRAMS,
    SECOND_FOLDERS,
    Cell,
    Outcome,
    create_folder,
    list_cells,
    run_command,
    run_in_second_folder,
)
from .table_nodes import Fault
from .test_outcomes import COMMAND_BY_NAME, assert_ending, get_refusal_code

# From the list in docs/team.md.
EMERGENCY_COMMANDS = (
    "status",
    "backup",
    "repair",
    "rollback",
    "evict",
    "maintenance",
    "back",
    "recover",
    "restore",
    "live",
    "close",
    "open",
)
REFUSALS = {
    "stale settings": (["deploy"], "alert_url,backup_target"),
    "stale secrets": (["deploy", "rotate"], "webha pull"),
    "no secrets": (["deploy", "rotate"], "webha pull"),
    "older version": (COMMAND_BY_NAME.keys() - EMERGENCY_COMMANDS, f"install {LATER_VERSION} or later"),
}
DEPLOY = COMMAND_BY_NAME["deploy"]
FULL_RESTORE = COMMAND_BY_NAME["restore"]._replace(example="--confirm hacloud")


@pytest.fixture(scope="module")
def parent(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("team")


@pytest.fixture(scope="module")
def run_from_current_folder(parent: Path) -> Callable[..., Outcome]:
    return cache(lambda command: run_in_second_folder(parent, "current", "webha", command, "-y"))


def list_changes(outcome: Outcome) -> set[str]:
    """Return the commands that the nodes got, without the parts that differ in every run."""
    changes = set()
    for script in outcome.changes:
        if "has its place in the cluster" in outcome.output and re.match(rf"(?s){NAMES[1]}: .*\.(pem|key) 6", script):
            continue  # without the CA's key, the replaced node gets another certificate
        has_new_content = WRITES_RECORD in script or re.search(r" webha .*\.(pem|key)\b", script)
        changes.add(
            re.sub(
                r"[\w+/=]{40,}" if has_new_content else r'\b[0-9a-f]{32}\b|"--yes", |_WEBHA_HINT_STYLE=.*?\}',
                "",
                script,
            )
        )
    return changes


def assert_same_work(outcome: Outcome, expected: Outcome) -> None:
    assert "Traceback" not in outcome.output, outcome.output
    assert (outcome.exit_code == 0) == (expected.exit_code == 0), outcome.output
    assert list_changes(outcome) == list_changes(expected), outcome.output


@pytest.mark.parametrize("cell", list(list_cells(*SECOND_FOLDERS)), ids=str)
def test_command_from_an_outdated_folder_changes_nothing_outside_its_job(parent, run_from_current_folder, cell: Cell):
    outcome = cell.run(parent)
    secrets = {path.name for path in parent.glob("second/secrets/*")}  # before the next run replaces that folder
    refused_commands, advice = REFUSALS[cell.column]
    if cell.command.name in refused_commands:
        assert_ending(outcome, get_refusal_code(cell.program), advice)
        assert not outcome.has_changed
    else:
        assert_same_work(outcome, run_from_current_folder(cell.command))
    if cell.column == "no secrets" and cell.command.name != "clean":  # a generated one would later pass for a change
        assert not {"ca.pem", "drupal_db_password", "drupal_admin_password", "backup_password"} & secrets
    if cell.column == "stale settings" and cell.command is not DEPLOY:
        assert "This folder differs from the cluster in " in outcome.output


@pytest.mark.parametrize("column", SECOND_FOLDERS[:3])
def test_full_restore_deploys_the_clusters_settings_and_secrets(parent, run_from_current_folder, column):
    outcome = run_in_second_folder(parent, column, "webha", FULL_RESTORE, "-y")
    assert outcome.exit_code == 0, outcome.output
    assert_same_work(outcome, run_from_current_folder(FULL_RESTORE))


def test_full_restore_from_an_older_version_names_the_restore_that_deploys_nothing(parent):
    assert_ending(run_in_second_folder(parent, "older version", "webha", FULL_RESTORE, "-y"), 3, "add --part all")


@pytest.mark.parametrize("name", ["backup", "restore", "rollback", "evict", "maintenance", "back"])
def test_emergency_command_keeps_the_programs_of_a_cluster_that_is_too_old_or_too_new(tmp_path, name):
    folder = create_folder(tmp_path)
    for version, is_replaced in (("0.5.0", False), ("0.7.0", True), (LATER_VERSION, False)):
        outcome = run_command(folder, Fault(version=version), "webha", COMMAND_BY_NAME[name], "-y")
        assert any(f" webha {NODE_ARCHIVE} 644" in script for script in outcome.changes) == is_replaced


def test_deploy_from_a_copy_of_the_folder_changes_nothing(run_from_current_folder):
    outcome = run_from_current_folder(DEPLOY)
    assert (outcome.exit_code, outcome.changes) == (0, [])
    assert "that change" not in outcome.output


def test_status_names_a_setting_that_the_folder_has_not_deployed_yet(parent, run_from_current_folder):
    status = COMMAND_BY_NAME["status"]
    run_in_second_folder(parent, "current", "webha", status, "")
    with (parent / "second/group_data/all.py").open("a") as settings:
        settings.write('backup_target = "/srv/typo"\n')
    outcome = run_command(parent / "second", Fault(state=str(parent / "nodes.pickle")), "webha", status, "")
    assert "This folder differs from the cluster in backup_target;" in outcome.output
    assert "The status expects the folder's values." in outcome.output
    assert "This folder differs" not in run_from_current_folder(status).output


def test_deploy_begins_with_the_settings_that_change_and_hides_their_secrets(parent):
    options = "--dry --data alert_url=https://chat.example.org/hooks/s3cret --data backup_at=02:00"
    outcome = run_in_second_folder(parent, "current", "webha", DEPLOY, options)
    assert outcome.output.startswith("Settings that change:\n")
    assert "backup_at: '01:00' -> '02:00'\n" in outcome.output
    assert "-> 'https://chat.example.org/[hidden]'" in outcome.output
    assert not outcome.has_changed


def test_deploy_turns_off_what_another_folder_has_turned_on_only_if_that_setting_is_named(parent):
    options = "-y --step backups --revert backup_at"
    assert not run_in_second_folder(parent, "stale settings", "webha", DEPLOY, options).has_changed
    outcome = run_in_second_folder(parent, "stale settings", "webha", DEPLOY, f"{options} --revert backup_target")
    assert outcome.exit_code == 0, outcome.output
    assert "changed     Backup: credentials, page gate and timers" in outcome.output


@pytest.mark.parametrize(("step", "exit_code"), [("drupal", 3), ("backups", 3), ("firewall", 0)])
def test_step_without_secrets_is_refused_only_if_it_would_replace_one(parent, step, exit_code):
    outcome = run_in_second_folder(parent, "no secrets", "webha", DEPLOY, f"-y --step {step}")
    assert (outcome.exit_code, outcome.changes) == (exit_code, []), outcome.output


@pytest.mark.parametrize("program", PROGRAMS)
@pytest.mark.parametrize("name", ["deploy", "status", "backup"])
@pytest.mark.parametrize(
    "mistake",
    [
        ("inventory.py", "nodes = []", "the inventory has no nodes"),
        ("inventory.py", "nodes = control = []", "the inventory has no nodes"),
        ("inventory.py", "nodes = nodes[:2]", "3 are needed"),
        ("group_data/all.py", "backup_at = 3", "backup_at is 3"),
    ],
)
def test_settings_and_inventory_are_checked_before_any_login(tmp_path, program, name, mistake):
    file, line, phrase = mistake
    with (create_folder(tmp_path) / file).open("a") as stream:
        stream.write(f"{line}\n")
    outcome = run_command(tmp_path, Fault(down=NAMES), program, COMMAND_BY_NAME[name], "-y")
    assert_ending(outcome, get_refusal_code(program), phrase)
    assert "Could not connect" not in outcome.output


def test_source_on_an_updates_command_line_is_not_recorded(run_from_current_folder):
    outcome = run_from_current_folder(COMMAND_BY_NAME["update"])
    assert (outcome.exit_code, WRITES_RECORD in str(outcome.changes)) == (0, False)
