"""Compare the site's pages before and after a change of its release or its PHP."""

import time
from collections.abc import Callable, Iterable, Sequence
from http import HTTPStatus

from webha_node.site.application import Application
from webha_node.system.refusal import ChangeError
from webha_node.web.front_page import Page

NOTE_PREFIX = "note: "  # marks a line that the run shows at its end
ATTEMPTS, PAUSE_SECONDS = 3, 1.0  # one failed request may have another cause
MAX_LINKED_PAGES = 8


def select_sample(links: Iterable[str]) -> list[str]:
    """Return a few of the links. Those that differ in their folder or parameter, and so in their template, go first."""
    by_kind: dict[str, list[str]] = {}
    for link in dict.fromkeys(links):
        kind = link.partition("=")[0] if "=" in link else link.rstrip("/").rpartition("/")[0]
        by_kind.setdefault(kind, []).append(link)
    ranked = sorted((rank, link) for group in by_kind.values() for rank, link in enumerate(group))
    return [link for _, link in ranked[:MAX_LINKED_PAGES]]


class PageCheck:
    """The pages that work before the change, and the database's schema at that time.

    Those among ``paths`` must keep working. The administration's pages and a sample of the linked pages may move or
    disappear, but must not fail. Each request gets a new query string, so that no cache answers it.
    """

    def __init__(
        self,
        application: Application,
        paths: Sequence[str],
        report: Callable[[str], None],
        *,
        is_code_unchanged: bool = False,
    ) -> None:
        self._application, self._required = application, paths
        self._first_answers: dict[str, Page] = {}
        self._broken = self._find_failures(paths)
        if self._broken:
            report(f"{NOTE_PREFIX}not checked, because it failed before the update: {', '.join(self._broken.values())}")
        links = [link for page in self._first_answers.values() for link in page.links if link not in paths]
        for path in dict.fromkeys((*application.list_admin_paths(), *select_sample(links))) if paths else ():
            if path not in paths and not self._describe_failure(path, page := self._fetch(path)):
                self._first_answers[path] = page
        self._schema = application.read_schema() if paths and not is_code_unchanged else None

    def require_working_pages(self, is_closed: bool) -> None:
        """Raise ChangeError if a page no longer works. A closed site may answer with its maintenance page."""
        if failures := self._find_failures(list(self._first_answers), is_closed):
            raise ChangeError(f"a page that worked before fails with the new code: {', '.join(failures.values())}")
        if "/" not in self._broken:
            self._application.wait_for_front_page(is_closed)

    def list_failures(self) -> list[str]:
        """Return a description of each page that no longer works."""
        return list(self._find_failures(list(self._first_answers)).values())

    def list_changed_tables(self) -> list[str]:
        if self._schema is None:
            return []
        return sorted({line.partition("\t")[0] for line in self._schema ^ self._application.read_schema()})

    def describe_current_state(self) -> str:
        """Check the pages again after the old code is back."""
        if failures := self.list_failures():
            return f"THE OLD CODE FAILS TOO: {', '.join(failures)}"
        return "The pages work again"

    def _fetch(self, path: str, is_closed: bool = False) -> Page:
        query = f"{'&' if '?' in path else '?'}webha-check={time.time_ns()}"
        return self._application.fetch_page(f"{path}{query}", is_closed=is_closed)

    def _find_failures(self, paths: Sequence[str], is_closed: bool = False) -> dict[str, str]:
        failures: dict[str, str] = {}
        for attempt in range(ATTEMPTS):
            time.sleep(PAUSE_SECONDS if attempt and paths else 0)
            failures = {}
            for path in paths:
                page = self._fetch(path, is_closed)
                if is_closed and page.status == HTTPStatus.SERVICE_UNAVAILABLE:
                    continue
                if failure := self._describe_failure(path, page):
                    failures[path] = f"{path} {failure}"
                else:
                    self._first_answers.setdefault(path, page)
            paths = list(failures)
        return failures

    def _describe_failure(self, path: str, page: Page) -> str:
        """Compare with the page's first good answer, because some pages always redirect, or have no closing tag."""
        first, is_required = self._first_answers.get(path, page), path in self._required
        if page.fatal_error:
            return f"fails with status {page.status} ({page.fatal_error})"
        if not 0 < page.status < (HTTPStatus.BAD_REQUEST if is_required else HTTPStatus.INTERNAL_SERVER_ERROR):
            return f"answers {page.status or 'nothing'}"
        if is_required and first.status < HTTPStatus.MULTIPLE_CHOICES <= page.status:
            return "redirects in a circle or to another site"
        return "is blank or incomplete" if page.is_aborted and not first.is_aborted else ""
