"""Count the lines of a site's access log. Its format is in templates/apache/access-log.part."""

import re
import zlib
from collections import Counter
from collections.abc import Callable, Iterable

from webha_node.monitor.traffic import redaction
from webha_node.monitor.traffic.tally import BYPASS, CLOSED, FILE, HIT, MISS, OVERLOADED, SLOW_SECONDS, Subject, Tally

SESSION_REASON = "session"
TallyFinder = Callable[[float], Tally]  # returns the tally for a Unix time
_QUOTED = r'"((?:[^"\\]|\\.)*+)"'
_REQUEST_PATTERN = re.compile(rf"(\S+) .*?\] {_QUOTED} \d+ (\d+) {_QUOTED} {_QUOTED} body=(\d+)")
_RESULT_PATTERN = re.compile(
    rf"(\d+) ms=(\d+) status=(\d+) state={_QUOTED} cache={_QUOTED} reason={_QUOTED} php={_QUOTED}"
)
_EMPTY_BYTES = 20  # an empty body, compressed


def count_requests(lines: Iterable[bytes], find_tally: TallyFinder) -> None:
    """Add the requests to the tallies of the times at which they ended."""
    without_php: Counter[bytes] = Counter()  # most lines, and only their ends matter
    for line in lines:
        request, _, result = line.rpartition(b" end=")
        if result.endswith(b' php="-"\n'):
            without_php[result] += 1
        else:
            _count_result(result, find_tally, request=request)
    for result, count in without_php.items():
        _count_result(result, find_tally, count)


def _count_result(text: bytes, find_tally: TallyFinder, count: int = 1, request: bytes = b"") -> None:
    if not (match := _RESULT_PATTERN.match(text.decode(errors="replace"))):
        return
    ended_at, milliseconds, status, state, cache, reason, route = match.groups()
    tally, seconds = find_tally(int(ended_at)), int(milliseconds) / 1000
    if status == "503":
        result = OVERLOADED if route != "-" and state in ("overloaded", "stalled", "-") else CLOSED
    elif cache.startswith("HIT"):
        result = HIT
    else:
        result = FILE if route == "-" else MISS if route == "cacheable" else BYPASS
    tally.add(Subject.RESULTS, result, seconds * count, count)
    tally.add(Subject.STATUSES, f"{status[0]}xx", count=count)
    if result in (HIT, MISS, BYPASS):
        tally.add(Subject.DURATIONS, milliseconds[:2].ljust(len(milliseconds), "0"), count=count)
    if result in (MISS, BYPASS):
        reason = route if result == BYPASS else "a miss" if reason == "-" else reason
        tally.add(Subject.REASONS, redaction.make_printable(redaction.redact_name(reason)), seconds)
        _count_render(tally, request.decode(errors="replace"), status, seconds, has_session=route == SESSION_REASON)
    elif result == FILE and status.startswith("5"):  # such as an invalid .htaccess
        tally.add(Subject.FAILURES, "/*", count=count)


def _count_render(tally: Tally, text: str, status: str, seconds: float, *, has_session: bool) -> None:
    if not (match := _REQUEST_PATTERN.fullmatch(text)):
        return
    address, request_line, sent_bytes, _, user_agent, body_bytes = match.groups()
    method, target = request_line.partition(" ")[0], request_line.partition(" ")[2].partition(" ")[0]
    url, agent = redaction.redact_url(target), redaction.name_agent(user_agent)
    tally.add(Subject.URLS, url, seconds)
    if not has_session:
        tally.add(Subject.CLIENTS, redaction.make_printable(address), seconds)
        tally.add(Subject.AGENTS, agent, seconds)
    if seconds >= SLOW_SECONDS:
        tally.add(Subject.SLOW, url, seconds)
    # Nothing is sent to a visitor who has stopped waiting.
    is_page = method == "GET" and sent_bytes != "0" and re.search(r"[?.]|/wp-json/", target) is None
    if status.startswith("5") or (status == "200" and is_page and int(body_bytes) <= _EMPTY_BYTES):
        count_failure(tally, target, address, user_agent)


def count_failure(tally: Tally, target: str, address: str, user_agent: str) -> None:
    tally.add(Subject.FAILURES, redaction.redact_url(target))
    if not redaction.is_crawler(redaction.name_agent(user_agent)):
        page = target if target.startswith("/?") else target.partition("?")[0]
        tally.add(Subject.FAILED_VISITORS, redaction.make_printable(address))
        tally.add(Subject.FAILED_PAGES, f"{zlib.crc32(page.encode(errors='replace')):x}")
