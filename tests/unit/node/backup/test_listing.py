"""Detect changes in a directory tree without comparing it with its copy."""

import os

import pytest

from webha_node.backup import listing
from webha_node.backup.repository import BackupError

from ...stubs import fake_program


def decode_paths(entries):
    return {os.fsdecode(path) for path in entries}


def test_backup_file_listing_skips_excluded_paths_and_preserves_unusual_file_names(tmp_path):
    for name in (
        "a/b.txt",
        "tab\there",
        "line\nbreak",
        "x/.webha-files",
        ".glusterfs/aa/1",
        "sites/.glusterfs",
        "lost+found/y",
    ):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(name)
    entries = listing.scan_tree(tmp_path, ("/.glusterfs", "/lost+found", ".webha-files"))
    assert decode_paths(entries) == {"a", "a/b.txt", "tab\there", "line\nbreak", "x", "sites", "sites/.glusterfs"}
    assert len(listing.scan_tree(tmp_path)) == 13
    assert listing.scan_tree(tmp_path / "none") == {}


def test_backup_file_listings_reveal_written_chmodded_renamed_new_and_deleted_files(tmp_path):
    for name in ("same", "written", "moded", "gone/deep", "renamed"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("1")
    before = listing.scan_tree(tmp_path)
    (tmp_path / "written").write_text("2")
    (tmp_path / "moded").chmod(0o600)
    (tmp_path / "gone/deep").unlink()
    (tmp_path / "gone").rmdir()
    (tmp_path / "renamed").rename(tmp_path / "named")
    (tmp_path / "new").touch()
    deleted, changed = listing.compare_listings(before, listing.scan_tree(tmp_path))
    assert [os.fsdecode(path) for path in deleted] == ["renamed", "gone/deep", "gone"]
    assert decode_paths(changed) == {"written", "moded", "named", "new"}
    assert listing.compare_listings(before, before) == ([], [])


def test_unreadable_directory_fails_the_backup_file_listing_instead_of_looking_empty(tmp_path, monkeypatch):
    programs = tmp_path / "bin"
    fake_program(programs, "find", "echo \"find: '.': Input/output error\" >&2; exit 1")
    monkeypatch.setenv("PATH", f"{programs}:{os.environ['PATH']}")
    with pytest.raises(BackupError, match="Input/output error"):
        listing.scan_tree(tmp_path)
