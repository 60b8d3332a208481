"""Site updates and rollbacks, with a failure or a power loss at any step."""

import json

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from webha_node.site import application, change, journal, layout, release_store
from webha_node.system.refusal import ChangeError

from .volume import NEW, OLD, Cut, Site, archive, volume

LONGEST = 20  # an upper bound on the steps of an update


@pytest.fixture
def root(tmp_path):
    return placed(tmp_path)


def placed(path):
    (path / "www").mkdir()
    root = volume(path / "www")
    release_store.add_release(
        root, archive(path / "new.tar.gz", NEW), NEW, {"version": "11.2.10", "checksum": "sha256:bbbbbbbb"}
    )
    return root


def served(root):
    return (root / "index.php").read_text(), (root / "core/lib/Drupal.php").read_text()


def runs(root, release):
    assert served(root) == (f"{release} index.php", f"{release} core/lib/Drupal.php")
    assert json.loads((root / layout.RELEASE_MARKER_FILE).read_text())["version"] == release.partition("-")[0]


def changed(site):
    return change.change_release(site, NEW, OLD, lambda _: None)


def test_site_update_switches_the_code_and_updates_the_database_in_maintenance_mode(root):
    site = Site(root)
    runs(root, OLD)
    assert changed(site).phase == "done"
    runs(root, NEW)
    assert (site.database, site.closed, site.closed_while_updating) == ("new", False, True)
    assert change.get_dump_path(root, OLD).read_text() == "old"
    assert (root / "sites/default/settings.php").read_text() == "ours"
    assert (root / layout.RELEASES_DIR / NEW / "sites/default/settings.php").read_text() == "ours"


def test_site_update_without_database_updates_skips_maintenance_mode(root):
    site = Site(root, updates=0, fails="close")
    assert changed(site).phase == "done"
    runs(root, NEW)


@pytest.mark.parametrize("updates", [0, 1])
def test_site_that_was_in_maintenance_mode_stays_in_it_after_an_update(root, updates):
    site = Site(root, updates=updates)
    site.closed = True
    assert changed(site).phase == "done"
    assert site.closed


@pytest.mark.parametrize("step", ["settle", "dump", "update", "updated", f"rebuild {NEW}", "answers", "close"])
def test_failed_site_update_step_rolls_back_and_reports_the_reason(root, step):
    site = Site(root, fails=step)
    ended = changed(site)
    assert (ended.phase, ended.why) == ("returned", f"{step} failed")
    runs(root, OLD)
    assert (site.database, site.closed) == ("old", False)


def test_site_update_changes_nothing_if_the_new_code_has_unmet_requirements(root):
    site = Site(root)
    site.check_database = lambda _: application.DatabaseCheck([], ["PHP is too old"], closed=False)
    with pytest.raises(ChangeError, match="cannot run here: PHP is too old"):
        changed(site)
    assert journal.read_entry(root) is None
    assert layout.has_flat_layout(root)


@pytest.mark.parametrize("restored", [True, False])
def test_requested_rollback_returns_the_site_to_the_old_release_and_database(root, restored):
    site = Site(root, updates=3 if restored else 0)
    changed(site)
    if restored:
        assert change.roll_back_with_database(site, OLD).phase == "returned"
    else:
        site.database = "old"
        assert change.change_release(site, OLD, OLD, lambda _: None).phase == "done"
    runs(root, OLD)
    assert (site.database, site.closed) == ("old", False)
    assert change.get_dump_path(root, NEW).exists()


@pytest.mark.parametrize("broken", ["look", "close"])
def test_site_rollback_works_when_the_current_release_is_broken(root, broken):
    site = Site(root)
    changed(site)
    site.fails = broken
    assert change.roll_back_with_database(site, OLD).phase == "returned"
    runs(root, OLD)
    assert (site.database, site.closed) == ("old", False)


def test_site_rollback_is_refused_if_the_old_database_dump_is_missing(root):
    site = Site(root)
    changed(site)
    change.get_dump_path(root, OLD).unlink()
    with pytest.raises(ChangeError, match=r"the database of the release .* was not saved"):
        change.roll_back_with_database(site, OLD)
    runs(root, NEW)


@given(st.integers(1, LONGEST), st.integers(1, LONGEST), st.sampled_from([0, 3]))
@settings(deadline=None)
def test_site_update_cut_by_power_loss_at_any_step_recovers_with_matching_code_and_database(
    tmp_path_factory, first, second, updates
):
    root = placed(tmp_path_factory.mktemp("v"))
    site = Site(root, updates=updates, cut=first)
    for cut in (first, second, -1):
        site.cut, site.steps = cut, 0
        try:
            entry = journal.read_entry(root)
            if entry is not None and entry.is_unfinished:
                ended = change.revert_change(site, entry)
                runs(root, NEW if ended.phase == "done" else OLD)
                assert (site.database, site.closed) == ("new" if ended.phase == "done" else "old", False)
                assert ended.phase == "done" or site.rows == site.acknowledged
            if layout.get_current_release(root) != NEW:
                assert changed(site).phase == "done"
        except Cut:
            assert served(root) in [(f"{one} index.php", f"{one} core/lib/Drupal.php") for one in (OLD, NEW)]
    runs(root, NEW)
    assert (site.database, site.closed) == ("new" if updates else "old", False)
    assert site.rows == site.acknowledged


def test_site_update_interrupted_after_leaving_maintenance_mode_loses_no_visitor_writes(root):
    """The power fails after maintenance mode ends, but before the journal records that."""
    site = Site(root)
    placed_steps = [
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
    site.cut = placed_steps.index("opened") + 1
    with pytest.raises(Cut):
        changed(site)
    entry = journal.read_entry(root)
    assert entry.phase == "opening"
    site.cut = -1
    for _ in range(3):
        site.step("a visitor writes")
    assert change.revert_change(site, entry).phase == "done"
    runs(root, NEW)
    assert (site.database, site.rows) == ("new", site.acknowledged)


@given(st.integers(1, LONGEST), st.integers(1, LONGEST))
@settings(deadline=None)
def test_site_rollback_cut_by_power_loss_at_any_step_ends_with_the_old_code_and_database(
    tmp_path_factory, first, second
):
    root = placed(tmp_path_factory.mktemp("v"))
    site = Site(root)
    changed(site)
    asked = False
    for cut in (first, second, -1):
        site.cut, site.steps = cut, 0
        try:
            entry = journal.read_entry(root)
            if entry is not None and entry.is_unfinished:
                change.revert_change(site, entry)
            if layout.get_current_release(root) == NEW:
                asked = True
                change.roll_back_with_database(site, OLD)
        except Cut:
            assert served(root) in [(f"{one} index.php", f"{one} core/lib/Drupal.php") for one in (OLD, NEW)]
    assert asked
    runs(root, OLD)
    assert (site.database, site.closed) == ("old", False)


def test_site_rollback_whose_dump_fails_changes_nothing_and_leaves_maintenance_mode(root):
    site = Site(root)
    changed(site)
    site.fails = "dump"
    with pytest.raises(ChangeError, match="nothing was changed: dump failed"):
        change.roll_back_with_database(site, OLD)
    runs(root, NEW)
    assert (site.database, site.closed) == ("new", False)
    assert not journal.read_entry(root).is_unfinished


def test_interrupted_move_of_site_code_into_a_release_folder_is_detected_and_finished(root, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(change, "convert_flat_layout", lambda *_: (_ for _ in ()).throw(Cut))
        with pytest.raises(Cut):
            changed(Site(root))
    entry = journal.read_entry(root)
    assert (entry.phase, entry.is_unfinished) == ("adopting", True)
    assert change.revert_change(Site(root), entry).phase == "returned"
    runs(root, OLD)
    assert not layout.has_flat_layout(root)
