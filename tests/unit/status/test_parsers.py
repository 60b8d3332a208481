"""The status parsers turn a program's output into a value, or into unknown."""

import pytest

from webha.ground import probe
from webha.status import parsers

from .test_status_fact import OFFLINE_BRICK, VOLUME_STATUS, build_heal_output, build_volume_status


@pytest.mark.parametrize(
    ("output", "code", "count"),
    [
        (build_heal_output(*["Number of entries: 0"] * 3), 0, 0),
        (build_heal_output("Number of entries: 0", "Number of entries: 12", "Number of entries: 3"), 0, 12),
        (build_heal_output("Number of entries: 0", "Number of entries: 5", OFFLINE_BRICK), 0, None),
        (build_heal_output("Number of entries: 0"), 124, None),
        ("Volume fs_ha is not started", 1, None),
        ("", 0, None),
        pytest.param(
            build_heal_output("Number of entries: 0", "Number of entries: 0", "No gathered input for this brick"),
            0,
            None,
        ),
    ],
)
def test_gluster_heal_count_is_the_maximum_over_bricks_and_unknown_if_a_brick_is_offline(output, code, count):
    assert parsers.parse_or_none(parsers.parse_heal_count, probe.Answer(output, code)) == count


@pytest.mark.parametrize(
    ("output", "code", "bricks"),
    [
        (VOLUME_STATUS, 0, {"nodoha:/gluster": True, "nodoha2:/gluster": False}),
        (build_volume_status(("Self-heal Daemon", "nodoha2", 1)), 0, {}),
        (VOLUME_STATUS, 124, None),
        (VOLUME_STATUS[:-12], 0, None),
        ("Connection failed. Please check if gluster daemon is operational.", 0, None),
    ],
)
def test_gluster_brick_status_parser_lists_bricks_and_skips_self_heal_daemons(output, code, bricks):
    assert parsers.parse_or_none(parsers.parse_brick_status, probe.Answer(output, code)) == bricks


@pytest.mark.parametrize(
    ("output", "code", "disks"),
    [
        ("/ 41%\n/var 100%\n/ 41%", 0, {"/": 41, "/var": 100}),
        ("/mnt/my disk 3%\n/odd -", 0, {"/mnt/my disk": 3}),
        ("/ 41%", 1, None),
    ],
)
def test_disk_usage_parser_reads_percentages_and_skips_file_systems_without_one(output, code, disks):
    assert parsers.parse_or_none(parsers.parse_disk_usage, probe.Answer(output, code)) == disks
