"""The changes on a brick are known without a scan. tests/lab/test_backups.py checks Gluster's part in that."""

import os
from pathlib import Path
from uuid import uuid4

import pytest

from webha_node.gluster import brick_changes
from webha_node.system import inotify
from webha_node.trees.paths import TOP, Exclusions

from ..backup.test_staging import write_files


def mark_dirty(brick: Path, path: Path) -> Path:
    """Do what Gluster does before it writes to a file, and return the entry of the index."""
    gfid = str(uuid4())
    link = brick / ".glusterfs" / gfid[:2] / gfid[2:4] / gfid
    link.parent.mkdir(parents=True, exist_ok=True)
    link.hardlink_to(path)
    (entry := brick / ".glusterfs/indices/dirty" / gfid).touch()
    return entry


@pytest.fixture
def brick(tmp_path, monkeypatch):
    names = (".glusterfs/indices/dirty/base", ".glusterfs/indices/xattrop/base", "a/old", "a/b/deep", "a/log", "same")
    monkeypatch.setattr(
        os, "fsync", lambda file: mark_dirty(tmp_path, Path(f"/proc/self/fd/{file}").resolve()).unlink()
    )
    return write_files(tmp_path, dict.fromkeys(names, ""))


def watch(brick: Path):
    return brick_changes.watch_brick(brick, brick, brick, Exclusions("/.glusterfs", "/cache"))


def test_created_deleted_renamed_and_written_paths_are_reported(brick):
    with watch(brick) as changes:
        assert changes.take_paths() == set()
        write_files(brick, {"a/new": "", "cache/page": ""})
        (brick / "a/old").unlink()
        (brick / "a/b").rename(brick / "moved")
        mark_dirty(brick, brick / "a/log")
        assert changes.take_paths() == {"a/new", "a/old", "a/b", "moved", "a/log"}
        (brick / "moved/deep").unlink()
        # The new file may get its mode later, and the log is still being written.
        assert changes.take_paths() == {"moved/deep", "a/new", "a/log"}


def test_folders_beyond_the_limit_of_watches_are_reported_if_they_change(brick, monkeypatch):
    monkeypatch.setattr(inotify, "_MAX_WATCHES_FILE", write_files(brick, {"limit": "4"}) / "limit")
    with watch(brick) as changes:
        changed_at = (brick / "a/b").stat().st_ctime_ns
        while (brick / "a/b").stat().st_ctime_ns == changed_at:
            (brick / "a/b" / uuid4().hex).touch()
        assert changes.take_paths() == {"a/b"}


def test_whole_tree_is_reported_once_after_events_were_lost(brick, monkeypatch):
    monkeypatch.setattr(inotify, "_MAX_NAMES", 5)
    with watch(brick) as changes:
        write_files(brick, dict.fromkeys("123456789", ""))
        assert [changes.take_paths(), changes.take_paths()] == [{TOP}, set()]


def test_whole_tree_is_always_reported_if_the_volume_does_not_index_its_writes(brick, monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda _: None)
    with watch(brick) as changes:
        assert [changes.take_paths(), changes.take_paths()] == [{TOP}, {TOP}]
