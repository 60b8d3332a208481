"""A site can nest folders beyond the limits on open files and on the length of a path."""

import os
import resource
import subprocess
from pathlib import Path

import pytest
from gevent import monkey

from webha_node.bricks import durability, refill
from webha_node.bricks.model import Values
from webha_node.trees.paths import open_folder, walk_files

NAME, DEPTH = "a-folder-of-the-site", 300
DEEPEST = "/".join([NAME] * DEPTH)


@pytest.fixture
def brick(tmp_path, monkeypatch):
    """A brick with a file in the folder DEEPEST. The process may open fewer further files than there are folders."""
    monkeypatch.setattr(os, "close", monkey.get_original("os", "close"))  # gevent's own closes a descriptor only later
    top = tmp_path / "brick"
    (top / ".glusterfs").mkdir(parents=True)
    subprocess.run(["mkdir", "-p", DEEPEST], cwd=top, check=True)
    with open_folder(top, DEEPEST) as folder:
        Path(f"/proc/self/fd/{folder}/file").touch()
    monkeypatch.setattr("webha_node.system.files.sync_file_system", lambda _: None)
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (len(list(Path("/proc/self/fd").iterdir())) + DEPTH // 2, limits[1]))
    yield top
    resource.setrlimit(resource.RLIMIT_NOFILE, limits)
    subprocess.run(["rm", "-rf", top], check=True)


def test_file_in_a_very_deep_folder_becomes_synchronous(brick):
    durability.make_synchronous(brick)
    if (brick / durability.MARKER_NAME).read_text():
        pytest.skip("the temporary folder's file system lacks the attribute")
    with open_folder(brick, DEEPEST) as folder:
        assert b"S" in subprocess.check_output(["lsattr", "file"], cwd=f"/proc/{os.getpid()}/fd/{folder}")


@pytest.mark.parametrize("discard", [False, True])
def test_brick_with_a_very_deep_folder_is_emptied_for_a_refill(brick, tmp_path, monkeypatch, discard):
    monkeypatch.setattr(refill, "REPLACEMENT_MARKER_PATH", tmp_path / "replacing")
    monkeypatch.setattr(refill.counters, "OUTDATED_MARKER_PATH", tmp_path)
    for name in ("stop_gluster", "release_brick"):
        monkeypatch.setattr(refill.counters, name, lambda _: None)
    values = Values("web1", "volume", str(brick), str(tmp_path / "mount"))
    refill.empty_brick(values, discard)
    refill.prune_old_files(values)
    assert not (brick / NAME).exists()
    assert [path.endswith(f"{DEEPEST}/file") for path, _ in walk_files(brick)] == ([] if discard else [True])
