"""A node warns early about disk space, inodes, /boot and memory, and names what fills a disk."""

import os

import pytest

from webha_node.monitor import capacity, space_users
from webha_node.system.disk_space import compute_reserve, describe_database_shortage


def fake_disk(monkeypatch, free_mb=500_000, free_inodes=5000, inodes=10_000):
    """Make every file system one of a terabyte."""
    disk = os.statvfs_result((10**6, 10**6, 10**6, free_mb, free_mb, inodes, free_inodes, free_inodes, 0, 255))
    monkeypatch.setattr(os, "statvfs", lambda _path: disk)


@pytest.mark.parametrize(
    ("disk", "available_kb", "codes"),
    [
        ({}, 500, set()),
        ({"free_mb": 140_000}, 500, {"disk-low"}),
        ({"free_mb": 1}, 500, {"disk-low", "boot-full"}),
        ({"free_inodes": 1400}, 500, {"inodes-low"}),
        ({"free_inodes": 0}, 500, {"inodes-low", "inodes-full"}),
        ({"free_inodes": 0, "inodes": 0}, 500, set()),
        ({}, 90, {"memory-low"}),
    ],
)
def test_each_shortage_is_reported_under_its_own_code(monkeypatch, tmp_path, disk, available_kb, codes):
    (tmp_path / "initrd.img-6.1").write_bytes(bytes(2_000_000))
    (tmp_path / "meminfo").write_text(f"MemTotal:  1000 kB\nMemAvailable:  {available_kb} kB\n")
    monkeypatch.setattr(capacity, "BOOT_DIR", tmp_path)
    monkeypatch.setattr(capacity, "MEMINFO_PATH", tmp_path / "meminfo")
    fake_disk(monkeypatch, **disk)
    assert {problem.code for problem in capacity.find_shortages(str(tmp_path))} == codes


@pytest.mark.parametrize(
    ("disk", "may_start"), [({"free_mb": 10_000}, True), ({"free_mb": 150}, False), ({"free_inodes": 3}, False)]
)
def test_database_needs_free_megabytes_and_inodes_but_no_share_of_a_large_disk(monkeypatch, disk, may_start):
    fake_disk(monkeypatch, **disk)
    assert (not describe_database_shortage("/")) == may_start


def test_scratch_data_leaves_a_small_disk_enough_space_for_the_database():
    assert compute_reserve(8 * 10**9) > 200 * 10**6


def test_largest_folder_is_named_first_and_a_nested_one_is_not_counted_twice(monkeypatch, tmp_path):
    for name, count in (("log", 2), ("log/journal", 9), ("brick", 5)):
        (tmp_path / name).mkdir()
        for number in range(count):
            (tmp_path / name / str(number)).touch()
    monkeypatch.setattr(space_users, "ADVICE_BY_FOLDER", {f"{tmp_path}/log": "old", f"{tmp_path}/log/journal": "safe"})
    text = space_users.describe_space_users(str(tmp_path), f"{tmp_path}/brick", count_files=True)
    assert text.startswith(f"{tmp_path}/log/journal 10 files (safe), {tmp_path}/brick 6 files (uploads")
    assert text.endswith(f"{tmp_path}/log 3 files (old)")
