"""``webha points``, and the plan that a restore shows."""

import json
import shlex
import shutil
import subprocess
from dataclasses import replace

import pytest

from webha.backup import listing, restore_plan
from webha.console import points, ssh
from webha.console.cluster import Cluster
from webha.settings.schema import Settings
from webha_node.backup import repository
from webha_node.backup.repository import RestorePoint
from webha_node.protocol import Restore
from webha_node.system.hints import HintStyle, TaskHint, use_style

NOW = 1_800_000_000.0
POINT = RestorePoint("0a1b2c3d", "", "ha", ("webha", "at=1800000000.000"))


def test_restore_points_are_listed_with_their_age_and_size():
    description = "restore point 0a1b2c3d of 2027-01-15 08:00:00 UTC, 3 hours ago"
    assert listing.describe_restore_point(POINT, "ha", NOW + 3 * 3600) == description
    tagged_point = replace(POINT, tags=(*POINT.tags, "size=12345678", "torn", "before-restore"))
    assert listing.describe_restore_point(tagged_point, "ha", NOW + 3 * 3600) == (
        f"{description}, 12 MB (saved before a restore or an import, database and files from different moments)"
    )


def test_plan_shows_the_points_time_and_the_newer_points():
    newer = RestorePoint("ffff0000", "", "other", ("webha", "at=1800000600"))
    assert restore_plan.describe_plan(Restore(table="node"), POINT, [newer], "ha", NOW + 900) == [
        "This restores the table node from the restore point 0a1b2c3d of 2027-01-15 08:00:00 UTC, 15 minutes ago.",
        "Later changes to the table node are discarded.",
        "Newer: restore point ffff0000 of 2027-01-15 08:10:00 UTC, 5 minutes ago (from the cluster other)",
    ]


def test_sites_that_have_points_but_are_not_in_the_settings_are_named():
    all_points = [POINT, replace(POINT, tags=("webha@shop",))]
    assert "not in further_sites: shop." in listing.describe_unknown_sites(all_points, ["main"])
    assert listing.describe_unknown_sites(all_points, ["main", "shop"]) == ""


@pytest.mark.parametrize(
    "path", ["a.jpg", "my file (1).jpg", "it's $HOME", 'say "a"', "año/ends.", "a,", "x/deploy.py"]
)
def test_command_that_undoes_a_restore_has_the_exact_path(path):
    hint = TaskHint("restore", path=path, table="", confirm="ha")
    assert shlex.split(hint.line)[3:] == ["--data", f"path={path}", "--data", "confirm=ha"]
    with use_style(HintStyle()):
        words = shlex.split(hint.line)
    assert words == ["webha", "restore", "--path", path, "--confirm", "ha"]


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    """Two nodes: "down" refuses the login, and "up" runs its script on this machine."""

    def build_command(login, script):
        script = script.replace("/etc/webha", str(tmp_path)).replace("/var/lib/webha", str(tmp_path))
        return ["sh", "-c", script if login.name == "up" else "echo Connection refused >&2; exit 255"]

    monkeypatch.setattr(ssh.Login, "build_command", build_command)
    monkeypatch.setattr(repository, "ENVIRONMENT_FILE", tmp_path / "backup.env")
    monkeypatch.setattr(repository, "CACHE_DIR", tmp_path / "cache")
    return Cluster(Settings({"cluster_name": "ha"}), [ssh.Login("down", {}), ssh.Login("up", {})])


def test_listing_names_each_nodes_reason_if_none_can_read_the_repository(cluster):
    with pytest.raises(ssh.ConsoleError, match="down: Connection refused\n  up: backups are not set up"):
        points.format_restore_points(cluster, None, as_json=False)


@pytest.mark.skipif(shutil.which("restic") is None, reason="needs restic")
def test_listing_covers_every_site_and_changes_nothing_in_the_repository(cluster, tmp_path):
    target = tmp_path / "my points"
    repository.ENVIRONMENT_FILE.write_text(f"RESTIC_REPOSITORY='{target}'\nRESTIC_PASSWORD='a $b'\n")
    repository.run_restic("init")
    for second, tags in enumerate((["webha"], ["webha", "before-restore"], ["webha@shop"], ["webha-log"])):
        repository.save_snapshot(repository.ENVIRONMENT_FILE, "ha", tags, 1.5e9 + second, 0)
    list_files = ["find", target, "-printf", "%p %T@\n"]
    before = subprocess.check_output(list_files)
    records = json.loads(points.format_restore_points(cluster, None, as_json=True))["points"]
    assert [(record["site"], record["latest"], record["tags"]) for record in records] == [
        ("main", True, []),
        ("main", False, ["before-restore"]),
        ("shop", True, []),
    ]
    text = points.format_restore_points(cluster, "shop", as_json=False)
    assert text.startswith(f"site shop (not in further_sites):\n  restore point {records[2]['id']} of 2017-07-14")
    assert subprocess.check_output(list_files) == before
