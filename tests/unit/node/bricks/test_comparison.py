"""The comparison of the bricks, and what a backup concludes from it."""

import shutil

import pytest

from webha_node.bricks import exchange, listing, program, record, repair, replacement, site_check, worker
from webha_node.gluster.healing import LocalBrick
from webha_node.protocol import RepairBricks
from webha_node.system.refusal import ChangeRefusedError
from webha_node.trees.paths import Exclusions


def read_differences(bricks):
    return record.read_record(bricks.get_values().exchange_dir).differences


def check_site(bricks, node, site=""):
    brick = LocalBrick(node, str(bricks.folder / node), "volume")
    return site_check.check_site(brick, bricks.folder / "mount" / site, Exclusions("/.webha-further", "/sessions"))


def test_equal_bricks_have_no_differences_and_leave_no_messages(bricks):
    bricks.write("files/x", "photo")
    bricks.write(".glusterfs/own", "differs", "a")
    bricks.write(".webha-ready.a", "differs", "a")
    result = bricks.compare(with_contents=True)
    assert (result.differences, result.is_complete) == ({}, True)
    assert list(bricks.get_values().exchange_dir.glob("job-*")) == []


@pytest.mark.parametrize("name", ["x.jpg", "año 1.jpg", "line\nbreak", "latin-\udcf1", "*"])
def test_empty_missing_and_replaced_files_are_found(bricks, name):
    for folder in ("empty", "replaced"):
        bricks.write(f"{folder}/{name}", "photo")
    bricks.write(f"empty/{name}", "", "c")
    bricks.write(f"replaced/{name}", "photo", "c", file_id="old")
    bricks.write(f"missing/{name}", "photo", "ab")
    assert set(bricks.compare().differences) == {f"empty/{name}", f"replaced/{name}", "missing", f"missing/{name}"}
    assert read_differences(bricks)[f"empty/{name}"] == ["c"]


def test_difference_of_contents_stays_recorded_until_it_is_gone(bricks):
    bricks.write("x", "rotte", "b")
    bricks.write("x", "photo", "ac")
    assert bricks.compare().differences == {}
    bricks.compare(with_contents=True)
    bricks.compare()
    assert read_differences(bricks) == {"x": ["b"]}
    bricks.offline.add("b")
    bricks.compare()
    assert read_differences(bricks) == {"x": ["b"]}
    bricks.offline.clear()
    bricks.write("x", "photo")
    bricks.compare()
    assert read_differences(bricks) == {}


def test_file_that_grows_during_the_comparison_is_no_difference(bricks, monkeypatch):
    def write_and_inspect(values, paths):
        bricks.write("log", "123", "a")
        return worker.inspect_paths(values, paths)

    bricks.write("log", "1")
    bricks.write("log", "12", "a")
    monkeypatch.setitem(worker.JOBS, "inspect", write_and_inspect)
    assert bricks.compare().differences == {}


def test_heal_that_ends_between_the_answers_of_two_nodes_is_no_difference(bricks, monkeypatch):
    def inspect_and_heal(values, paths):
        answer = worker.inspect_paths(values, paths)
        if values.name == "c":
            bricks.write("x", "photo", "c")
        return answer

    bricks.write("x", "photo", "ab")
    bricks.write("x", "", "c")
    monkeypatch.setitem(worker.JOBS, "inspect", inspect_and_heal)
    assert bricks.compare().differences == {}


def test_what_gluster_is_healing_is_no_difference_but_a_split_brain_is(bricks):
    bricks.write("files/new/x", "photo", "ab")
    (bricks.folder / "c/files").mkdir()
    bricks.add_note("files", "client-c", "ab")
    for name in ("behind", "split"):
        bricks.write(name, "photo")
        bricks.write(name, "ph", "c")
        bricks.add_note(name, "client-c", "ab")
    bricks.add_note("split", "client-a", "c")
    bricks.add_note("split", "client-b", "c")
    result = bricks.compare()
    assert (list(result.differences), result.healing) == (["split"], 3)


def test_node_that_does_not_answer_is_reported_as_absent(bricks, monkeypatch):
    monkeypatch.setattr(exchange, "START_TIMEOUT_SECONDS", 0)
    bricks.silent.update("abc")
    assert bricks.compare().absent == dict.fromkeys("abc", "it did not answer")
    assert "the brick of a was not compared" in check_site(bricks, "a").describe_doubt()


@pytest.mark.parametrize("site", ["", ".webha-further/shop/"])
def test_backup_on_a_damaged_brick_takes_the_only_good_copy(bricks, site):
    bricks.write(f"{site}files/x", "photo")
    bricks.write(f"{site}files/x", "", "bc")
    bricks.write(f"{site}sessions/y", "other", "a")
    staged = shutil.copytree(bricks.folder / "c" / site, bricks.folder / "staged")
    assert check_site(bricks, "a", site).describe_doubt() == ""
    check = check_site(bricks, "c", site)
    with pytest.raises(ChangeRefusedError, match="differ at 1 path, such as files/x: first run"):
        check.require_no_difference()
    check.fetch_good_copies(staged)
    assert ((staged / "files/x").read_text(), check.describe_doubt()) == ("photo", "")


def test_backup_fetches_a_folder_that_its_brick_has_lost(bricks):
    bricks.write("files/new/x", "photo", "ab")
    staged = shutil.copytree(bricks.folder / "c", bricks.folder / "staged")
    check = check_site(bricks, "c")
    check.fetch_good_copies(staged)
    assert ((staged / "files/new/x").read_text(), check.describe_doubt()) == ("photo", "")


def test_undecided_difference_makes_only_its_own_site_unverified(bricks):
    bricks.write(".webha-further/shop/kept", "photo")
    bricks.write(".webha-further/shop/x", "photo", "c")
    assert check_site(bricks, "a", ".webha-further/shop").describe_doubt() == "the bricks differ at 1 path, such as x"
    assert check_site(bricks, "a").describe_doubt() == ""


def test_missing_node_makes_a_backup_unverified_only_if_its_brick_was_never_compared(bricks):
    bricks.offline.add("c")
    assert check_site(bricks, "a").describe_doubt() == "the brick of c was not compared: it is offline"
    bricks.offline.clear()
    bricks.compare()
    bricks.offline.add("c")
    assert check_site(bricks, "a").describe_doubt() == ""


def test_repair_keeps_what_it_removes_and_skips_changed_files_and_links(bricks):
    brick, kept = bricks.folder / "a", bricks.folder / "a/.glusterfs/webha/kept/repair"
    for path in ("folder/inner/x", "changed", "swapped/y"):
        bricks.write(path, "old", "a")
    copies = {path: listing.read_copy(brick / path) for path in ("folder", "changed", "swapped/y")}
    bricks.write("changed", "newer", "a")
    (brick / "swapped").symlink_to((brick / "swapped").rename(bricks.folder / "outside"))
    replacement.remove_copies(bricks.get_values(), copies, "repair")
    assert not (brick / "folder").exists()
    assert (kept / "folder/inner/x").read_text() == "old"
    assert (brick / "changed").read_text() == "newer"
    assert (bricks.folder / "outside/y").exists()


def test_brick_with_the_only_good_copy_is_not_refilled_until_the_owner_chooses(bricks):
    bricks.write("x", "photo")
    bricks.write("x", "", "ab")
    bricks.compare()
    bricks.offline.add("c")
    values, refusal = bricks.get_values(), "c may have the only good copy of 1 path: x"
    with pytest.raises(ChangeRefusedError, match=refusal):
        program.require_equal_bricks(values, ["c"])
    with pytest.raises(ChangeRefusedError, match=refusal):
        repair.repair_bricks(values, RepairBricks("", "", contents=False, dry=False))
    repair.repair_bricks(values, RepairBricks("a", "", contents=False, dry=False))
    assert read_differences(bricks) == {}
