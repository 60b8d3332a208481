"""Refusals of backup, drill and restore: an unusable target, a missing confirmation, and errors from a node."""

import json

import pytest

from webha.backup import validation
from webha_node.backup.repository import BackupError, RestorePoint
from webha_node.backup.selection import select_restore_point

from ..stubs import NAMES
from .nodes import CONVERGED, answer, on_all_nodes, refused

TARGET = "/srv/share/points"


def get_refusal(task, answers=None, at="Backup: repository exists", target=TARGET, **more):
    return refused(f"tasks/{task}.py", answers, suite=CONVERGED, at=at, backup_target=target, **more)


def test_backup_is_refused_if_the_target_directory_does_not_exist():
    output = get_refusal("backup", on_all_nodes(answer("points", CONVERGED, target="absent")), target="/srv/nowhere")
    assert "nodoha, nodoha2, nodoha3: /srv/nowhere (backup_target) does not exist" in output


def test_backup_is_refused_if_a_previously_used_target_has_lost_its_repository():
    state = json.dumps({"begun": TARGET})
    output = get_refusal("backup", on_all_nodes(answer("points", CONVERGED, target="empty", state=state)))
    assert "has no backup repository: is the disk or share mounted?" in output


def test_backup_is_refused_if_the_target_directory_is_not_shared_by_all_nodes():
    """Only the node that creates the repository sees it, so it is removed again."""
    empty_target = on_all_nodes(answer("points", CONVERGED, target="empty", state="{}"))
    programs = {'"do": "begin"': "made", "/config": "no", "rm -rf -- ": ""}
    output = get_refusal("backup", empty_target, programs=programs, target="/srv/each")
    assert (
        "/srv/each is not the same folder on all nodes: nodoha2, nodoha3 do not see what nodoha writes there" in output
    )


@pytest.fixture
def _changed_credentials(monkeypatch):
    monkeypatch.setattr(validation, "_has_other_credentials", lambda *_: True)


@pytest.mark.usefixtures("_changed_credentials")
@pytest.mark.parametrize(
    ("folder", "phrase"),
    [
        ({"target": "absent"}, "does not exist"),
        ({"target": "filled"}, "has files, but no repository"),
        ({"target": "empty", "writable": ("", 1)}, "cannot write"),
    ],
)
def test_unusable_folder_does_not_replace_the_deployed_target(folder, phrase):
    answers = on_all_nodes(answer("points", CONVERGED, state=json.dumps({"begun": TARGET}), **folder))
    assert phrase in get_refusal("backups", answers, at="new credentials", target="/srv/other")


def refuse_failing_credentials(*, installed_work):
    answers = on_all_nodes(answer("points", CONVERGED, state=json.dumps({"begun": TARGET})))
    programs = {"mktemp": "!", "cat config": "" if installed_work else "!"}
    return get_refusal("backups", answers, at="new credentials", programs=programs)


@pytest.mark.usefixtures("_changed_credentials")
def test_failing_credentials_are_refused_only_if_the_installed_ones_open_the_repository():
    assert "keep their current backup target" in refuse_failing_credentials(installed_work=True)
    with pytest.raises(pytest.fail.Exception, match="DID NOT RAISE"):
        refuse_failing_credentials(installed_work=False)


def test_restoring_a_table_over_a_live_site_requires_confirmation():
    output = get_refusal(
        "restore", at="Restore: data from", programs={'"do": "points"': "[]"}, table="users", point="c1d17da3"
    )
    assert "--data confirm=hacloud" in output


@pytest.mark.parametrize(
    ("task", "at", "verb"),
    [
        ("drill", "Drill: try the newest", "drill"),
        ("restore", "Restore: data from", "restore"),
        ("backup", "Backup: repository exists", "begin"),
    ],
)
def test_backup_restore_and_trial_restore_tasks_all_report_a_damaged_backup_repository(task, at, verb):
    """The same applies to a wrong password, or to a time before the oldest restore point."""
    answers = {name: [answer("releases", CONVERGED, holds=("", 0 if name == "nodoha" else 1))] for name in NAMES}
    if task == "backup":
        answers = on_all_nodes(answer("points", CONVERGED, target="empty", state="{}"))
    programs = {f'"do": "{verb}"': f"!{TARGET} is damaged: pack 1"}
    options = {"confirm": "hacloud", "part": "database", "until": "2020-01-01 00:00"} if task == "restore" else {}
    assert f"{TARGET} is damaged: pack 1" in get_refusal(task, answers, at, programs=programs, **options)


def test_restore_to_a_time_before_the_oldest_restore_point_is_refused():
    with pytest.raises(BackupError) as error:
        select_restore_point([RestorePoint("c1d17da3", "2026-11-29T10:00:00Z", "ha")], "latest", before=1577836800)
    programs = {'"do": "restore"': f"!{error.value}"}
    options = {"confirm": "hacloud", "part": "database", "until": "2020-01-01 00:00"}
    output = get_refusal("restore", at="Restore: data from", programs=programs, **options)
    assert "no restore point from before 20" in output
