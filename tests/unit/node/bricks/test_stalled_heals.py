"""A stalled heal is noticed, a file without a handle gets one, and nothing else is linked."""

import os
import uuid

import pytest

from webha_node.bricks import listing, stalled_heals, unfinished
from webha_node.gluster.handles import format_handle_path
from webha_node.gluster.healing import LocalBrick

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
    monkeypatch.setattr(stalled_heals, "GFID_ATTRIBUTE", listing.GFID_ATTRIBUTE)
    for number in range(256):
        (bricks.folder / f"a/.glusterfs/{number:02x}").mkdir()
    for path in ("files/a photo.jpg", ".glusterfs/webha/kept/old"):
        bricks.write(path, "photo")
    return bricks.folder / "a"


def list_handles(brick):
    return list(brick.glob(".glusterfs/??/??/*"))


@pytest.mark.parametrize("is_folder_listed", [False, True])
def test_file_gets_one_handle_under_its_id(brick, is_folder_listed):
    (path,) = stalled_heals.parse_pending_paths(HEAL_INFO)
    for _ in range(2):
        stalled_heals.restore_handles(brick, "files" if is_folder_listed else path)
    gfid = str(uuid.UUID(listing.read_copy(brick / path).gfid))
    assert list_handles(brick) == [brick / ".glusterfs" / gfid[:2] / gfid[2:4] / gfid]
    assert list_handles(brick)[0].samefile(brick / path)


def test_file_that_gluster_may_be_creating_or_deleting_gets_no_handle(brick, monkeypatch):
    monkeypatch.setattr(unfinished, "MIN_AGE_SECONDS", 3600)
    stalled_heals.restore_handles(brick, "files/a photo.jpg")
    assert list_handles(brick) == []


@pytest.mark.parametrize(
    "path",
    [
        *("", "gone", "no id", "link", "linked folder", "linked folder/a photo.jpg"),
        *("../b/files", "../b/files/a photo.jpg", ".glusterfs/webha/kept"),
        *(".glusterfs/webha/kept/old", "./.glusterfs/webha/kept/old"),
    ],
)
def test_other_paths_get_no_handle(brick, path):
    (brick / "no id").touch()
    (brick / "link").symlink_to("files/a photo.jpg")
    (brick / "linked folder").symlink_to(brick.with_name("b") / "files")
    stalled_heals.restore_handles(brick, path)
    assert list_handles(brick) == []


@pytest.mark.parametrize("status", ["", " ", " - Is in split-brain", " - Possibly undergoing heal"])
def test_status_is_no_part_of_a_pending_path(status):
    text = f"Brick a:/gluster\n/{status}\n/files/a - b{status}\n"
    assert stalled_heals.parse_pending_paths(text) == {"", "files/a - b"}


@pytest.mark.parametrize(
    ("previous", "backlog", "expected"),
    [(0, 0, False), (0, 5, False), (9, 5, False), (9000, 9000, False), (5, 5, True), (5, 6, True)],
)
def test_only_a_short_backlog_that_does_not_fall_is_a_stall(tmp_path, monkeypatch, previous, backlog, expected):
    readings = iter((previous, backlog))
    monkeypatch.setattr(LocalBrick, "read_backlog", lambda _: next(readings))
    detector = stalled_heals.StallDetector(LocalBrick("a", str(tmp_path), "volume"))
    assert [detector.detect_stall(), detector.detect_stall()] == [False, expected]


@pytest.mark.parametrize("index", ["xattrop", "dirty"])
@pytest.mark.parametrize("is_folder", [False, True])
def test_folder_that_stays_in_an_index_is_a_stall_but_a_busy_file_is_not(tmp_path, index, is_folder):
    gfid = "0b9c1a52-6f0e-4f6b-9d55-1c1f0c6e7a10"
    entry, handle = tmp_path / ".glusterfs/indices" / index / gfid, tmp_path / ".glusterfs/0b/9c" / gfid
    for path in (entry, handle):
        path.parent.mkdir(parents=True)
        path.touch()
    if is_folder:
        handle.unlink()
        handle.symlink_to("../../00/00/parent/files")
    detector = stalled_heals.StallDetector(LocalBrick("a", str(tmp_path), "volume"))
    assert not detector.detect_stall()
    os.utime(handle, (1, 1), follow_symlinks=False)
    assert detector.detect_stall() == is_folder
    assert detector.detect_stall() == (is_folder or index == "xattrop")
    entry.unlink()
    assert not detector.detect_stall()


def test_id_that_a_restarted_brick_lists_without_a_name_is_resolved_from_the_brick(brick):
    top, folder, file = "00000000-0000-0000-0000-000000000001", str(uuid.uuid4()), str(uuid.uuid4())
    handles = {gfid: brick / format_handle_path(gfid) for gfid in (top, folder, file)}
    for handle in handles.values():
        handle.parent.mkdir(exist_ok=True)
    handles[top].symlink_to("../../..")
    handles[folder].symlink_to(f"../../00/00/{top}/files")
    handles[file].hardlink_to(brick / "files/a photo.jpg")
    assert stalled_heals.find_path(brick, file) is None
    os.setxattr(handles[file], "trusted.gfid2path.0123456789abcdef", f"{folder}/a photo.jpg".encode())
    found = [stalled_heals.find_path(brick, gfid) for gfid in (file, folder, top, str(uuid.uuid4()))]
    assert found == ["files/a photo.jpg", "files", None, None]
