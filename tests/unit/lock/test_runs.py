"""Runs of pyinfra's own command line, with the lock of three nodes: who goes on, who is refused, what is left."""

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
def here(tmp_path):
    return Control(tmp_path / "here", tmp_path / "nodes")


@pytest.fixture
def there(tmp_path, here):
    return Control(tmp_path / "there", here.nodes)


def left(control):
    """Return what is left of the lock, the journal apart."""
    return [str(path) for name in NAMES for path in (control.nodes / name).glob("webha/*") if path.name != "journal"]


def folders(control):
    return [name for name in NAMES if (control.nodes / name / "webha").exists()]


def told(control, name=FIRST):
    return [json.loads(line) for line in control.journal(name)]


def test_finished_run_leaves_a_journal_entry_of_its_changes_on_every_node_and_no_lock(here):
    done = here.run()
    assert done.code == 0, done.err
    assert left(here) == []
    (line,) = {one for name in NAMES for one in here.journal(name)}
    said = json.loads(line)
    assert (said["result"], said["changed"], said["unfinished"]) == ("done", {"A change": list(NAMES)}, {})
    assert (said["run"]["folder"], said["run"]["task"]) == (str(here.place), "task.py")
    folder = here.nodes / FIRST / "webha"
    assert ((folder / "journal").stat().st_mode & 0o777, folder.stat().st_mode & 0o777) == (0o640, 0o755)
    # While it prepares; on the first node once more, before the second operation.
    looks = [(here.nodes / name / "commands").read_text().count("@@webha-begin lock") for name in NAMES]
    assert looks == [2, 1, 1]


def test_run_without_changes_counts_no_lock_operation_and_leaves_no_lock_directory(here):
    totals = json.loads(here.run("", "--json").out)["results"]["totals"]
    assert (totals["success"], totals["error"], totals["no_change"]) == (0, 0, len(NAMES))
    assert folders(here) == []


@pytest.mark.parametrize(("words", "typed"), [(["--dry"], ""), ([], "no\n")])
def test_dry_or_declined_run_checks_the_cluster_lock_but_does_not_acquire_it(here, words, typed):
    assert here.run(CHANGE, *words, yes=False, typed=typed).code == 0
    commands = "".join((here.nodes / name / "commands").read_text() for name in NAMES)
    assert "base64 -w0" in commands, "it looked"
    assert "base64 -d" not in commands
    assert folders(here) == []


def test_second_run_is_refused_before_any_change_while_the_first_holds_the_lock(here, there):
    run = here.held()
    assert here.locks() == list(NAMES)
    refused = there.run()
    here.go()
    assert refused.code == 1
    assert "Traceback" not in refused.err
    assert "nothing was changed on any node:\n    a run of " in refused.err
    assert f" from {here.place} (task.py, pid {run.pid}, " in refused.err
    assert " holds the cluster's lock since " in refused.err
    assert "wait for it; if it is dead: --data takeover=True" in refused.err
    assert "Beginning operation run" not in refused.err
    assert ended(run).code == 0


def test_run_is_refused_if_another_acquired_the_lock_while_it_waited_at_the_prompt(here, there):
    """The second one waits at pyinfra's question while the first one takes the lock."""
    asked = there.start(CHANGE, yes=False)
    looked = [here.nodes / name / "commands" for name in NAMES]
    eventually(lambda: all(one.exists() for one in looked), asked)
    time.sleep(1)
    run = here.held()
    refused = ended(asked, "\n")
    assert refused.code == 1
    assert "nothing was changed on any node:\n    a run of " in refused.err
    assert not (here.nodes / FIRST / "changed").exists()
    assert here.locks() == list(NAMES)
    here.go()
    assert ended(run).code == 0
    assert left(here) == []


def test_lock_of_a_killed_run_stays_until_takeover_is_given_on_the_command_line(here, there):
    killed(here.held())
    here.go()
    data = there.place / "group_data/all.py"
    data.write_text(data.read_text() + "takeover = True\n")
    assert there.run().code == 1
    assert here.locks() == list(NAMES)
    done = there.run("", *TAKEOVER)
    assert done.code == 0, done.err
    assert done.err.count(f"Replaced the lock on {', '.join(NAMES)} of a run of ") == 1
    assert left(here) == []
    for name in NAMES:
        ((took,),) = [said["took"] for said in told(here, name)]
        assert took["run"]["folder"] == str(here.place)
    assert "Replaced" not in there.run("", *TAKEOVER).err, "there is nothing to take over any more"


def test_a_run_whose_lock_was_taken_over_stops_before_its_next_operation(here, there):
    run = here.held(CHANGE)
    run.send_signal(signal.SIGSTOP)
    other = there.start(
        'says(name="Another", command="touch other; until [ -e ../on ]; do sleep 0.05; done")\n', *TAKEOVER
    )
    eventually((here.nodes / THIRD / "other").exists, other)
    here.go()
    run.send_signal(signal.SIGCONT)
    stopped = ended(run)
    assert stopped.code == 1
    assert "this run has lost the lock and stops here: a run of " in stopped.err
    assert str(there.place) in stopped.err
    assert not (here.nodes / FIRST / "changed").exists()
    assert here.locks() == list(NAMES), "the other's stays"
    (here.nodes / "on").touch()
    assert ended(other).code == 0
    assert [said["result"] for said in told(here)] == ["displaced", "done"]


@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGHUP])
def test_run_interrupted_by_a_signal_releases_the_cluster_lock_at_once(here, how):
    """Although pyinfra itself waits for what it began on the nodes: its pool is full."""
    run = here.held()
    run.send_signal(how)
    eventually(lambda: here.locks() == [], run)
    here.go()
    assert "Traceback" not in ended(run).err
    assert left(here) == []
    (said,) = told(here)
    assert (said["result"], said["unfinished"]) == ("interrupted", {"It lasts": list(NAMES)})


def test_run_interrupted_while_acquiring_the_lock_releases_the_nodes_already_locked(here, there):
    (here.nodes / SECOND / "slow").touch()
    run = here.start()
    asked = here.nodes / SECOND / "commands"  # the first has answered by then
    eventually(lambda: asked.exists() and "base64 -d >" in asked.read_text(), run)
    assert here.locks() == [FIRST]
    lock = (here.nodes / FIRST / "webha/lock").read_bytes()
    assert "Traceback" not in killed(run, signal.SIGINT).err
    assert left(here) == []
    assert not (here.nodes / FIRST / "changed").exists()
    (here.nodes / SECOND / "slow").unlink()
    (here.nodes / SECOND / "webha").mkdir(exist_ok=True)
    (here.nodes / SECOND / "webha/lock").write_bytes(lock)  # it made it after all
    assert there.run().code == 0
    assert left(here) == []


def test_failed_run_releases_the_lock_and_journals_its_changed_and_unfinished_operations(here):
    failed = here.run(CHANGE + 'says(name="It fails", command="[ $(basename $PWD) != nodoha2 ]")\n')
    assert failed.code == 1
    assert left(here) == []
    (said,) = told(here, SECOND)
    assert said["result"] == "failed"
    assert said["changed"] == {"A change": list(NAMES), "It fails": [FIRST, THIRD]}
    assert said["unfinished"] == {"It fails": [SECOND]}


def test_refused_run_releases_the_lock_and_does_not_journal_the_refusal_as_a_change(here):
    assert here.run(CHANGE + 'refuses(name="It refuses")\n').code == 1
    (said,) = told(here)
    assert (said["result"], list(said["changed"]), said["unfinished"]) == ("refused", ["A change"], {})
    assert left(here) == []


@pytest.mark.parametrize("body", [CHANGE, ""], ids=["changed", "unchanged"])
def test_lock_left_on_an_unreachable_node_is_removed_by_the_next_run(here, there, body):
    run = here.start(f"{body}waits(name='Waits', file='{here.nodes / 'go'}')\n")
    eventually(lambda: here.locks() == list(NAMES) and (here.nodes / THIRD / "changed").exists() == bool(body), run)
    (here.nodes / THIRD / "gone").touch()
    here.go()
    begin = time.monotonic()
    done = ended(run)
    assert time.monotonic() - begin < scale_timeout(15)
    assert "Cannot remove the cluster's lock on nodoha3: the next run removes it." in done.err
    assert here.locks() == [THIRD]
    (here.nodes / THIRD / "gone").unlink()
    following = there.run("")
    assert following.code == 0, following.err
    assert "Replaced the lock on nodoha3 of a run of " in following.err
    assert left(here) == []


def test_node_that_dies_during_a_run_is_named_with_advice_to_run_again(here):
    failed = here.run(
        CHANGE + 'says(name="It dies", command="[ $(basename $PWD) != nodoha3 ] || { touch gone; false; }")\n'
    )
    assert failed.code == 1
    assert "nodoha3 did not answer at the end of this run. When every node answers, run the same" in failed.err


def test_run_is_refused_by_a_corrupt_lock_file_but_can_take_it_over(here):
    (here.nodes / SECOND / "webha").mkdir()
    (here.nodes / SECOND / "webha/lock").write_bytes(b"\xff\x00 nonsense")
    refused = here.run()
    assert refused.code == 1
    assert "nodoha2: /var/lib/webha/lock is not a valid lock file; the cluster counts as locked" in refused.err
    assert here.run("", *TAKEOVER).code == 0
    assert left(here) == []


def test_run_with_takeover_is_still_refused_if_a_nodes_lock_is_unreadable(here):
    (here.nodes / SECOND / "webha/lock").mkdir(parents=True)
    refused = here.run(CHANGE, *TAKEOVER)
    assert refused.code == 1
    assert "nodoha2: cannot read /var/lib/webha/lock, so another run may hold the cluster's lock" in refused.err


def test_run_shows_the_nodes_error_if_the_lock_cannot_be_created(here):
    (here.nodes / SECOND / "webha").touch(0o755)
    refused = here.run()
    assert refused.code == 1
    assert "nothing was changed on any node:\n    cannot create the cluster's lock on nodoha2: mkdir: " in refused.err
    assert here.locks() == []


def test_run_without_root_takes_no_lock_and_is_refused_if_only_some_nodes_have_root(here):
    for name in NAMES:
        (here.nodes / name / "powerless").touch()
    assert here.run().code == 0
    assert folders(here) == []
    for name in (FIRST, SECOND):
        (here.nodes / name / "powerless").unlink()
    refused = here.run()
    assert refused.code == 1
    assert "cannot create the cluster's lock on nodoha3: commands do not run as root there" in refused.err
    assert folders(here) == []


def test_run_that_asks_to_remove_the_journal_removes_it_only_on_success(here):
    assert (
        here.run(f'{CHANGE}deploy_lock.remove_journal_on_success()\nsays(name="It fails", command="false")\n').code == 1
    )
    assert len(told(here)) == 1
    assert here.run(f"{CHANGE}deploy_lock.remove_journal_on_success()\n").code == 0
    assert folders(here) == []
