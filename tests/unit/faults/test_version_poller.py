"""Detecting from a visitor's responses which release is running."""

from tests.faults.version_poller import find_mixed_periods, group_by_version


def test_clean_switch_to_a_new_site_version_is_not_counted_as_serving_mixed_versions():
    responses = [(0.0, "1"), (1.0, "1"), (1.1, ""), (5.0, "2"), (9.0, "2")]
    assert group_by_version(responses) == [("1", 1.0), ("2", 4.0)]
    assert find_mixed_periods(group_by_version(responses)) == []


def test_responses_that_alternate_between_old_and_new_site_code_count_as_serving_mixed_versions():
    responses = [(0.0, "1"), (3.0, "1"), (3.1, "2"), (3.2, "1"), (3.7, "1"), (3.8, "2"), (9.0, "2")]
    assert find_mixed_periods(group_by_version(responses)) == [("2", 0.0), ("1", 0.5)]


def test_site_update_followed_by_a_rollback_is_not_counted_as_serving_mixed_versions():
    assert find_mixed_periods([("1", 9.0), ("2", 4.0), ("1", 0.1)]) == []
