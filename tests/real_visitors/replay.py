"""Send a trace to the servers by turns, and judge their answers."""

import sys
import time
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from http import HTTPStatus

from lab.layout import LabError
from tests.real_visitors.client import Client
from tests.real_visitors.content import Page, Versions, run_action
from tests.real_visitors.judge import Judge
from tests.real_visitors.results import Result, Sample, format_progress, summarize_period
from tests.real_visitors.servers import CLUSTER, TRELLIS, Server
from tests.real_visitors.trace import CRAWLER, DESKTOP, LANGUAGES, Change, Visit

MAX_CONCURRENT_VISITS, MAX_EXAMPLES, IDLE_TIMEOUT_SECONDS = 8, 3, 900


def log(message: str) -> None:
    print(f"bench: {message}", file=sys.stderr, flush=True)


class Replay:
    """The servers of one site, their visitors and the judge."""

    def __init__(self, servers: Sequence[Server], versions: Versions) -> None:
        self._servers, self._judge = list(servers), Judge(versions)
        self._clients: dict[tuple[str, int], Client] = {}
        self.miss_reasons = Counter[str]()  # the cluster's
        self.examples: dict[str, list[str]] = {}  # by server and problem

    def warm_up(self, pages: Sequence[Page]) -> Result:
        """Request every page from every server, except from Trellis, which would forget them within 30 s."""
        result: Result = {}
        for server in self._servers:
            requested = pages[:20] if server.name == TRELLIS else pages  # a few fill its opcache
            log(f"requesting {len(requested)} pages from {server.name}")
            before = server.read_cpu_seconds()
            with ThreadPoolExecutor(2) as pool:
                list(pool.map(partial(self._warm_page, server), requested))
            is_idle = server.wait_until_idle(IDLE_TIMEOUT_SECONDS)
            result[server.name] = {"php_cpu_s": round(server.read_cpu_seconds() - before, 1), "became_idle": is_idle}
        return result

    def _warm_page(self, server: Server, page: Page) -> None:
        visit = Visit(0, 1, page, DESKTOP | {"Accept-Language": next(iter(LANGUAGES))}, {})
        problem = self._judge.find_problem(visit, server.connect(visit.session).request(page.path, visit.headers))
        if problem and problem[0] != "outdated":
            raise LabError(f"{page.path} from {server.name} cannot be used for the benchmark: {problem[1]}")

    def run_period(self, trace: Sequence[Visit | Change], start: float, end: float) -> Result:
        """Replay the events between two seconds of the trace. They do not wait for earlier ones to finish."""
        samples: list[Sample] = []
        cpu_before = {server: server.read_cpu_seconds() for server in self._servers}

        def summarize() -> Result:
            used = {server.name: server.read_cpu_seconds() - before for server, before in cpu_before.items()}
            return summarize_period(list(samples), used)

        origin, next_report, futures = time.monotonic() - start, start + 60, []
        with ThreadPoolExecutor(MAX_CONCURRENT_VISITS) as visitors, ThreadPoolExecutor(1) as editor:
            for turn, event in enumerate(event for event in trace if start <= event.second < end):
                time.sleep(max(0, origin + event.second - time.monotonic()))
                if isinstance(event, Change):
                    futures.append(editor.submit(self._apply_change, event))
                else:
                    futures.append(visitors.submit(self._send_visit, event, turn, samples))
                if event.second >= next_report:
                    log(f"minute {next_report / 60:g}: {format_progress(summarize())}")
                    next_report += 60
        for future in futures:
            future.result()
        time.sleep(max(0, origin + end - time.monotonic()))
        return summarize() | {"overrun_s": round(time.monotonic() - origin - end)}

    def _apply_change(self, change: Change) -> None:
        node, site = self._servers[0].node, self._servers[0].site
        versions = run_action(node, site, change.action, change.post_id)["versions"]
        self._judge.record_change(versions, time.monotonic())
        for server in self._servers:
            server.handle_change()
        log(f"{change.action}: {versions}")

    def _send_visit(self, visit: Visit, turn: int, samples: list[Sample]) -> None:
        first = turn % len(self._servers)
        for server in self._servers[first:] + self._servers[:first]:
            client = self._clients.setdefault((server.name, visit.session), server.connect(visit.session))
            request = partial(client.request, visit.page.path + visit.query, visit.headers, cookies=visit.cookies)
            if (
                answer := request()
            ).status == HTTPStatus.TEMPORARY_REDIRECT:  # to the same URL, which a browser follows
                repeated = request()
                answer = replace(repeated, first_byte_seconds=answer.first_byte_seconds + repeated.first_byte_seconds)
            problem, description = self._judge.find_problem(visit, answer) or ("", "")
            if server.name == CLUSTER and not server.is_hit(answer):
                self.miss_reasons[answer.get_header("X-Cache-Reason") or "none given"] += 1
            is_person = visit.session != CRAWLER
            samples.append(Sample(server.name, is_person, server.is_hit(answer), answer.first_byte_seconds, problem))
            if problem and len(examples := self.examples.setdefault(f"{server.name} {problem}", [])) < MAX_EXAMPLES:
                examples.append(f"second {visit.second:.0f}, {visit.page.path}{visit.query}: {description}")
                log(f"{server.name}, {problem}: {examples[-1]}")
