"""Any tree becomes any other, and only what differs is written."""

import os
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from webha_node.trees.comparison import Comparison
from webha_node.trees.copying import copy_from_brick, copy_to_volume
from webha_node.trees.paths import Exclusions, get_parent, scan_folder, spread_over_folders

from ..backup.test_staging import read_files, write_files

NAMES = st.sampled_from(["a", "b", "#c", "-d [*]", "line\nbreak", "caf\udce9", "back\\slash"])
LEAVES = st.tuples(st.sampled_from(["", "one", "two"]), st.sampled_from([0o644, 0o400, 0o666])) | st.just("link")
TREES = st.dictionaries(NAMES, st.recursive(LEAVES, lambda child: st.dictionaries(NAMES, child), max_leaves=5))


def build_tree(path: Path, content: object, outside: Path, mtime: int) -> Path:
    if isinstance(content, dict):
        path.mkdir()
        for name, child in content.items():
            build_tree(path / name, child, outside, mtime)
    elif content == "link":
        path.symlink_to(outside)
    else:
        path.write_text(content[0])
        path.chmod(content[1])
        os.utime(path, (mtime, mtime))
    return path


def read_tree(path: Path) -> object:
    if path.is_symlink():
        return "link"
    if path.is_dir():
        return {child.name: read_tree(child) for child in path.iterdir()}
    return path.read_text(), path.stat().st_mode & 0o777


@pytest.mark.parametrize("copy", [copy_from_brick, copy_to_volume])
@settings(deadline=None, max_examples=30, derandomize=True)
@given(wanted=TREES, current=TREES)
def test_any_tree_is_made_equal_to_another_without_following_a_symlink(tmp_path_factory, copy, wanted, current):
    folder = tmp_path_factory.mktemp("trees")
    outside = write_files(folder / "outside", {"a": "untouched"})
    source, target = build_tree(folder / "from", wanted, outside, 1000), build_tree(folder / "to", current, outside, 50)
    comparison = Comparison(source, target, is_source_live=copy is copy_from_brick)
    copy(comparison.find_differences([*comparison.find_differences().paths, "a/a", "b/b/a"]), source, target)
    assert read_tree(target) == wanted
    assert read_files(outside) == {"a": "untouched"}
    assert comparison.find_differences().paths == []


def test_interrupted_restore_writes_only_the_missing_and_the_incomplete_files(tmp_path):
    source = write_files(tmp_path / "a", dict.fromkeys(("finished", "begun", "missing"), "content"))
    target = write_files(tmp_path / "b", {"finished": "content", "begun": "con"})
    differences = Comparison(source, target).find_differences()
    assert (differences.created, differences.replaced) == (["missing"], ["begun"])


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_restored_files_keep_their_owners_and_hard_links(tmp_path):
    source, target = write_files(tmp_path / "a", {"x/upload": "1", "archive": "2"}), tmp_path / "b"
    os.chown(source / "x/upload", 1234, 4321)
    (source / "link").hardlink_to(source / "archive")
    copy_to_volume(Comparison(source, target).find_differences(), source, target)
    assert (target / "x/upload").stat()[4:6] == (1234, 4321)
    assert (target / "link").samefile(target / "archive")


def test_exclusions_match_as_those_of_rsync():
    excluded = Exclusions("/.glusterfs", "/releases/*.sql.gz", ".webha-files")
    assert all(path in excluded for path in (".glusterfs/aa/1", "releases/a.sql.gz", "x/.webha-files/y"))
    assert not any(path in excluded for path in ("", "sites/.glusterfs", "releases/a/b.sql.gz", "x.webha-files"))


def test_writers_that_run_at_the_same_time_work_in_separate_folders():
    paths = [f"{folder}/{number}" for folder in range(20) for number in range(200)]
    batches = spread_over_folders(paths, 50)
    assert sorted(path for batch in batches for path in batch) == sorted(paths)
    assert {len({get_parent(batch[0]) for batch in batches[start : start + 8]}) for start in range(72)} == {8}


def test_folder_that_becomes_a_symlink_during_a_restore_leads_nowhere(tmp_path):
    source, target = write_files(tmp_path / "a", {"x/new": ""}), write_files(tmp_path / "b", {"x/old": "kept"})
    differences = Comparison(source, target).find_differences()
    (target / "x").symlink_to((target / "x").rename(tmp_path / "outside"))
    with pytest.raises(NotADirectoryError, match="b/x/new"):
        copy_to_volume(differences, source, target)
    assert read_files(tmp_path / "outside") == {"old": "kept"}


def test_backup_skips_pipes_vanished_files_and_a_folder_that_has_become_a_symlink(tmp_path):
    source = write_files(tmp_path / "a", dict.fromkeys(("x/file", "gone", "later pipe", "kept"), "own"))
    os.mkfifo(source / "pipe")
    target = write_files(tmp_path / "b", {"x/file": "earlier"})
    differences = Comparison(source, target, is_source_live=True).find_differences()
    (source / "x").rename(tmp_path / "moved")
    (source / "x").symlink_to(write_files(tmp_path / "outside", {"file": "foreign"}))
    for name in ("gone", "later pipe"):
        (source / name).unlink()
    os.mkfifo(source / "later pipe")
    copy_from_brick(differences, source, target)
    assert {path.name for path in target.iterdir()} == {"x", "kept"}
    assert read_files(target) == {"x/file": "earlier", "kept": "own"}


def test_folder_behind_a_link_is_not_listed(tmp_path):
    write_files(tmp_path, {"outside/inner/file": "", "tree/own": ""})
    (tmp_path / "tree/link").symlink_to(tmp_path / "outside")
    assert [*scan_folder(tmp_path / "tree", "link"), *scan_folder(tmp_path / "tree", "link/inner")] == []
