"""A comparison removes what the brick was creating at a power cut, and nothing else."""

import os

import pytest

from webha_node.bricks import listing, unfinished

KEPT = ["empty upload", "folder with entries", "with content"]
UNFINISHED = ["x file", "x folder", "x link"]


@pytest.mark.parametrize(
    ("min_age", "has_folder_id", "remaining"),
    [(0, True, KEPT), (3600, True, KEPT + UNFINISHED), (0, False, KEPT + UNFINISHED)],
)
def test_only_old_and_empty_entries_without_an_id_are_removed(bricks, monkeypatch, min_age, has_folder_id, remaining):
    monkeypatch.setattr(unfinished, "MIN_AGE_SECONDS", min_age)
    bricks.write("files/empty upload", "")
    bricks.write("files/folder with entries/a", "photo")
    folder = bricks.folder / "c/files"
    if has_folder_id:
        os.setxattr(folder, listing.GFID_ATTRIBUTE, b"1")
    (folder / "with content").write_text("photo")
    (folder / "x file").touch()
    (folder / "x folder").mkdir()
    (folder / "x link").symlink_to("with content")
    bricks.compare()
    assert sorted(path.name for path in folder.iterdir()) == remaining
