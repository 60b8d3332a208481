"""A file without a handle gets one, and nothing else is linked."""

import uuid

import pytest

from webha_node.bricks import listing, stalled_heals, unfinished

HEAL_INFO = """Brick a:/gluster
/files/a photo.jpg\x20
<gfid:0b9c1a52-6f0e-4f6b-9d55-1c1f0c6e7a10>\x20
Status: Connected
Number of entries: 2

Brick b:/gluster
/files/a photo.jpg\x20
Status: Connected
Number of entries: 1
"""


@pytest.fixture
def brick(bricks, monkeypatch):
    monkeypatch.setattr(unfinished, "MIN_AGE_SECONDS", 0)
    for number in range(256):
        (bricks.folder / f"a/.glusterfs/{number:02x}").mkdir()
    for path in ("files/a photo.jpg", ".glusterfs/webha/kept/old"):
        bricks.write(path, "photo")
    return bricks.folder / "a"


def list_handles(brick):
    return list(brick.glob(".glusterfs/??/??/*"))


def test_listed_file_gets_one_handle_under_its_id(brick):
    (path,) = stalled_heals.parse_pending_paths(HEAL_INFO)
    for _ in range(2):
        stalled_heals.restore_handle(brick, path)
    gfid = str(uuid.UUID(listing.read_copy(brick / path).gfid))
    assert list_handles(brick) == [brick / ".glusterfs" / gfid[:2] / gfid[2:4] / gfid]
    assert list_handles(brick)[0].samefile(brick / path)


def test_file_that_gluster_may_be_creating_or_deleting_gets_no_handle(brick, monkeypatch):
    monkeypatch.setattr(unfinished, "MIN_AGE_SECONDS", 3600)
    stalled_heals.restore_handle(brick, "files/a photo.jpg")
    assert list_handles(brick) == []


@pytest.mark.parametrize(
    "path",
    [
        *("", "files", "gone", "no id", "link", "linked folder/a photo.jpg", "../b/files/a photo.jpg"),
        *(".glusterfs/webha/kept/old", "./.glusterfs/webha/kept/old"),
    ],
)
def test_other_paths_get_no_handle(brick, path):
    (brick / "no id").touch()
    (brick / "link").symlink_to("files/a photo.jpg")
    (brick / "linked folder").symlink_to(brick.with_name("b") / "files")
    stalled_heals.restore_handle(brick, path)
    assert list_handles(brick) == []


@pytest.mark.parametrize("status", ["", " ", " - Is in split-brain", " - Possibly undergoing heal"])
def test_status_is_no_part_of_a_pending_path(status):
    assert stalled_heals.parse_pending_paths(f"Brick a:/gluster\n/{status}\n/files/a - b{status}\n") == {"files/a - b"}
