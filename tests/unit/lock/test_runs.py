"""The cluster lock in runs of pyinfra's real command line against three fake nodes."""

import json
import signal
import time

import pytest

from lab.patience import scale_timeout

from ..stubs import NAMES
from .control import CHANGE, Control, ended, eventually, killed

FIRST, SECOND, THIRD = NAMES
TAKEOVER = ("--data", "takeover=True")


@pytest.fixture
def control(tmp_path):
    return Control(tmp_path / "here", tmp_path / "nodes")


@pytest.fixture
def other_control(tmp_path, control):
    return Control(tmp_path / "there", control.nodes)


def list_lock_files(control):
    """Return the files in the nodes' lock directories, except the journals."""
    return [str(path) for name in NAMES for path in (control.nodes / name).glob("webha/*") if path.name != "journal"]


def list_nodes_with_lock_dir(control):
    return [name for name in NAMES if (control.nodes / name / "webha").exists()]


def read_journal(control, name=FIRST):
    return [json.loads(line) for line in control.journal(name)]


def test_finished_run_records_its_changes_in_the_deploy_history_on_every_node_and_leaves_no_lock(control):
    result = control.run()
    assert result.code == 0, result.err
    assert list_lock_files(control) == []
    (line,) = {text for name in NAMES for text in control.journal(name)}
    entry = json.loads(line)
    assert (entry["result"], entry["changed"], entry["unfinished"]) == ("done", {"A change": list(NAMES)}, {})
    assert (entry["run"]["folder"], entry["run"]["task"]) == (str(control.place), "task.py")
    folder = control.nodes / FIRST / "webha"
    assert ((folder / "journal").stat().st_mode & 0o777, folder.stat().st_mode & 0o777) == (0o640, 0o755)
    # The lock is read during preparation, and on the first node again before the second operation.
    lock_queries = [(control.nodes / name / "commands").read_text().count("@@webha-begin lock") for name in NAMES]
    assert lock_queries == [2, 1, 1]


def test_run_without_changes_does_not_count_locking_as_a_change_and_leaves_no_lock_directory(control):
    totals = json.loads(control.run("", "--json").out)["results"]["totals"]
    assert (totals["success"], totals["error"], totals["no_change"]) == (0, 0, len(NAMES))
    assert list_nodes_with_lock_dir(control) == []


@pytest.mark.parametrize(("arguments", "typed"), [(["--dry"], ""), ([], "no\n")])
def test_dry_run_or_run_declined_at_the_prompt_checks_the_deploy_lock_but_does_not_acquire_it(
    control, arguments, typed
):
    assert control.run(CHANGE, *arguments, yes=False, typed=typed).code == 0
    commands = "".join((control.nodes / name / "commands").read_text() for name in NAMES)
    assert "base64 -w0" in commands, "the lock was read"
    assert "base64 -d >" not in commands
    assert list_nodes_with_lock_dir(control) == []


def test_second_run_is_refused_before_any_change_while_the_first_holds_the_lock(control, other_control):
    run = control.held()
    assert control.locks() == list(NAMES)
    refused = other_control.run()
    control.go()
    assert refused.code == 1
    assert "Traceback" not in refused.err
    assert "nothing was changed on any node:\n    a run of " in refused.err
    assert f" from {control.place} (task.py, pid {run.pid}, " in refused.err
    assert " holds the cluster's lock since " in refused.err
    assert "wait for it (--data wait=SECONDS); if it is dead: --data takeover=True" in refused.err
    assert "Beginning operation run" not in refused.err
    assert ended(run).code == 0


def test_run_is_refused_if_another_acquired_the_lock_while_it_waited_at_the_prompt(control, other_control):
    """The second run waits at pyinfra's prompt while the first one acquires the lock."""
    prompting = other_control.start(CHANGE, yes=False)
    command_logs = [control.nodes / name / "commands" for name in NAMES]
    eventually(lambda: all(path.exists() for path in command_logs), prompting)
    time.sleep(1)
    run = control.held()
    refused = ended(prompting, "\n")
    assert refused.code == 1
    assert "nothing was changed on any node:\n    a run of " in refused.err
    assert not (control.nodes / FIRST / "changed").exists()
    assert control.locks() == list(NAMES)
    control.go()
    assert ended(run).code == 0
    assert list_lock_files(control) == []


def test_lock_of_a_killed_run_stays_until_takeover_is_given_on_the_command_line(control, other_control):
    killed(control.held())
    control.go()
    data = other_control.place / "group_data/all.py"
    data.write_text(data.read_text() + "takeover = True\n")
    assert other_control.run().code == 1
    assert control.locks() == list(NAMES)
    result = other_control.run("", *TAKEOVER)
    assert result.code == 0, result.err
    assert result.err.count(f"Replaced the lock on {', '.join(NAMES)} of a run of ") == 1
    assert list_lock_files(control) == []
    for name in NAMES:
        ((took,),) = [entry["took"] for entry in read_journal(control, name)]
        assert took["run"]["folder"] == str(control.place)
    assert "Replaced" not in other_control.run("", *TAKEOVER).err, "there is nothing to take over any more"


def test_a_run_whose_lock_was_taken_over_stops_before_its_next_operation(control, other_control):
    run = control.held(CHANGE)
    run.send_signal(signal.SIGSTOP)
    other = other_control.start(
        'says(name="Another", command="touch other; until [ -e ../on ]; do sleep 0.05; done")\n', *TAKEOVER
    )
    eventually((control.nodes / THIRD / "other").exists, other)
    control.go()
    run.send_signal(signal.SIGCONT)
    stopped = ended(run)
    assert stopped.code == 1
    assert "this run has lost the lock and stops here: a run of " in stopped.err
    assert str(other_control.place) in stopped.err
    assert not (control.nodes / FIRST / "changed").exists()
    assert control.locks() == list(NAMES), "the other run's lock stays"
    (control.nodes / "on").touch()
    assert ended(other).code == 0
    assert [entry["result"] for entry in read_journal(control)] == ["displaced", "done"]


@pytest.mark.parametrize("signal_number", [signal.SIGINT, signal.SIGHUP])
def test_run_interrupted_by_a_signal_releases_the_cluster_lock_at_once(control, signal_number):
    """The lock is released even though pyinfra's pool is full and still waits for commands on the nodes."""
    run = control.held()
    run.send_signal(signal_number)
    eventually(lambda: control.locks() == [], run)
    control.go()
    assert "Traceback" not in ended(run).err
    assert list_lock_files(control) == []
    (entry,) = read_journal(control)
    assert (entry["result"], entry["unfinished"]) == ("interrupted", {"It lasts": list(NAMES)})


def test_run_interrupted_while_acquiring_the_lock_releases_the_nodes_already_locked(control, other_control):
    (control.nodes / SECOND / "slow").touch()
    run = control.start()
    command_log = control.nodes / SECOND / "commands"  # the first node has answered by then
    eventually(lambda: command_log.exists() and "base64 -d >" in command_log.read_text(), run)
    assert control.locks() == [FIRST]
    lock = (control.nodes / FIRST / "webha/lock").read_bytes()
    assert "Traceback" not in killed(run, signal.SIGINT).err
    assert list_lock_files(control) == []
    assert not (control.nodes / FIRST / "changed").exists()
    (control.nodes / SECOND / "slow").unlink()
    (control.nodes / SECOND / "webha").mkdir(exist_ok=True)
    (control.nodes / SECOND / "webha/lock").write_bytes(lock)  # the slow node wrote the lock after all
    assert other_control.run().code == 0
    assert list_lock_files(control) == []


def test_failed_run_releases_the_lock_and_records_changed_and_unfinished_operations_in_the_history(control):
    failed = control.run(CHANGE + 'says(name="It fails", command="[ $(basename $PWD) != nodoha2 ]")\n')
    assert failed.code == 1
    assert list_lock_files(control) == []
    (entry,) = read_journal(control, SECOND)
    assert entry["result"] == "failed"
    assert entry["changed"] == {"A change": list(NAMES), "It fails": [FIRST, THIRD]}
    assert entry["unfinished"] == {"It fails": [SECOND]}


def test_run_stopped_by_a_safety_check_releases_the_lock_and_does_not_record_that_check_as_a_change(control):
    assert control.run(CHANGE + 'refuses(name="It refuses")\n').code == 1
    (entry,) = read_journal(control)
    assert (entry["result"], list(entry["changed"]), entry["unfinished"]) == ("refused", ["A change"], {})
    assert list_lock_files(control) == []


@pytest.mark.parametrize("body", [CHANGE, ""], ids=["changed", "unchanged"])
def test_lock_left_on_an_unreachable_node_is_removed_by_the_next_run(control, other_control, body):
    run = control.start(f"{body}waits(name='Waits', file='{control.nodes / 'go'}')\n")
    eventually(
        lambda: control.locks() == list(NAMES) and (control.nodes / THIRD / "changed").exists() == bool(body), run
    )
    (control.nodes / THIRD / "gone").touch()
    control.go()
    begin = time.monotonic()
    result = ended(run)
    assert time.monotonic() - begin < scale_timeout(15)
    assert "Cannot remove the cluster's lock on nodoha3: the next run removes it." in result.err
    assert control.locks() == [THIRD]
    (control.nodes / THIRD / "gone").unlink()
    following = other_control.run("")
    assert following.code == 0, following.err
    assert "Replaced the lock on nodoha3 of a run of " in following.err
    assert list_lock_files(control) == []


def test_node_that_dies_during_a_run_is_named_with_advice_to_run_again(control):
    failed = control.run(
        CHANGE + 'says(name="It dies", command="[ $(basename $PWD) != nodoha3 ] || { touch gone; false; }")\n'
    )
    assert failed.code == 1
    assert "nodoha3 did not answer at the end of this run. When every node answers, run the same" in failed.err


def test_run_is_refused_by_a_corrupt_lock_file_but_can_take_it_over(control):
    (control.nodes / SECOND / "webha").mkdir()
    (control.nodes / SECOND / "webha/lock").write_bytes(b"\xff\x00 nonsense")
    refused = control.run()
    assert refused.code == 1
    assert "nodoha2: /var/lib/webha/lock is not a valid lock file; the cluster counts as locked" in refused.err
    assert control.run("", *TAKEOVER).code == 0
    assert list_lock_files(control) == []


def test_run_with_takeover_is_still_refused_if_a_nodes_lock_is_unreadable(control):
    (control.nodes / SECOND / "webha/lock").mkdir(parents=True)
    refused = control.run(CHANGE, *TAKEOVER)
    assert refused.code == 1
    assert "nodoha2: cannot read /var/lib/webha/lock, so another run may hold the cluster's lock" in refused.err


def test_run_shows_the_nodes_error_if_the_lock_cannot_be_created(control):
    (control.nodes / SECOND / "webha").touch(0o755)
    refused = control.run()
    assert refused.code == 1
    assert "nothing was changed on any node:\n    cannot create the cluster's lock on nodoha2: mkdir: " in refused.err
    assert control.locks() == []


def test_run_without_root_takes_no_lock_and_is_refused_if_only_some_nodes_have_root(control):
    for name in NAMES:
        (control.nodes / name / "powerless").touch()
    assert control.run().code == 0
    assert list_nodes_with_lock_dir(control) == []
    for name in (FIRST, SECOND):
        (control.nodes / name / "powerless").unlink()
    refused = control.run()
    assert refused.code == 1
    assert "cannot create the cluster's lock on nodoha3: commands do not run as root there" in refused.err
    assert list_nodes_with_lock_dir(control) == []


def test_run_that_asks_to_delete_the_deploy_history_deletes_it_only_if_the_run_succeeds(control):
    assert (
        control.run(f'{CHANGE}deploy_lock.remove_journal_on_success()\nsays(name="It fails", command="false")\n').code
        == 1
    )
    assert len(read_journal(control)) == 1
    assert control.run(f"{CHANGE}deploy_lock.remove_journal_on_success()\n").code == 0
    assert list_nodes_with_lock_dir(control) == []
