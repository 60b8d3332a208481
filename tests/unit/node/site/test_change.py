"""Site updates and rollbacks, with a failure or a power loss at any step."""

import json
import shutil
from unittest.mock import Mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from webha_node.site import (
    application,
    change,
    file_list,
    journal,
    layout,
    local_releases,
    shared_changes,
)
from webha_node.system.disk_space import NoSpaceError
from webha_node.system.refusal import ChangeError

from .volume import NEW, OLD, FakeSite, PowerLoss, create_volume, store_release, write_archive

MAX_STEPS = 20  # an upper bound on the steps of an update


@pytest.fixture
def root(tmp_path):
    return create_volume_with_new_release(tmp_path)


def create_volume_with_new_release(path):
    (path / "www").mkdir()
    root = create_volume(path / "www")
    store_release(
        root, write_archive(path / "new.tar.gz", NEW), NEW, {"version": "11.2.10", "checksum": "sha256:bbbbbbbb"}
    )
    return root


def read_served_code(root):
    return (root / "index.php").read_text(), (root / "core/lib/Drupal.php").read_text()


def assert_release_is_active(root, release):
    assert read_served_code(root) == (f"{release} index.php", f"{release} core/lib/Drupal.php")
    assert json.loads((root / layout.RELEASE_MARKER_FILE).read_text())["version"] == release.partition("-")[0]


def update_site(site):
    return change.change_release(site, NEW, OLD, lambda _: None)


def test_site_update_switches_the_code_and_updates_the_database_in_maintenance_mode(root):
    site = FakeSite(root)
    assert_release_is_active(root, OLD)
    assert update_site(site).phase == "done"
    assert_release_is_active(root, NEW)
    assert (site.database, site.closed, site.closed_while_updating) == ("new", False, True)
    assert change.get_dump_path(root, OLD).read_text() == "old"
    assert (root / "sites/default/settings.php").read_text() == "ours"
    assert (root / layout.RELEASES_DIR / NEW / "sites/default/settings.php").read_text() == "ours"


def test_site_update_without_database_updates_skips_maintenance_mode(root):
    site = FakeSite(root, updates=0, fails="close")
    assert update_site(site).phase == "done"
    assert_release_is_active(root, NEW)


@pytest.mark.parametrize("updates", [0, 1])
def test_site_that_was_in_maintenance_mode_stays_in_it_after_an_update(root, updates):
    site = FakeSite(root, updates=updates)
    site.closed = True
    assert update_site(site).phase == "done"
    assert site.closed


@pytest.mark.parametrize("step", ["settle", "dump", "update", "updated", f"rebuild {NEW}", "answers", "close"])
def test_failed_site_update_step_rolls_back_and_reports_the_reason(root, step):
    site = FakeSite(root, fails=step)
    result = update_site(site)
    assert (result.phase, result.why) == ("returned", f"{step} failed")
    assert_release_is_active(root, OLD)
    assert (site.database, site.closed) == ("old", False)


def test_site_update_changes_nothing_if_the_new_code_has_unmet_requirements(root):
    site = FakeSite(root)
    site.check_database = lambda _: application.DatabaseCheck([], ["PHP is too old"], closed=False)
    with pytest.raises(ChangeError, match="cannot run here: PHP is too old"):
        update_site(site)
    assert journal.read_entry(root) is None
    assert layout.has_flat_layout(root)


@pytest.mark.parametrize("restored", [True, False])
def test_site_rollback_restores_the_previous_code_and_database(root, restored):
    site = FakeSite(root, updates=3 if restored else 0)
    update_site(site)
    if restored:
        assert change.roll_back_with_database(site, OLD).phase == "returned"
    else:
        site.database = "old"
        assert change.change_release(site, OLD, OLD, lambda _: None).phase == "done"
    assert_release_is_active(root, OLD)
    assert (site.database, site.closed) == ("old", False)
    assert change.get_dump_path(root, NEW).exists()


@pytest.mark.parametrize("broken", ["look", "close"])
def test_site_rollback_works_even_if_the_currently_deployed_code_is_broken(root, broken):
    site = FakeSite(root)
    update_site(site)
    site.fails = broken
    assert change.roll_back_with_database(site, OLD).phase == "returned"
    assert_release_is_active(root, OLD)
    assert (site.database, site.closed) == ("old", False)


def test_site_rollback_is_refused_if_the_old_database_dump_is_missing(root):
    site = FakeSite(root)
    update_site(site)
    change.get_dump_path(root, OLD).unlink()
    with pytest.raises(ChangeError, match=r"the database of the site's release .* was not saved"):
        change.roll_back_with_database(site, OLD)
    assert_release_is_active(root, NEW)


@given(st.integers(1, MAX_STEPS), st.integers(1, MAX_STEPS), st.sampled_from([0, 3]))
@settings(deadline=None)
def test_site_update_cut_by_power_loss_at_any_step_recovers_with_matching_code_and_database(
    tmp_path_factory, first, second, updates
):
    root = create_volume_with_new_release(tmp_path_factory.mktemp("v"))
    site = FakeSite(root, updates=updates, cut=first)
    for cut in (first, second, -1):
        site.cut, site.steps = cut, 0
        try:
            entry = journal.read_entry(root)
            if entry is not None and entry.is_unfinished:
                result = change.revert_change(site, entry)
                assert_release_is_active(root, NEW if result.phase == "done" else OLD)
                assert (site.database, site.closed) == ("new" if result.phase == "done" else "old", False)
                assert result.phase == "done" or site.rows == site.acknowledged
            if layout.get_current_release(root) != NEW:
                assert update_site(site).phase == "done"
        except PowerLoss:
            assert read_served_code(root) in [
                (f"{release} index.php", f"{release} core/lib/Drupal.php") for release in (OLD, NEW)
            ]
    assert_release_is_active(root, NEW)
    assert (site.database, site.closed) == ("new" if updates else "old", False)
    assert site.rows == site.acknowledged


def test_site_update_interrupted_after_leaving_maintenance_mode_loses_no_visitor_writes(root):
    """The power fails after maintenance mode ends, but before the journal records that."""
    site = FakeSite(root)
    steps = [
        "look",
        "close",
        "closed",
        "settle",
        "dump",
        "reload",
        "update",
        "updated",
        "rebuild",
        "answers",
        "open",
        "opened",
    ]
    site.cut = steps.index("opened") + 1
    with pytest.raises(PowerLoss):
        update_site(site)
    entry = journal.read_entry(root)
    assert entry.phase == "opening"
    site.cut = -1
    for _ in range(3):
        site.step("a visitor writes")
    assert change.revert_change(site, entry).phase == "done"
    assert_release_is_active(root, NEW)
    assert (site.database, site.rows) == ("new", site.acknowledged)


@given(st.integers(1, MAX_STEPS), st.integers(1, MAX_STEPS))
@settings(deadline=None)
def test_site_rollback_cut_by_power_loss_at_any_step_ends_with_the_old_code_and_database(
    tmp_path_factory, first, second
):
    root = create_volume_with_new_release(tmp_path_factory.mktemp("v"))
    site = FakeSite(root)
    update_site(site)
    was_rollback_requested = False
    for cut in (first, second, -1):
        site.cut, site.steps = cut, 0
        try:
            entry = journal.read_entry(root)
            if entry is not None and entry.is_unfinished:
                change.revert_change(site, entry)
            if layout.get_current_release(root) == NEW:
                was_rollback_requested = True
                change.roll_back_with_database(site, OLD)
        except PowerLoss:
            assert read_served_code(root) in [
                (f"{release} index.php", f"{release} core/lib/Drupal.php") for release in (OLD, NEW)
            ]
    assert was_rollback_requested
    assert_release_is_active(root, OLD)
    assert (site.database, site.closed) == ("old", False)


def test_site_rollback_keeps_the_new_code_and_turns_maintenance_mode_off_if_the_database_dump_fails(root):
    site = FakeSite(root)
    update_site(site)
    site.fails = "dump"
    with pytest.raises(ChangeError, match="nothing was changed: dump failed"):
        change.roll_back_with_database(site, OLD)
    assert_release_is_active(root, NEW)
    assert (site.database, site.closed) == ("new", False)
    assert not journal.read_entry(root).is_unfinished


def test_interrupted_move_of_site_code_into_a_release_folder_is_detected_and_finished(root, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(change, "convert_flat_layout", lambda *_: (_ for _ in ()).throw(PowerLoss))
        with pytest.raises(PowerLoss):
            update_site(FakeSite(root))
    entry = journal.read_entry(root)
    assert (entry.phase, entry.is_unfinished) == ("adopting", True)
    assert change.revert_change(FakeSite(root), entry).phase == "returned"
    assert_release_is_active(root, OLD)
    assert not layout.has_flat_layout(root)


@pytest.mark.parametrize(
    ("changed_file", "options", "updates", "is_dumped"),
    [
        ("robots.txt", {}, 0, False),
        ("themes/a/Logo.PNG", {}, 0, False),
        ("plugins/shop/shop.php", {}, 0, True),
        ("config/sync/system.site.yml", {}, 0, True),
        ("robots.txt", {"after_commands": ["drush cim"]}, 0, True),
        ("plugins/shop/shop.php", {"dumps_database": False}, 0, False),
        ("robots.txt", {"dumps_database": False}, 1, True),
    ],
)
def test_update_skips_the_dump_only_if_it_cannot_change_data_or_the_owner_says_so(
    root, changed_file, options, updates, is_dumped
):
    for release in (OLD, NEW):
        entries = {"index.php": file_list.Entry(0o100644, "same"), changed_file: file_list.Entry(0o100644, release)}
        local_releases.get_list_path(root, release).write_bytes(file_list.encode_list(entries))
    (dump := change.get_dump_path(root, OLD)).write_text("from an earlier update")
    change.change_release(
        FakeSite(root, updates=updates), NEW, OLD, print, commands=application.UpdateCommands(**options)
    )
    assert_release_is_active(root, NEW)
    assert (dump.read_text() if dump.exists() else None) == ("old" if is_dumped else None)


@pytest.mark.parametrize("with_database", [True, False])
def test_release_change_without_space_for_the_dump_is_refused_and_keeps_the_journal(root, with_database):
    site = FakeSite(root)
    last_update = update_site(site)
    site.dump_database = Mock(side_effect=NoSpaceError("1 MB free"))
    with pytest.raises(NoSpaceError, match="1 MB free"):
        change.roll_back_with_database(site, OLD) if with_database else change.change_release(site, OLD, OLD, print)
    assert_release_is_active(root, NEW)
    assert (site.closed, journal.read_entry(root)) == (False, last_update)


def test_release_is_marked_as_undone_until_an_update_to_it_succeeds(root):
    marker = root / layout.RELEASES_DIR / f"{NEW}.undone"
    update_site(FakeSite(root, fails="answers"))
    assert marker.exists()
    update_site(FakeSite(root))
    assert not marker.exists()


def test_update_names_the_changes_in_sites_that_would_not_reach_the_site(root):
    update_site(FakeSite(root))
    old, new = (layout.get_release_dir(root, release) / layout.BUNDLED_SHARED_DIR for release in (OLD, NEW))
    files = {  # the old release, the new release and the volume
        "default/services.yml": ("1", "2", "1"),
        "all/modules/added.php": (None, "2", None),
        "default/changed-on-both.php": ("1", "2", "2"),
        "default/edited-on-the-volume.php": ("1", "1", "3"),
        "default/default.settings.php": ("1", "2", "1"),
        "default/settings.php": (None, "own", "<?php\n// Written by pyinfra-webha (tasks/drupal.py)."),
    }
    shutil.rmtree(new, ignore_errors=True)
    for name, texts in files.items():
        for folder, text in zip((old, new, root / "sites"), texts, strict=True):
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            if text:
                (folder / name).write_text(text)
    for folder, text in ((old.parent, "1"), (new.parent, "2"), (root, "3")):
        (folder / "ads.txt").write_text(text)
    assert shared_changes.list_ineffective_changes(root, OLD, NEW) == [
        f"{root}/{name}"
        for name in (
            "ads.txt",
            "sites/all/modules/added.php",
            "sites/default/services.yml",
            "sites/default/settings.php",
        )
    ]
