"""The status parsers turn a program's output into a value, or into unknown."""

import pytest

from webha.ground import probe
from webha.status import parsers

from .test_status_fact import AWAY, SERVES, heal_count, volume_status


@pytest.mark.parametrize(
    ("said", "code", "count"),
    [
        (heal_count(*["Number of entries: 0"] * 3), 0, 0),
        (heal_count("Number of entries: 0", "Number of entries: 12", "Number of entries: 3"), 0, 12),
        (heal_count("Number of entries: 0", "Number of entries: 5", AWAY), 0, None),
        (heal_count("Number of entries: 0"), 124, None),
        ("Volume fs_ha is not started", 1, None),
        ("", 0, None),
        pytest.param(
            heal_count("Number of entries: 0", "Number of entries: 0", "No gathered input for this brick"),
            0,
            None,
        ),
    ],
)
def test_gluster_heal_count_is_the_maximum_over_bricks_and_unknown_if_a_brick_is_offline(said, code, count):
    assert parsers.parse_or_none(parsers.parse_heal_count, probe.Answer(said, code)) == count


@pytest.mark.parametrize(
    ("said", "code", "bricks"),
    [
        (SERVES, 0, {"nodoha:/gluster": True, "nodoha2:/gluster": False}),
        (volume_status(("Self-heal Daemon", "nodoha2", 1)), 0, {}),
        (SERVES, 124, None),
        (SERVES[:-12], 0, None),
        ("Connection failed. Please check if gluster daemon is operational.", 0, None),
    ],
)
def test_gluster_brick_status_parser_lists_bricks_and_skips_self_heal_daemons(said, code, bricks):
    assert parsers.parse_or_none(parsers.parse_brick_status, probe.Answer(said, code)) == bricks


@pytest.mark.parametrize(
    ("said", "code", "disks"),
    [
        ("/ 41%\n/var 100%\n/ 41%", 0, {"/": 41, "/var": 100}),
        ("/mnt/my disk 3%\n/odd -", 0, {"/mnt/my disk": 3}),
        ("/ 41%", 1, None),
    ],
)
def test_disk_usage_parser_reads_percentages_and_skips_file_systems_without_one(said, code, disks):
    assert parsers.parse_or_none(parsers.parse_disk_usage, probe.Answer(said, code)) == disks
