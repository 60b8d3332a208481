"""Composer's version constraints, as modules use them in ``core_compatibility``."""

import pytest

from webha_node.site.updates.constraints import is_satisfied


@pytest.mark.parametrize(
    "constraint",
    ["^9.5 || ^10", "^9|^10.6", "~10.3", "~10.6.1", ">=9.3 <11.0.0-stable", ">= 9, < 11", "10.x", "9 - 10.6", "*"],
)
def test_drupal_10_6_meets_the_constraint(constraint):
    assert is_satisfied(constraint, "10.6.15")


@pytest.mark.parametrize(
    "constraint", ["^9 || ^11", "^10.7", "~10.3.0", ">=9 <10.6", "10.5.*", "10", "9 - 10.5", "new"]
)
def test_drupal_10_6_does_not_meet_the_constraint(constraint):
    assert not is_satisfied(constraint, "10.6.15")
