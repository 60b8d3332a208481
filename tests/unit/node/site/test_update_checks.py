"""The check for updates, from the publishers' answers to the status's notes."""

import os
import re
import subprocess
import time
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from tests.drupal_feeds import format_drupal_feed
from tests.unit.publisher import write_files
from tests.unit.stubs import ROOT
from webha.settings.schema import Settings
from webha.site import settings_files
from webha.status.updates import find_update_notes
from webha_node.protocol import CheckUpdates
from webha_node.site.apps import WORDPRESS
from webha_node.site.layout import RELEASE_MARKER_FILE
from webha_node.site.mode import MODE_FILE
from webha_node.site.updates import checks
from webha_node.site.updates.drupal_feed import evaluate_feed
from webha_node.site.updates.report import REPORT_FILE, Notice, UpdateReport, read_report


@pytest.mark.parametrize(
    ("version", "latest", "is_insecure"),
    [("2.1.0", "", False), ("2.0.2", "2.1.0", False), ("2.0.1", "2.1.0", True)],
)
def test_drupal_project_is_offered_the_newest_stable_release_of_its_major_version(version, latest, is_insecure):
    feed = format_drupal_feed("token", "2.0.,2.1.,3.0.", "3.0.0", "2.1.1-rc1", "2.1.0", "2.0.2", "2.0.1!", "8.x-1.4")
    assert evaluate_feed("token", version, feed.encode()) == Notice("token", version, latest, is_insecure)


@pytest.mark.parametrize(
    "feed",
    [b"", b"<error>No release history</error>", (ROOT / "tests/unit/site/source/current.xml").read_bytes()],
    ids=len,
)
def test_version_that_the_feed_lacks_is_not_taken_for_up_to_date(feed):
    with pytest.raises(ValueError, match="is not a"):
        evaluate_feed("drupal", "99.0.0", feed)


def test_insecure_versions_stay_in_the_report_while_their_feeds_fail(tmp_path, publisher):
    names = ("token", "drupal")
    write_files(publisher.folder, {f"{name}/current": format_drupal_feed(name, "1.", "1.1", "1.0!") for name in names})
    for missing in ("", *names):
        (publisher.folder / missing / "current").unlink(missing_ok=True)
        with patch.object(checks, "run_script", return_value={"projects": dict.fromkeys(names, "1.0")}):
            checks.check_for_updates(SimpleNamespace(root=tmp_path), f"{publisher.url}/drupal/current")
        report = read_report(tmp_path)
        assert set(report.notices) == {Notice(name, "1.0", "1.1", is_insecure=True) for name in names}
        assert (bool(report.unknown), missing in report.unknown) == (bool(missing), True)


@pytest.mark.parametrize(
    ("hours", "is_due"),
    [
        ({REPORT_FILE: 1, RELEASE_MARKER_FILE: 9, MODE_FILE: 9}, False),
        ({REPORT_FILE: 1, RELEASE_MARKER_FILE: 9}, False),
        ({RELEASE_MARKER_FILE: 9, MODE_FILE: 9}, True),
        ({REPORT_FILE: 7, RELEASE_MARKER_FILE: 9, MODE_FILE: 9}, True),
        ({REPORT_FILE: 1, RELEASE_MARKER_FILE: 0, MODE_FILE: 9}, True),
        ({REPORT_FILE: 1, RELEASE_MARKER_FILE: 9, MODE_FILE: 0}, True),
    ],
    ids=["recent", "no mode", "no report", "old report", "new release", "just gone live"],
)
def test_cron_checks_for_updates_unless_the_live_release_has_a_recent_report(tmp_path, monkeypatch, hours, is_due):
    write_files(tmp_path, dict.fromkeys(hours, ""))
    for name, age in hours.items():
        os.utime(tmp_path / name, (time.time() - age * 3600,) * 2)
    monkeypatch.setattr(settings_files, "build_program_command", lambda _: "cat")
    files = settings_files.render_app_scripts(
        WORDPRESS, str(tmp_path), "10.0.0.250", 1, "https://www.example.org", update_check=CheckUpdates("")
    )
    (command,) = re.findall(r"(?m)^ExecStartPre=-!/bin/sh -c '(.*)'$", "".join(file.raw.decode() for file in files))
    assert bool(subprocess.check_output(["sh", "-c", command])) == is_due


def find_notes(report, **settings):
    status = SimpleNamespace(updates=report, releases=SimpleNamespace(running="running"))
    return list(find_update_notes([status], Settings(settings).site))


def test_missing_old_or_failed_check_is_unknown():
    now = time.time()
    assert not find_notes(UpdateReport(now, "running"))
    for report in (
        None,
        UpdateReport(0, "running"),
        UpdateReport(now, "other"),
        UpdateReport(now, "running", (), "timeout"),
    ):
        assert [note.code for note in find_notes(report)] == ["updates-unknown"]


@pytest.mark.parametrize(
    ("settings", "command"),
    [({"app": "wordpress"}, "patch"), ({"site_source": "site"}, "composer update -W drupal/token")],
)
def test_note_names_the_versions_and_the_command(settings, command):
    (note,) = find_notes(UpdateReport(time.time(), "running", (Notice("token", "1.0", "1.1", True),)), **settings)
    assert "INSECURE: token 1.0 → 1.1" in str(note)
    assert command in str(note)
