"""The default Drupal releases, used if drupal.org's feed is unavailable, are neither old nor known to be insecure."""

import subprocess
from datetime import date, timedelta
from typing import Any

import pytest
from pyinfra.api.exceptions import PyinfraError

from tests.unit.prepared import prepare
from tests.unit.settings.drawn_data import DEFAULTS
from tests.unit.stubs import ROOT
from webha.site.source import feed
from webha.site.source.archive import Release, ReleaseError

CHECKSUM = "sha512:" + "1" * 128
TODAY = date(2026, 12, 18)
OLD_DEFAULTS = {  # as written by `webha init` of an earlier release
    "13": ("https://ftp.drupal.org/files/projects/drupal-11.4.4.tar.gz", CHECKSUM, "2026-07-15"),
    "12": ("https://ftp.drupal.org/files/projects/drupal-10.5.4.tar.gz", CHECKSUM, "2025-10-09"),
}


def find_outdated_defaults(releases: dict[str, Any] | None, today: date) -> list[str]:
    """Return the default releases that are three months old, undated or known to be insecure."""
    return [
        archive
        for archive, _, *day in (releases or {}).values()
        if not day
        or date.fromisoformat(day[0]) < today - timedelta(days=92)
        or feed.is_known_insecure(feed._parse_version_from_filename(archive))
    ]  # fmt: skip


def test_default_drupal_versions_are_secure_and_at_most_three_months_older_than_the_last_commit():
    git_log = subprocess.run(
        ["git", "log", "-1", "--format=%cs"], cwd=ROOT, capture_output=True, text=True, check=False
    )
    released = (
        date.fromisoformat(git_log.stdout.strip()) if git_log.returncode == 0 else date.today()
    )  # a copy without git
    assert find_outdated_defaults(DEFAULTS["drupal_releases"], released) == []
    assert len(find_outdated_defaults(OLD_DEFAULTS, TODAY)) == 2


@pytest.mark.parametrize(
    ("number", "is_insecure"),
    [
        *((version, True) for version in ("11.4.13", "10.6.22", "11.2.9", "10.5.12")),
        *((version, False) for version in ("11.4.14", "10.6.23", "11.3.23", "11.5.0", "12.0.0", None)),
    ],
)
def test_drupal_versions_with_the_november_2026_vulnerability_are_flagged_without_network_access(number, is_insecure):
    assert feed.is_known_insecure(number) == is_insecure


def build_settings(**changes: Any) -> feed.ReleaseSettings:
    return feed.ReleaseSettings(**{"archive": None, "checksum": None, "version": None, "insecure": False, "default": None} | changes)  # fmt: skip  # noqa: E501


def test_without_a_release_feed_or_default_drupal_the_error_says_to_set_drupal_archive():
    with pytest.raises(ReleaseError, match="fetch a release and set drupal_archive"):
        feed.choose_fallback_release(build_settings(), "no", TODAY)
    choice = feed.choose_fallback_release(build_settings(version="11.4.14", checksum=CHECKSUM), "no", TODAY)
    assert choice[0] == Release("https://ftp.drupal.org/files/projects/drupal-11.4.14.tar.gz", CHECKSUM)


def test_insecure_drupal_version_pinned_by_an_old_settings_file_is_used_with_a_warning():
    release, notes = feed.choose_fallback_release(build_settings(default=OLD_DEFAULTS["13"]), "no", TODAY)
    assert release == Release(*OLD_DEFAULTS["13"][:2])
    assert "Drupal 11.4.4 is INSECURE" in notes[-1]


def test_first_drupal_deploy_is_refused_before_any_change_if_no_release_is_known():
    with pytest.raises(PyinfraError, match="set drupal_archive"):
        prepare("tasks/drupal.py", drupal_releases=None)
    assert (
        "Drupal: site settings and installation" in prepare("tasks/drupal.py", drupal_releases=OLD_DEFAULTS).operations
    )


def test_restore_from_backup_needs_no_configured_drupal_release():
    settings = {"drupal_releases": None, "backup_target": "/mnt/points", "confirm": "hacloud"}
    assert "Drupal: site settings and installation" in prepare("tasks/restore.py", **settings).operations


@pytest.mark.parametrize("omitted_field", ["mdhash", "md5"])
def test_drupal_checksum_is_read_from_either_md5_field_of_the_release_feed(omitted_field):
    text = (ROOT / "tests/unit/site/source/current.xml").read_text()
    without = text.replace(f"<{omitted_field}>", "<other>").replace(f"</{omitted_field}>", "</other>")
    release, _ = feed.choose_from_feed(feed.parse_feed(without.encode()), build_settings(), 13)
    assert release.checksum == feed.choose_from_feed(feed.parse_feed(text.encode()), build_settings(), 13)[0].checksum
