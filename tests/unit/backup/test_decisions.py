"""Decisions on creating a backup repository and restoring a site, and the backup problems in the status."""

from dataclasses import replace

import pytest

from webha.backup.decisions import (
    DISK_FULL_PERCENT,
    decide_repository_init,
    decide_restore,
    describe_last_backup,
    describe_restore_point,
    find_backup_problems,
)
from webha.backup.state import BackupFailure, BackupState, BinlogBackup, DrillResult, LastBackup
from webha.site.state import SiteState

NOW = 1_800_000_000.0
NAMES = ("a", "b", "c")
LAST = LastBackup("0a1b2c3d", "b", NOW - 3600, NOW - 3610, "", 10, 5, 3, 7, 1_000_000)
WELL = BackupState(LAST, None, DrillResult(NOW - 86400, "c", "", 20), "repository", 40, writable=True, installed=True)
NEW = BackupState(None, None, None, "empty", 1, writable=True, installed=True)
SITE = SiteState(True, "complete", "sha256:x", True, True, 5, False, None, True)
EMPTY = replace(SITE, code="none", tables=0)


def seen(*each):
    return dict(zip(NAMES, each, strict=True))


def test_backup_repository_is_created_if_the_target_folder_is_empty_on_all_nodes():
    assert decide_repository_init(seen(NEW, NEW, NEW), "/b", SITE).action == "begin"


def test_backup_repository_is_not_created_without_a_site_or_if_one_already_exists():
    assert decide_repository_init(seen(NEW, NEW, NEW), "/b", EMPTY).action == "nothing"
    assert decide_repository_init(seen(WELL, WELL, WELL), "/b", SITE).action == "nothing"


def test_remote_backup_repository_is_initialized_once_and_again_if_the_target_changes():
    far = replace(NEW, target="remote")
    assert decide_repository_init(seen(far, far, far), "s3:https://h/b", SITE).action == "begin"
    assert (
        decide_repository_init(seen(*(replace(far, begun="s3:https://h/b"),) * 3), "s3:https://h/b", SITE).action
        == "nothing"
    )
    assert (
        decide_repository_init(seen(*(replace(far, begun="/b", last=LAST),) * 3), "s3:https://h/b", SITE).action
        == "begin"
    )
    assert decide_repository_init(seen(*(replace(NEW, begun="/a", last=LAST),) * 3), "/b", SITE).action == "begin"
    assert (
        find_backup_problems(seen(*(replace(WELL, target="remote", full=None),) * 3), "s3:https://h/b", NOW, 30) == []
    )
    assert decide_restore(EMPTY, False, "ha", "s3:https://h/b", far).action == "restore"


def test_restore_points_are_listed_with_their_age_and_size():
    one = {"id": "0a1b2c3d", "when": 1_800_000_000.0, "time": "", "tags": ["webha", "at=1800000000.000"]}
    said = "restore point 0a1b2c3d of 2027-01-15 08:00:00 UTC, 3 hours ago"
    assert describe_restore_point(one, NOW + 3 * 3600) == said
    more = {**one, "tags": [*one["tags"], "size=12345678", "torn", "before-restore"]}
    assert describe_restore_point(more, NOW + 3 * 3600) == (
        f"{said}, 12 MB (saved before a restore, database and files from different moments)"
    )


def test_status_reports_a_restore_drill_dated_in_the_future():
    ahead = replace(WELL, drill=DrillResult(NOW + 86400, "c", "", 20))
    assert find_backup_problems(seen(ahead, ahead, ahead), "/b", NOW, 30)[0].startswith(
        "c: the last drill is dated 24 hours in the future"
    )


@pytest.mark.parametrize(
    ("states", "words"),
    [
        ((replace(NEW, last=LAST, begun="/b"),) * 3, "has no repository"),
        ((NEW, None, NEW), "cannot read /b on b"),
        ((NEW, replace(NEW, target="absent"), NEW), "b: /b (backup_target) does not exist"),
        ((WELL, replace(NEW, last=LAST), WELL), "b see no repository there"),
        ((replace(NEW, last=LAST),) * 3, "has no repository"),
        ((replace(NEW, target="filled"),) * 3, "a: /b has files, but no repository"),
        ((NEW, NEW, replace(NEW, writable=False)), "c: cannot write to /b"),
    ],
)
def test_backup_setup_refuses_a_missing_unwritable_or_inconsistent_target_folder(states, words):
    verdict = decide_repository_init(seen(*states), "/b", SITE)
    assert verdict.action == "refuse"
    assert words in verdict.reason


def test_restore_needs_confirmation_unless_the_site_is_known_to_be_empty():
    assert decide_restore(EMPTY, False, "ha", "/b", WELL).action == "restore"
    assert decide_restore(SITE, True, "ha", "/b", WELL).action == "replace"
    asked = decide_restore(SITE, False, "ha", "/b", WELL)
    assert (asked.action, "confirm=ha" in asked.reason) == ("refuse", True)
    for unseen in (replace(EMPTY, tables=None), replace(EMPTY, mounted=False)):  # unknown is not absent
        asked = decide_restore(unseen, False, "ha", "/b", WELL)
        assert (asked.action, "cannot tell whether there is one" in asked.reason) == ("refuse", True)
        assert decide_restore(unseen, True, "ha", "/b", WELL).action == "replace"
    for site, state in ((None, WELL), (SITE, None), (SITE, replace(WELL, target="empty"))):
        assert decide_restore(site, True, "ha", "/b", state).action == "refuse"


def test_healthy_backups_report_no_problems_and_show_the_last_restore_point():
    assert find_backup_problems(seen(WELL, WELL, WELL), "/b", NOW, 30) == []
    assert describe_last_backup(seen(None, WELL, WELL), NOW).startswith(
        "last point 0a1b2c3d, 60 minutes ago (3 files, 7 rows"
    )


@pytest.mark.parametrize(
    ("state", "words"),
    [
        (replace(WELL, target="absent"), "/b has no repository"),
        (replace(WELL, writable=False), "/b cannot be written"),
        (replace(WELL, full=DISK_FULL_PERCENT), "/b is 90 % full"),
        (replace(WELL, installed=False), "no timer makes restore points"),
        (replace(WELL, failed=BackupFailure(NOW, "b", "it is full")), "b: the last backup failed: it is full"),
        (replace(WELL, last=None), "no restore point was made yet"),
        (replace(WELL, last=replace(LAST, when=NOW - 31 * 3600)), "the last restore point is 31 hours old"),
        (replace(WELL, last=replace(LAST, why="a request")), "are from different moments: a request"),
        (replace(WELL, drill=None), "was ever tested"),
        (replace(WELL, drill=DrillResult(NOW, "c", "x is damaged", 1)), "c: the last drill failed: x is damaged"),
        (replace(WELL, drill=DrillResult(NOW - 9 * 86400, "c", "", 1)), "the last drill was 9 days ago"),
    ],
)
def test_status_reports_each_problem_with_the_backup_target_last_backup_or_restore_drill(state, words):
    assert any(words in line for line in find_backup_problems(seen(state, state, state), "/b", NOW, 30))


def test_backup_status_is_unknown_for_a_node_that_did_not_answer():
    assert find_backup_problems(seen(WELL, None, WELL), "/b", NOW, 30) == [
        "b: unknown, the volume or /b did not answer in time"
    ]


SAVED = {name: BinlogBackup(NOW - 120, "") for name in NAMES}
WANTED = "its binary logs were never saved, but should be every 5 minutes (galera_binlog)"


@pytest.mark.parametrize(
    ("logs", "minutes", "words"),
    [
        (SAVED, 5, None),
        ({}, 0, None),
        (SAVED | {"b": BinlogBackup(NOW - 9999, "")}, 0, None),
        ({name: SAVED[name] for name in "ac"}, 5, f"b: {WANTED}"),
        (
            SAVED | {"b": BinlogBackup(NOW - 3600, "")},
            5,
            "b: its binary logs were last saved 60 minutes ago, but should be every 5 minutes",
        ),
        (SAVED | {"c": BinlogBackup(NOW - 60, "/b is full")}, 5, "c: its binary logs could not be saved: /b is full"),
        (SAVED | {"c": BinlogBackup(0, "/b is full")}, 5, f"c: {WANTED}: /b is full"),
    ],
)
def test_missing_late_or_failed_binlog_backups_are_reported_only_if_binlogs_are_enabled(logs, minutes, words):
    said = find_backup_problems(seen(*(replace(WELL, logs=logs),) * 3), "/b", NOW, 30, minutes)
    assert len(said) == (words is not None)
    assert words is None or words in said[0]
