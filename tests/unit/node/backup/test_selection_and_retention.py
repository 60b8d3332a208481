"""Which restore point a restore takes, and which ones retention keeps."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from webha_node.backup import selection
from webha_node.backup.repository import BEFORE_COPY_TAG, BEFORE_RESTORE_TAG, BackupRefusedError, RestorePoint
from webha_node.backup.retention import select_expired_points

HOUR, START = 3600, 19_000 * 86400  # a midnight in January 2022
KEEP = {"daily": "7", "weekly": "5", "monthly": "12"}


def make_point(hour: int, *tags: str, site: str = "", cluster: str = "ha") -> RestorePoint:
    return RestorePoint(f"a{hour:07}", "", cluster, (f"webha@{site}".rstrip("@"), f"at={START + hour * HOUR}", *tags))


def choose(points: list[RestorePoint], point_id: str = "latest", site: str = "main") -> RestorePoint:
    return selection.select_restore_point(selection.list_candidates(points, site, "ha", point_id), point_id)


def list_expired(points: list[RestorePoint], keep: dict[str, str] = KEEP) -> list[RestorePoint]:
    return select_expired_points(sorted(points, key=lambda point: point.timestamp), keep, START + 20_000 * HOUR)


def test_latest_is_the_point_saved_before_a_copy_but_never_one_saved_before_a_restore():
    points = [make_point(3), make_point(14, BEFORE_COPY_TAG), make_point(15, BEFORE_RESTORE_TAG)]
    assert choose(points) == points[1]
    with pytest.raises(BackupRefusedError, match=r"no regular restore point.*a0000015.*point=ID"):
        choose(points[2:])
    assert choose(points[2:], "a0000015") == points[2]


def test_point_saved_before_a_restore_does_not_hide_the_points_of_another_cluster():
    foreign, own = make_point(3, cluster="old"), make_point(1)
    assert choose([foreign, make_point(15, BEFORE_RESTORE_TAG)]) == foreign
    assert choose([own, foreign]) == own
    assert choose([own, foreign], foreign.id) == foreign


def test_restore_of_a_renamed_site_names_the_sites_that_have_points():
    points = [make_point(1), make_point(2, site="shop")]
    with pytest.raises(BackupRefusedError, match="no restore point of the site store, only of main, shop"):
        choose(points, site="store")
    with pytest.raises(
        BackupRefusedError, match=r"belongs to the site shop, and cannot be restored into main.*make main a copy"
    ):
        choose(points, points[1].id)


def test_points_that_undo_a_restore_or_a_copy_stay_for_thirty_days():
    undo_points = [make_point(13, BEFORE_COPY_TAG), make_point(14, BEFORE_RESTORE_TAG)]
    points = [make_point(3), *undo_points, make_point(20)]
    assert list_expired([*points, make_point(29 * 24)]) == []
    assert list_expired([*points, make_point(31 * 24)]) == undo_points


def test_point_that_displaced_its_days_backup_in_an_earlier_version_stays_as_long_as_before():
    assert list_expired([make_point(14, BEFORE_RESTORE_TAG), make_point(100 * 24)]) == []


def test_point_dated_in_the_future_makes_no_other_point_expire():
    assert list_expired([make_point(1), make_point(2), make_point(90_000)], {"daily": "1"}) == []


def test_two_years_of_daily_backups_leave_the_configured_days_weeks_and_months():
    points = [make_point(day * 24 + 3) for day in range(723)]  # until Sunday, 31 December 2023
    kept = [point.utc_time[5:10] for point in sorted(set(points) - set(list_expired(points)), key=points.index)]
    month_ends = ["01-31", "02-28", "03-31", "04-30", "05-31", "06-30", "07-31", "08-31", "09-30", "10-31", "11-30"]
    assert kept == [*month_ends, "12-03", "12-10", "12-17", *(f"12-{day}" for day in range(24, 32))]


@given(st.dictionaries(st.integers(0, 400), st.booleans(), max_size=40))
def test_points_saved_before_restores_never_change_which_regular_points_expire(is_regular_by_hour):
    regular = [make_point(hour) for hour, is_regular in is_regular_by_hour.items() if is_regular]
    others = [make_point(hour, BEFORE_RESTORE_TAG) for hour, is_regular in is_regular_by_hour.items() if not is_regular]
    assert list_expired([*regular, *others]) == list_expired(regular)


def test_named_point_that_is_later_than_the_requested_time_is_refused_as_such():
    with pytest.raises(BackupRefusedError, match="is later than the time"):
        selection.select_restore_point([make_point(1), make_point(3)], "a0000003", START + 2 * HOUR)


def test_points_from_doubted_bricks_expire_but_the_last_good_point_stays_and_is_restored():
    good = [make_point(24 * day) for day in range(3)]
    doubted = [make_point(24 * day + 1, "unverified", "bricks-in-doubt") for day in range(2, 40)]
    assert list_expired([*good, *doubted], {"daily": "2"}) == [good[0], *doubted[:-2]]
    assert choose([*good, *doubted]) == good[-1]
