"""The owner's commands in a site update, with a failure or a power loss at any step."""

from contextlib import suppress

import pytest

from webha_node.site import change, journal, layout
from webha_node.site.application import UpdateCommands
from webha_node.system.refusal import ChangeError

from .test_change import MAX_STEPS, assert_release_is_active, create_volume_with_new_release
from .volume import NEW, OLD, FakeSite, PowerLoss

COMMANDS = UpdateCommands(["import"], ["flush"])


@pytest.fixture
def root(tmp_path):
    return create_volume_with_new_release(tmp_path)


def update_site(site, commands=COMMANDS):
    entry = change.change_release(site, NEW, OLD, lambda _: None, commands=commands)
    change.run_due_commands(site, commands)
    return entry


def test_database_commands_run_in_maintenance_mode_and_the_others_once_after_the_site_reopens(root):
    site = FakeSite(root, updates=0)
    assert update_site(site).schema
    change.run_due_commands(site, COMMANDS)
    assert site.commands_run == [("import", True), ("flush", False)]


def test_update_with_only_after_commands_does_not_close_the_site(root):
    assert not update_site(FakeSite(root, updates=0, fails="close"), UpdateCommands([], ["flush"])).schema
    assert_release_is_active(root, NEW)


def test_failed_database_command_rolls_back_code_and_database_and_skips_the_later_commands(root):
    site = FakeSite(root, updates=0, fails="import")
    assert update_site(site).why == "import failed"
    assert_release_is_active(root, OLD)
    assert (site.database, site.closed, site.commands_run) == ("old", False, [("import", True)])


def test_failed_after_command_keeps_the_new_code_and_database_and_is_repeated_by_the_next_update(root):
    site = FakeSite(root, updates=0, fails="flush")
    with pytest.raises(ChangeError, match="flush failed"):
        update_site(site)
    assert_release_is_active(root, NEW)
    assert (site.database, journal.read_entry(root).commands_due) == ("new", True)
    site.fails = ""
    change.run_due_commands(site, COMMANDS)
    assert not journal.read_entry(root).commands_due


def test_failed_after_command_stays_due_when_a_later_update_is_rolled_back(root):
    site = FakeSite(root, updates=0, fails="flush")
    with pytest.raises(ChangeError):
        update_site(site)
    site.fails = "answers"
    assert change.change_release(site, OLD, OLD, lambda _: None).commands_due


@pytest.mark.parametrize("cut", range(1, MAX_STEPS))
def test_power_loss_at_any_step_leaves_matching_code_and_database_and_loses_no_write_or_command(root, cut):
    site = FakeSite(root, updates=0, cut=cut)
    with suppress(PowerLoss):
        update_site(site)
    site.cut = -1
    if (entry := journal.read_entry(root)) and entry.is_unfinished:
        change.revert_change(site, entry)
    change.run_due_commands(site, COMMANDS)
    is_new = layout.get_current_release(root) == NEW
    assert (site.database, site.closed, site.rows) == ("new" if is_new else "old", False, site.acknowledged)
    assert (("flush", False) in site.commands_run) is is_new
