"""A node whose page fails while the site is served elsewhere does not come back into service."""

import pytest

from webha_node.upkeep import page_check
from webha_node.web.front_page import Page

from .test_debian import VALUES


@pytest.mark.parametrize(
    ("local_status", "active_status", "is_active", "stays_out"),
    [
        (500, 200, False, True),
        (0, 302, False, True),
        (200, 200, False, False),
        (404, 200, False, False),
        (500, 503, False, False),  # closed for an update, or broken everywhere
        (500, 0, False, False),
        (500, 500, True, False),
    ],
)
def test_node_stays_out_of_service_after_maintenance_only_if_the_front_page_fails_on_it_but_works_elsewhere(
    monkeypatch, local_status, active_status, is_active, stays_out
):
    monkeypatch.setattr(page_check, "PAGE_TIMEOUT_SECONDS", 0)
    monkeypatch.setattr(
        page_check, "fetch_front_page", lambda _, address=None: Page(active_status if address else local_status)
    )
    monkeypatch.setattr(page_check.vip, "is_vip_local", lambda _: is_active)
    problem = page_check.describe_local_page_failure(VALUES)
    assert bool(problem) is stays_out
    assert (
        not stays_out
        or f"answers {local_status or 'nothing'} on a, and {active_status} elsewhere, so a stays out of service"
        in problem
    )
