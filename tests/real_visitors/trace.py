"""The seeded trace: who requests which page and when, and when the content changes."""

import random
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from urllib.parse import quote

from tests.real_visitors.content import Page

PAGES_PER_SECOND, CRAWLER_SHARE, PAGES_PER_SESSION, SECONDS_PER_PAGE = 2, 0.1, 4, 15
PHONE_SHARE, CAMPAIGN_SHARE = 0.6, 0.2  # of the sessions
EDIT_SECONDS, ORDER_SECONDS = 300, 120
CRAWLER = 0  # its session number
_ACCEPT = {
    "Accept": "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,image/apng,*/*;q=0.8,"
    "application/signed-exchange;v=b3;q=0.7",
    "Accept-Encoding": "gzip, deflate, br, zstd",
}
_CHROME = "Mozilla/5.0 ({}) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/141.0.0.0 {}Safari/537.36"
DESKTOP = _ACCEPT | {"User-Agent": _CHROME.format("Windows NT 10.0; Win64; x64", ""), "Sec-CH-UA-Mobile": "?0"}
PHONE = _ACCEPT | {"User-Agent": _CHROME.format("Linux; Android 10; K", "Mobile "), "Sec-CH-UA-Mobile": "?1"}
BOT = {"User-Agent": "Mozilla/5.0 (compatible; Googlebot/2.1)", "Accept": "*/*", "Accept-Encoding": "gzip, deflate, br"}
LANGUAGES = {"en-US,en;q=0.9": 6, "en-GB,en;q=0.9": 2, "es-ES,es;q=0.9,en;q=0.8": 1, "de-DE,de;q=0.9,en;q=0.8": 1}
_CAMPAIGN_QUERIES = ("?utm_source=newsletter&utm_medium=email&utm_campaign={}", "?gclid={}", "?fbclid={}")


@dataclass(frozen=True)
class Visit:
    """A page request. ``campaign`` is the unique value in the link by which the session began, if any."""

    second: float
    session: int
    page: Page
    headers: dict[str, str]
    cookies: dict[str, str]
    query: str = ""
    campaign: str = ""


@dataclass(frozen=True)
class Change:
    """An ``edit``, an ``order`` or a change of the ``menu``."""

    second: float
    action: str
    post_id: int = 0


class Popularity:
    """Draws pages by Zipf's law with exponent 1. The front page and the shop rank first."""

    def __init__(self, pages: Sequence[Page], generator: random.Random) -> None:
        ranked = generator.sample(pages, len(pages))
        ranked.sort(key=lambda page: (page.title != "", page.title != "Shop"))
        self._generator, self._weights = generator, {page: 1 / rank for rank, page in enumerate(ranked, 1)}

    def draw(self, pages: Sequence[Page]) -> Page:
        return self._generator.choices(pages, [self._weights[page] for page in pages])[0]


def _build_cookies(generator: random.Random, user_agent: str, campaign: str, *, is_shop: bool) -> dict[str, str]:
    """Return the cookies that a CDN and the first page's scripts leave in the browser."""
    token = generator.randbytes(16).hex()
    cookies = {
        "_ga": f"GA1.1.{generator.randrange(10**9)}.1790000000",
        "_ga_4XK2M9QW1B": f"GS2.1.s{generator.randrange(10**9)}$o1$g0",
        "cookieyes-consent": f"consentid:{token},consent:yes,action:yes,necessary:yes,analytics:yes",
        "__cf_bm": f"{token}-1790000000-1.0.1.1",
    }
    source, entry = f"typ={'utm' if campaign else 'typein'}|||cmp={campaign or '(none)'}", f"fd={token}|||rf=(none)"
    attribution = {"migrations": "1418474375998=1", "current": source, "first": source, "current_add": entry}
    attribution |= {"first_add": entry, "udata": f"vst=1|||uip=(none)|||uag={user_agent}", "session": "pgs=1"}
    return cookies | {f"sbjs_{name}": quote(value) for name, value in attribution.items() if is_shop}


def _draw_arrivals(generator: random.Random, rate: float, start: float, end: float) -> Iterator[float]:
    while (start := start + generator.expovariate(rate)) < end:
        yield start


def build_trace(pages: Sequence[Page], seed: int, seconds: float, menu_seconds: float) -> list[Visit | Change]:
    """Return the events in order. The menu changes after ``seconds``, and the trace goes on for ``menu_seconds``."""
    generator, end = random.Random(seed), seconds + menu_seconds  # noqa: S311 (a repeatable load)
    popularity, products = Popularity(pages, generator), [page for page in pages if page.is_product]
    events: list[Visit | Change] = [Change(seconds, "menu")] if menu_seconds else []
    session_rate = PAGES_PER_SECOND * (1 - CRAWLER_SHARE) / PAGES_PER_SESSION
    # Sessions begin before the trace does, so that the rate is steady from its start.
    for session, start in enumerate(_draw_arrivals(generator, session_rate, -300, end), 1):
        device = PHONE if generator.random() < PHONE_SHARE else DESKTOP
        headers = device | {"Accept-Language": generator.choices(list(LANGUAGES), list(LANGUAGES.values()))[0]}
        campaign = f"campaign{generator.randbytes(8).hex()}" if generator.random() < CAMPAIGN_SHARE else ""
        query = generator.choice(_CAMPAIGN_QUERIES).format(campaign) if campaign else ""
        cookies, second = _build_cookies(generator, device["User-Agent"], campaign, is_shop=bool(products)), start
        events.append(Visit(second, session, popularity.draw(pages), headers, {}, query, campaign))
        while generator.random() > 1 / PAGES_PER_SESSION:
            second += generator.uniform(3, 2 * SECONDS_PER_PAGE - 3)
            events.append(Visit(second, session, popularity.draw(pages), headers, cookies, "", campaign))
    arrivals = _draw_arrivals(generator, PAGES_PER_SECOND * CRAWLER_SHARE, 0, end)
    events += [Visit(second, CRAWLER, generator.choice(pages), BOT, {}) for second in arrivals]
    posts = [page for page in pages if page.post_id]
    for action, period, targets in (("edit", EDIT_SECONDS, posts), ("order", ORDER_SECONDS, products)):
        times = range(period // 2, int(end), period) if targets else ()
        events += [Change(second, action, popularity.draw(targets).post_id) for second in times]
    return sorted((event for event in events if 0 <= event.second < end), key=lambda event: event.second)
