"""What a visitor's answers say of the release that runs."""

from tests.faults.versions import mixed, runs


def test_clean_switch_between_releases_is_not_counted_as_mixed_versions():
    seen = [(0.0, "1"), (1.0, "1"), (1.1, ""), (5.0, "2"), (9.0, "2")]
    assert runs(seen) == [("1", 1.0), ("2", 4.0)]
    assert mixed(runs(seen)) == []


def test_responses_that_flip_between_releases_are_counted_as_mixed_versions():
    seen = [(0.0, "1"), (3.0, "1"), (3.1, "2"), (3.2, "1"), (3.7, "1"), (3.8, "2"), (9.0, "2")]
    assert mixed(runs(seen)) == [("2", 0.0), ("1", 0.5)]


def test_update_followed_by_a_rollback_is_not_counted_as_mixed_versions():
    assert mixed([("1", 9.0), ("2", 4.0), ("1", 0.1)]) == []
