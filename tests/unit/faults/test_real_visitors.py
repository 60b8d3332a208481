"""The trace and the judge of ``script/bench real-visitors``."""

from collections import Counter

import pytest

from tests.real_visitors.client import Answer
from tests.real_visitors.content import Page
from tests.real_visitors.judge import Judge
from tests.real_visitors.trace import CRAWLER, Change, Visit, build_trace

PRODUCTS = [Page(f"/product-{number}/", f"Product {number}", number + 1) for number in range(998)]
PAGES = [Page("/", ""), Page("/shop/", "Shop"), *PRODUCTS]
OWN_CAMPAIGN, OTHER_CAMPAIGN = "campaign" + "a" * 16, "campaign" + "b" * 16
BODY = f"<title>Product 1 rev0</title> Menu 0 rev1 Product 7 rev2 $10007002.00 100079994 in stock {OWN_CAMPAIGN}</html>"


@pytest.fixture(scope="module")
def trace() -> list[Visit | Change]:
    return build_trace(PAGES, 1, 1200, 180)


def test_trace_depends_only_on_the_seed() -> None:
    assert build_trace(PAGES, 1, 60, 0) == build_trace(PAGES, 1, 60, 0) != build_trace(PAGES, 2, 60, 0)


def test_trace_has_two_pages_a_second_and_follows_zipfs_law(trace: list[Visit | Change]) -> None:
    visits = [event for event in trace if isinstance(event, Visit)]
    paths = Counter(visit.page.path for visit in visits if visit.session != CRAWLER)
    assert len(visits) / 1380 == pytest.approx(2, rel=0.15)
    assert [paths[path] / paths.total() for path in ("/", "/shop/")] == pytest.approx([0.134, 0.067], abs=0.02)


def test_trace_has_regular_edits_and_orders_and_one_menu_change(trace: list[Visit | Change]) -> None:
    assert Counter(event.action for event in trace if isinstance(event, Change)) == {"edit": 5, "order": 11, "menu": 1}


def test_only_first_pages_have_campaign_links_and_only_later_pages_have_cookies(trace: list[Visit | Change]) -> None:
    people = [event for event in trace if isinstance(event, Visit) and event.session != CRAWLER]
    queries = [visit.query for visit in people if visit.query]
    assert len(set(queries)) == len(queries) > 50
    seen: set[int] = set()
    for visit in people:
        if visit.session in seen:
            assert "sbjs_first" in visit.cookies
        assert not (visit.query and visit.cookies)
        seen.add(visit.session)


def judge_answer(answer: Answer) -> str | None:
    judge = Judge({})
    judge.record_change({"Menu 0": 1, "Product 7": 2, "Product 7 price": 2, "Product 7 stock": 5}, finished_at=100)
    problem = judge.find_problem(Visit(0, 1, PRODUCTS[1], {}, {}, campaign=OWN_CAMPAIGN), answer)
    return problem[0] if problem else None


@pytest.mark.parametrize(
    ("current", "old"), [("0 rev1", "0 rev0"), ("7 rev2", "7 rev1"), ("002.00", "001.00"), ("9994", "9995")]
)
def test_old_menu_title_price_or_stock_is_outdated_a_second_after_the_change(current: str, old: str) -> None:
    assert judge_answer(Answer(200, BODY, started_at=101)) is None
    assert judge_answer(Answer(200, BODY.replace(current, old), started_at=100.9)) is None
    assert judge_answer(Answer(200, BODY.replace(current, old), started_at=101)) == "outdated"


@pytest.mark.parametrize(
    ("right", "wrong"), [("Product 1 ", "Product 12 "), (OWN_CAMPAIGN, OTHER_CAMPAIGN), ("</html>", "")]
)
def test_other_page_foreign_campaign_or_truncated_page_is_wrong(right: str, wrong: str) -> None:
    assert judge_answer(Answer(200, BODY.replace(right, wrong), started_at=101)) == "wrong"


def test_error_status_counts_as_failed() -> None:
    assert judge_answer(Answer(503, BODY, started_at=101)) == "failed"
