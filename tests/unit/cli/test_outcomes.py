"""No command exits with 0 unless its job was done, and the last line names the cause. ``table.py`` runs the cells."""

import re
import signal
from pathlib import Path

import pytest

from ..lock.control import Control, Run, ended, eventually
from ..stubs import NAMES, ROOT
from .table import COMMANDS, PROGRAMS, Cell, Outcome, create_folder, list_cells, run_command
from .table_nodes import DRUSH_OUTPUT, REASON, Fault

COMMAND_BY_NAME = {command.name: command for command in COMMANDS}
# Only their start is simulated.
PARTLY_SIMULATED = ("alert", "import", "update", "patch", "export", "clean", "copy", "promote", "undelete", "drill")
SINGLE_SURVIVOR = "this task is for a single surviving node"


def read_promised_nodes(command: str) -> str:
    """Return the nodes that a command needs according to the manual."""
    section = (ROOT / "docs/faulty-node.md").read_text().split("## Commands while a node is down")[1]
    row = re.search(rf"(?m)^\|.*`{command}`.*\| (.+) \|", section)
    return row[1] if row else "all"


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return create_folder(tmp_path_factory.mktemp("cluster"))


def for_each_cell(*columns: str) -> pytest.MarkDecorator:
    """The status has a test of its own: it takes no lock, changes nothing, and reports on nodes that are down."""
    return pytest.mark.parametrize(
        "cell", [cell for cell in list_cells(*columns) if cell.command.name != "status"], ids=str
    )


def assert_ending(outcome: Outcome, exit_code: int, *phrases: str) -> None:
    """Check the exit code, and that the last line has one of the ``phrases``."""
    assert "Traceback" not in outcome.output, outcome.output
    assert exit_code == 0 or "Done" not in outcome.output, outcome.output
    assert outcome.exit_code == exit_code, outcome.output
    assert any(phrase in outcome.last_line for phrase in phrases), outcome.output


def get_refusal_code(program: str) -> int:
    return 3 if program == "webha" else 1


@for_each_cell("no node reachable", "wrong SSH key")
def test_command_that_cannot_log_in_to_any_node_fails_and_names_the_nodes(folder: Path, cell: Cell) -> None:
    outcome = cell.run(folder)
    needed = NAMES[::2] if read_promised_nodes(cell.command.name) == "all but the named one" else NAMES
    assert_ending(outcome, 1, f"cannot log in to {', '.join(needed)}. Check the machines")
    assert ("Authentication error" in outcome.output) == (cell.column == "wrong SSH key")


@for_each_cell("one node down")
def test_with_one_node_down_the_commands_that_need_a_majority_go_on_and_the_others_stop(
    folder: Path, cell: Cell
) -> None:
    outcome = cell.run(folder)
    if cell.command.name == "deploy":  # the simulated nodes have no record; tests/lab/test_majority.py has one
        assert_ending(outcome, 1, "cannot log in to nodoha3.")
        assert "The first deploy needs all nodes" in outcome.last_line
    elif cell.command.name in PARTLY_SIMULATED:
        assert "This run left out nodoha3." in outcome.output
        assert outcome.has_reached_job, outcome.output
        return
    elif read_promised_nodes(cell.command.name) == "a majority":
        endings = (
            "restore point 0a1b2c3d",
            "To undo the restore:",
            "the release 2.0.0-aaaaaaaa runs",
            "same names",
            "is live",
            "The site is closed",
            "The site is open",
            *(["only once it has caught up"] if cell.command.name == "back" else []),
            *([DRUSH_OUTPUT.splitlines()[-1]] if cell.command.name == "drush" else []),
        )
        assert_ending(outcome, 0, *endings)
        assert ("restored the file" in outcome.output) == (cell.command.name == "restore")
        assert "This run left out nodoha3." in outcome.output
    elif read_promised_nodes(cell.command.name) == "the last one":
        assert_ending(outcome, get_refusal_code(cell.program), SINGLE_SURVIVOR)
    else:
        assert_ending(outcome, 1, "cannot log in to nodoha3.")
        assert ("needs all nodes" in outcome.last_line) == (read_promised_nodes(cell.command.name) == "all")
    assert outcome.has_reached_job == (outcome.exit_code == 0)


@for_each_cell("the named node down")
def test_command_gets_past_a_failed_login_only_if_the_manual_says_so(folder: Path, cell: Cell) -> None:
    outcome = cell.run(folder)
    has_stopped = "cannot log in to nodoha2." in outcome.last_line
    if cell.command.name == "back":  # a majority is enough, but not without the named node
        assert_ending(outcome, get_refusal_code(cell.program), "cannot log in to nodoha2: switch it on")
    assert has_stopped == (read_promised_nodes(cell.command.name) == "all"), outcome.output


@for_each_cell("held lock")
def test_command_is_refused_while_another_run_holds_the_cluster_lock_and_names_that_run(
    folder: Path, cell: Cell
) -> None:
    outcome = cell.run(folder)
    assert_ending(outcome, get_refusal_code(cell.program), "a run of ana@control")
    assert not outcome.has_changed


@for_each_cell("a node refuses")
def test_command_refused_by_a_check_on_a_node_prints_the_nodes_reason_once(folder: Path, cell: Cell) -> None:
    outcome = cell.run(folder)
    assert_ending(
        outcome, get_refusal_code(cell.program), SINGLE_SURVIVOR if cell.command.name == "recover" else REASON
    )
    assert outcome.last_line.count(REASON) <= 1
    assert outcome.last_line.count("refused") <= 1


@for_each_cell("a node drops out")
def test_command_fails_with_a_connection_error_if_a_node_disconnects_during_the_run(folder: Path, cell: Cell) -> None:
    if cell.command.name == "recover":
        assert_ending(cell.run(folder), get_refusal_code(cell.program), SINGLE_SURVIVOR)
    else:
        assert_ending(cell.run(folder), 1, "the connection ended: the node is off or out of reach")


def test_upgrade_started_with_pyinfra_names_the_node_that_disconnected_in_its_error(folder: Path) -> None:
    outcome = run_command(folder, Fault(drops=True), "pyinfra", COMMAND_BY_NAME["upgrade"], "-y")
    assert_ending(outcome, 1, "failed: stopped at nodoha2: ")


@for_each_cell("--limit without nodes", "--limit one node")
def test_command_fails_without_changes_if_the_limit_option_excludes_nodes(folder: Path, cell: Cell) -> None:
    outcome = cell.run(folder)
    assert_ending(outcome, 1, "--limit")
    assert not outcome.has_changed


@pytest.mark.parametrize("cell", [cell for cell in list_cells() if cell.command.name == "status"], ids=str)
def test_status_changes_nothing_and_exits_with_1_for_every_simulated_failure(folder: Path, cell: Cell) -> None:
    outcome = cell.run(folder)
    # The captured answers are those of one node, so even without a fault they are not healthy.
    is_blind = cell.column in ("no node reachable", "wrong SSH key", "--limit without nodes")
    assert_ending(outcome, 1, *(("cannot log in to", "--limit") if is_blind else ("not healthy",)))
    assert not outcome.has_changed


@pytest.mark.parametrize("program", PROGRAMS)
@pytest.mark.parametrize(
    "name", [name for name in COMMAND_BY_NAME if name != "deploy" and read_promised_nodes(name) == "a majority"]
)
def test_command_that_needs_a_majority_is_refused_if_a_running_node_rejects_the_ssh_key(
    folder: Path, name: str, program: str
) -> None:
    outcome = run_command(folder, Fault(wrong_key=NAMES[2:]), program, COMMAND_BY_NAME[name], "-y")
    assert_ending(outcome, get_refusal_code(program), "does not reach nodoha3, but it is running")
    assert not outcome.has_changed


@pytest.mark.parametrize("program", PROGRAMS)
def test_update_fails_with_a_connection_error_if_a_node_disconnects_during_the_initial_checks(
    folder: Path, program: str
) -> None:
    outcome = run_command(folder, Fault(drops_early=True), program, COMMAND_BY_NAME["update"], "-y")
    assert_ending(outcome, 1, "the connection ended")


@pytest.mark.parametrize(
    ("program", "typed", "exit_code", "phrase"),
    [
        ("webha", "n\n", 3, "Nothing was changed."),
        ("webha", "", 3, "add --yes"),
        ("pyinfra", "no\n", 1, "the run was not confirmed"),
        ("pyinfra", "", 1, "add -y"),
    ],
)
def test_command_changes_nothing_and_exits_with_an_error_if_the_user_does_not_confirm(
    folder: Path, program: str, typed: str, exit_code: int, phrase: str
) -> None:
    outcome = run_command(folder, Fault(down=NAMES[2:]), program, COMMAND_BY_NAME["backup"], typed=typed)
    assert_ending(outcome, exit_code, phrase)
    assert not outcome.has_changed


@pytest.mark.parametrize("program", PROGRAMS)
def test_dry_run_succeeds_only_if_the_nodes_are_reachable(folder: Path, program: str) -> None:
    outcome = run_command(folder, Fault(), program, COMMAND_BY_NAME["backup"], "--dry")
    assert (outcome.exit_code, outcome.has_changed, "Done" in outcome.output) == (0, False, False)
    assert "Backup: new restore point" in outcome.output
    outcome = run_command(folder, Fault(down=NAMES), program, COMMAND_BY_NAME["backup"], "--dry")
    assert_ending(outcome, 1, "cannot log in to")


@pytest.mark.parametrize("program", PROGRAMS)
def test_failed_drush_command_shows_its_full_output_and_exit_status(folder: Path, program: str) -> None:
    outcome = run_command(folder, Fault(fails=True), program, COMMAND_BY_NAME["drush"], "-y")
    assert_ending(outcome, 1, "nodoha: drush exited with status 2")
    assert f"\n{DRUSH_OUTPUT}\n" in outcome.output
    assert "refused" not in outcome.output.lower()


def test_task_file_names_in_drush_output_are_not_rewritten_as_webha_commands(folder: Path) -> None:
    assert f"\n{DRUSH_OUTPUT}\n" in run_command(folder, Fault(), "webha", COMMAND_BY_NAME["drush"]).output


def test_backup_fails_if_only_a_host_outside_the_cluster_is_reachable(tmp_path: Path) -> None:
    with (create_folder(tmp_path) / "inventory.py").open("a") as file:
        file.write("\nothers = [('monitor', {})]\n")
    assert_ending(
        run_command(tmp_path, Fault(down=NAMES), "webha", COMMAND_BY_NAME["backup"], "-y"), 1, "cannot log in"
    )


def test_resetting_openstack_resources_needs_no_node_login_only_if_limited_to_the_control_machine(folder: Path) -> None:
    reset = COMMAND_BY_NAME["reset"]
    outcome = run_command(folder, Fault(), "pyinfra", reset, "-y --layer cloud", limit="control")
    assert_ending(outcome, 0, "nothing is looked for in OpenStack")
    assert_ending(run_command(folder, Fault(down=NAMES), "pyinfra", reset, "-y --layer cloud"), 1, "cannot log in")


@pytest.fixture
def control(tmp_path: Path) -> Control:
    """A folder for deploy files of a test's own, whose config.py does what the package's does."""
    control = Control(tmp_path / "control", tmp_path / "nodes")
    with (control.place / "config.py").open("a") as file:
        file.write("from webha.run import command_line\ncommand_line.configure()\n")
    return control


def test_error_for_a_remote_command_that_fails_without_output_says_that_it_gave_no_message(control: Control) -> None:
    run = control.run('says(name="A step", command="[ $(basename $PWD) != nodoha2 ]")\n')
    assert run.err.endswith("--> Failed in A step:\n    [nodoha2] a command failed without a message\n")


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM], ids=lambda number: number.name)
def test_pyinfra_run_stopped_by_a_signal_exits_with_128_plus_the_signal_and_prints_interrupted(
    control: Control, number: int
) -> None:
    run = control.held()
    run.send_signal(number)
    eventually(lambda: control.locks() == [], run)
    control.go()
    result = ended(run)
    assert (result.code, result.err.splitlines()[-1][:12]) == (128 + number, "Interrupted.")


def test_deploy_exits_with_an_error_if_pyinfra_skipped_all_of_its_operations(control: Control) -> None:
    (control.place / "deploy.py").write_text(
        "from pyinfra.operations import server\nserver.shell(name='A job', commands='true', _if=lambda: False)\n"
    )
    run = ended(Run(control.place, control.nodes, "inventory.py", "deploy.py", "-y"))
    assert (run.code, run.err.endswith("skipped all of them\n")) == (1, True), run.err


@pytest.mark.parametrize("program", PROGRAMS)
def test_eviction_needs_no_login_to_the_evicted_node(folder: Path, program: str) -> None:
    outcome = run_command(folder, Fault(down=NAMES[1:2], refuses=True), program, COMMAND_BY_NAME["evict"], "-y")
    assert_ending(outcome, get_refusal_code(program), REASON)
    assert outcome.has_reached_job


@pytest.mark.parametrize("name", ["backup", "restore"])
def test_backup_or_restore_from_a_folder_that_declines_backups_leaves_the_timers_alone(folder: Path, name: str) -> None:
    outcome = run_command(folder, Fault(), "webha", COMMAND_BY_NAME[name], "-y --data backups=False")
    assert_ending(outcome, 3, "backups is False")
    assert not outcome.has_changed


@pytest.mark.parametrize("program", PROGRAMS)
def test_unconfirmed_restore_shows_its_point_and_stops_before_it_deploys_anything(folder: Path, program: str) -> None:
    outcome = run_command(folder, Fault(), program, COMMAND_BY_NAME["restore"]._replace(example=""), "-y")
    assert_ending(outcome, get_refusal_code(program), "To go on, repeat with")
    assert "This restores the site from the restore point 0a1b2c3d of 2026-01-01 03:00:00 UTC" in outcome.output
    assert not outcome.has_changed


def test_unconfirmed_restore_from_another_target_neither_deploys_it_nor_lists_the_old_points(folder: Path) -> None:
    restore = COMMAND_BY_NAME["restore"]._replace(example="")
    outcome = run_command(folder, Fault(), "webha", restore, "-y --data backup_target=/srv/other")
    assert_ending(outcome, 3, "To go on, repeat with")
    assert "cannot list the restore points in /srv/other yet" in outcome.output
    assert "0a1b2c3d" not in outcome.output
    assert not outcome.has_changed


def test_partial_restore_is_refused_if_the_nodes_would_read_another_repository_than_the_named_one(folder: Path) -> None:
    outcome = run_command(folder, Fault(), "webha", COMMAND_BY_NAME["restore"], "-y --data backup_target=/srv/other")
    assert_ending(outcome, 3, "the nodes back up to /srv/share/points, but backup_target is /srv/other")
    assert not outcome.has_changed


@pytest.mark.parametrize(
    ("fault", "options"),
    [(Fault(down=NAMES[2:]), "--part all"), (Fault(down=NAMES[2:]), ""), (Fault(evicted=NAMES[2:]), "")],
)
def test_whole_site_can_be_restored_without_a_node_and_the_undo_command_works_without_it_too(
    folder: Path, fault: Fault, options: str
) -> None:
    command = COMMAND_BY_NAME["restore"]._replace(example=f"{options} --confirm hacloud")
    outcome = run_command(folder, fault, "webha", command, "-y")
    assert_ending(outcome, 0, "To undo the restore: webha restore --point 4e5f6a7b --part all --confirm hacloud")


@pytest.mark.parametrize(
    "name", ["backup", "restore", "rollback", "deploy", "update", "export", "drill", "maintenance", "upgrade"]
)
def test_evicted_node_that_still_answers_is_left_out_or_named_in_a_refusal(folder: Path, name: str) -> None:
    outcome = run_command(folder, Fault(evicted=NAMES[2:]), "webha", COMMAND_BY_NAME[name], "-y")
    if name in PARTLY_SIMULATED:
        assert outcome.has_reached_job, outcome.output
    else:  # this is the first deploy
        is_possible = read_promised_nodes(name) == "a majority" and name != "deploy"
        assert outcome.exit_code == (0 if is_possible else 3), outcome.output
    assert "webha back nodoha3" in outcome.output
    assert not any(change.startswith("nodoha3") for change in outcome.changes)
