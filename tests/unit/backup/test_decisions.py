"""Decisions on creating a backup repository and restoring a site, and the backup problems in the status."""

from dataclasses import replace

import pytest

from webha.backup.decisions import (
    decide_repository_init,
    decide_restore,
)
from webha.backup.health import describe_last_backup, find_backup_problems
from webha.backup.state import BackupFailure, BackupState, BinlogBackup, DrillResult, LastBackup
from webha.ground.problem import list_messages
from webha.site.state import SiteState
from webha_node.monitor.conditions import TARGET_FULL_PERCENT

NOW = 1_800_000_000.0
NAMES = ("a", "b", "c")
LAST_BACKUP = LastBackup("0a1b2c3d", "b", NOW - 3600, NOW - 3610, "", 10, 5, 3, 7, 1_000_000)
HEALTHY = BackupState(
    LAST_BACKUP, None, DrillResult(NOW - 86400, "c", "", 20), "repository", 40, writable=True, installed=True
)
UNINITIALIZED = BackupState(None, None, None, "empty", 1, writable=True, installed=True)
SITE = SiteState(True, "complete", "sha256:x", True, True, 5, False, None, True)
EMPTY_SITE = replace(SITE, code="none", tables=0)


def key_by_node(*states):
    return dict(zip(NAMES, states, strict=True))


def test_backup_repository_is_created_if_the_target_folder_is_empty_on_all_nodes():
    assert (
        decide_repository_init(key_by_node(UNINITIALIZED, UNINITIALIZED, UNINITIALIZED), "/b", SITE).action == "begin"
    )


def test_backup_repository_is_not_created_without_a_site_or_if_one_already_exists():
    assert (
        decide_repository_init(key_by_node(UNINITIALIZED, UNINITIALIZED, UNINITIALIZED), "/b", EMPTY_SITE).action
        == "nothing"
    )
    assert decide_repository_init(key_by_node(HEALTHY, HEALTHY, HEALTHY), "/b", SITE).action == "nothing"


def test_remote_backup_repository_is_initialized_once_and_again_if_the_target_changes():
    remote = replace(UNINITIALIZED, target="remote")
    assert decide_repository_init(key_by_node(remote, remote, remote), "s3:https://h/b", SITE).action == "begin"
    assert (
        decide_repository_init(
            key_by_node(*(replace(remote, begun="s3:https://h/b"),) * 3), "s3:https://h/b", SITE
        ).action
        == "nothing"
    )
    assert (
        decide_repository_init(
            key_by_node(*(replace(remote, begun="/b", last=LAST_BACKUP),) * 3), "s3:https://h/b", SITE
        ).action
        == "begin"
    )
    assert (
        decide_repository_init(
            key_by_node(*(replace(UNINITIALIZED, begun="/a", last=LAST_BACKUP),) * 3), "/b", SITE
        ).action
        == "begin"
    )
    assert (
        list_messages(
            find_backup_problems(
                key_by_node(*(replace(HEALTHY, target="remote", full=None),) * 3), "s3:https://h/b", NOW, 30
            )
        )
        == []
    )
    assert decide_restore(EMPTY_SITE, False, "ha", "s3:https://h/b", remote).action == "restore"


def test_status_reports_a_problem_if_the_last_trial_restore_is_dated_in_the_future():
    future_drill = replace(HEALTHY, drill=DrillResult(NOW + 86400, "c", "", 20))
    assert list_messages(find_backup_problems(key_by_node(future_drill, future_drill, future_drill), "/b", NOW, 30))[
        0
    ].startswith("c: the last drill is dated 24 hours in the future")


@pytest.mark.parametrize(
    ("states", "message"),
    [
        ((replace(UNINITIALIZED, last=LAST_BACKUP, begun="/b"),) * 3, "has no backup repository"),
        ((UNINITIALIZED, None, UNINITIALIZED), "cannot read /b on b"),
        (
            (UNINITIALIZED, replace(UNINITIALIZED, target="absent"), UNINITIALIZED),
            "b: /b (backup_target) does not exist",
        ),
        ((HEALTHY, replace(UNINITIALIZED, last=LAST_BACKUP), HEALTHY), "b see no repository there"),
        ((replace(UNINITIALIZED, last=LAST_BACKUP),) * 3, "has no backup repository"),
        ((replace(UNINITIALIZED, target="filled"),) * 3, "a: /b has files, but no repository"),
        ((UNINITIALIZED, UNINITIALIZED, replace(UNINITIALIZED, writable=False)), "c: cannot write to /b"),
    ],
)
def test_backup_setup_refuses_a_missing_unwritable_or_inconsistent_target_folder(states, message):
    verdict = decide_repository_init(key_by_node(*states), "/b", SITE)
    assert verdict.action == "refuse"
    assert message in verdict.reason


def test_restore_needs_confirmation_unless_the_site_is_known_to_be_empty():
    assert decide_restore(EMPTY_SITE, False, "ha", "/b", HEALTHY).action == "restore"
    assert decide_restore(SITE, True, "ha", "/b", HEALTHY).action == "replace"
    verdict = decide_restore(SITE, False, "ha", "/b", HEALTHY)
    assert (verdict.action, "confirm=ha" in verdict.reason) == ("refuse", True)
    for unknown_site in (replace(EMPTY_SITE, tables=None), replace(EMPTY_SITE, mounted=False)):  # unknown is not absent
        verdict = decide_restore(unknown_site, False, "ha", "/b", HEALTHY)
        assert (verdict.action, "cannot tell whether there is one" in verdict.reason) == ("refuse", True)
        assert decide_restore(unknown_site, True, "ha", "/b", HEALTHY).action == "replace"
    for site, state in ((None, HEALTHY), (SITE, None), (SITE, replace(HEALTHY, target="empty"))):
        assert decide_restore(site, True, "ha", "/b", state).action == "refuse"


def test_healthy_backups_report_no_problems_and_show_the_last_restore_point():
    assert list_messages(find_backup_problems(key_by_node(HEALTHY, HEALTHY, HEALTHY), "/b", NOW, 30)) == []
    assert describe_last_backup(key_by_node(None, HEALTHY, HEALTHY), NOW).startswith(
        "last point 0a1b2c3d, 60 minutes ago (3 files, 7 rows"
    )


@pytest.mark.parametrize(
    ("state", "message"),
    [
        (replace(HEALTHY, target="absent"), "/b has no backup repository"),
        (replace(HEALTHY, writable=False), "/b cannot be written"),
        (replace(HEALTHY, is_timer_stopped=True), "no timer makes restore points"),
        (replace(HEALTHY, full=TARGET_FULL_PERCENT), "/b is 90 % full"),
        (replace(HEALTHY, installed=False), "no timer makes restore points"),
        (replace(HEALTHY, failed=BackupFailure(NOW, "b", "it is full")), "b: the last backup failed: it is full"),
        (replace(HEALTHY, last=None), "no restore point was made yet"),
        (replace(HEALTHY, last=replace(LAST_BACKUP, when=NOW - 31 * 3600)), "the last restore point is 31 hours old"),
        (replace(HEALTHY, last=replace(LAST_BACKUP, why="a request")), "are from different moments: a request"),
        (replace(HEALTHY, drill=None), "was ever tested"),
        (replace(HEALTHY, drill=DrillResult(NOW, "c", "x is damaged", 1)), "c: the last drill failed: x is damaged"),
        (replace(HEALTHY, drill=DrillResult(NOW - 9 * 86400, "c", "", 1)), "the last drill was 9 days ago"),
    ],
)
def test_status_reports_each_problem_with_the_backup_target_last_backup_or_last_trial_restore(state, message):
    assert any(
        message in line for line in list_messages(find_backup_problems(key_by_node(state, state, state), "/b", NOW, 30))
    )


def test_backup_status_is_unknown_for_a_node_that_did_not_answer():
    assert list_messages(find_backup_problems(key_by_node(HEALTHY, None, HEALTHY), "/b", NOW, 30)) == [
        "b: unknown, the volume or /b did not answer in time"
    ]


SAVED_BINLOGS = {name: BinlogBackup(NOW - 120, "") for name in NAMES}
NEVER_SAVED_MESSAGE = "its binary logs were never saved, but should be every 5 minutes (galera_binlog)"


@pytest.mark.parametrize(
    ("logs", "minutes", "message"),
    [
        (SAVED_BINLOGS, 5, None),
        ({}, 0, None),
        (SAVED_BINLOGS | {"b": BinlogBackup(NOW - 9999, "")}, 0, None),
        ({name: SAVED_BINLOGS[name] for name in "ac"}, 5, f"b: {NEVER_SAVED_MESSAGE}"),
        (
            SAVED_BINLOGS | {"b": BinlogBackup(NOW - 3600, "")},
            5,
            "b: its binary logs were last saved 60 minutes ago, but should be every 5 minutes",
        ),
        (
            SAVED_BINLOGS | {"c": BinlogBackup(NOW - 60, "/b is full")},
            5,
            "c: its binary logs could not be saved: /b is full",
        ),
        (SAVED_BINLOGS | {"c": BinlogBackup(0, "/b is full")}, 5, f"c: {NEVER_SAVED_MESSAGE}: /b is full"),
    ],
)
def test_missing_late_or_failed_binlog_backups_are_reported_only_if_binlogs_are_enabled(logs, minutes, message):
    problems = list_messages(
        find_backup_problems(key_by_node(*(replace(HEALTHY, logs=logs),) * 3), "/b", NOW, 30, minutes)
    )
    assert len(problems) == (message is not None)
    assert message is None or message in problems[0]


def test_status_names_the_node_on_which_a_restore_would_not_fit():
    state = replace(HEALTHY, last=replace(LAST_BACKUP, staged_bytes=10**9, scratch_bytes=5 * 10**9))
    tight = replace(state, usable_bytes=5_500_000_000)
    (problem,) = list_messages(
        find_backup_problems(key_by_node(state, replace(tight, is_staged=True), tight), "/b", NOW, 26)
    )
    assert problem.startswith(
        "c: a restore would not fit, because it needs 6000 MB in /var/lib/webha/backup, plus a reserve: free 500 MB"
    )


def test_binary_logs_that_were_just_turned_on_are_not_reported_as_missing():
    state = replace(HEALTHY, logs={}, logs_scheduled_at=NOW - 100)
    assert find_backup_problems(key_by_node(*(state,) * 3), "/b", NOW, 30, 5) == []
