"""Restore points that are not made, tried or brought back: a place that is none, a question first, and what a node's
program says.
"""

import json

import pytest

from webha_node.backup.repository import BackupError, RestorePoint
from webha_node.backup.restore import select_restore_point

from ..stubs import NAMES
from .nodes import CONVERGED, answer, everywhere, refused

TARGET = "/srv/share/points"


def run(task, told=None, at="Backup: repository exists", target=TARGET, **more):
    return refused(f"tasks/{task}.py", told, suite=CONVERGED, at=at, backup_target=target, **more)


def test_backup_is_refused_if_the_target_directory_does_not_exist():
    said = run("backup", everywhere(answer("points", CONVERGED, target="absent")), target="/srv/nowhere")
    assert "nodoha, nodoha2, nodoha3: /srv/nowhere (backup_target) does not exist" in said


def test_backup_is_refused_if_a_previously_used_target_has_lost_its_repository():
    begun = json.dumps({"begun": TARGET})
    said = run("backup", everywhere(answer("points", CONVERGED, target="empty", state=begun)))
    assert "has no repository: is the disk or share mounted?" in said


def test_backup_is_refused_if_the_target_directory_is_not_shared_by_all_nodes():
    """Who makes the repository sees it, the others do not: it is taken away again."""
    new = everywhere(answer("points", CONVERGED, target="empty", state="{}"))
    programs = {'"do": "begin"': "made", "/config": "no", "rm -rf -- ": ""}
    said = run("backup", new, programs=programs, target="/srv/each")
    assert "/srv/each is not the same folder on all nodes: nodoha2, nodoha3 do not see what nodoha writes there" in said


def test_restoring_a_table_over_a_live_site_requires_confirmation():
    said = run("restore", at="Restore: data from", programs={'"do": "points"': "[]"}, table="users", point="c1d17da3")
    assert "--data confirm=hacloud" in said


@pytest.mark.parametrize(
    ("task", "at", "do"),
    [
        ("drill", "Drill: try the newest", "drill"),
        ("restore", "Restore: data from", "restore"),
        ("backup", "Backup: repository exists", "begin"),
    ],
)
def test_backup_restore_and_drill_show_the_nodes_error_about_a_damaged_repository(task, at, do):
    """As with a damaged pack, another password, or no point from before the time that was asked for."""
    told = {name: [answer("releases", CONVERGED, holds=("", 0 if name == "nodoha" else 1))] for name in NAMES}
    if task == "backup":
        told = everywhere(answer("points", CONVERGED, target="empty", state="{}"))
    programs = {f'"do": "{do}"': f"!{TARGET} is damaged: pack 1", '"do": "make"': "c1d17da3"}
    wish = {"confirm": "hacloud", "part": "database", "until": "2020-01-01 00:00"} if task == "restore" else {}
    assert f"{TARGET} is damaged: pack 1" in run(task, told, at, programs=programs, **wish)


def test_restore_to_a_time_before_the_oldest_restore_point_is_refused():
    with pytest.raises(BackupError) as error:
        select_restore_point([RestorePoint("c1d17da3", "2026-11-29T10:00:00Z", "ha")], "latest", before=1577836800)
    programs = {'"do": "restore"': f"!{error.value}", '"do": "make"': "c1d17da3"}
    wish = {"confirm": "hacloud", "part": "database", "until": "2020-01-01 00:00"}
    said = run("restore", at="Restore: data from", programs=programs, **wish)
    assert "no restore point from before 20" in said
