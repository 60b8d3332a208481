"""Compare the site's important pages before and after a change of its release or its PHP version."""

import time
from collections.abc import Callable, Sequence
from http import HTTPStatus

from webha_node.site.application import Application
from webha_node.system.refusal import ChangeError
from webha_node.web.front_page import Page

NOTE_PREFIX = "note: "  # marks a line that the run shows at its end
ATTEMPTS, PAUSE_SECONDS = 3, 1.0  # one failed request may have another cause


class PageCheck:
    """The pages among ``paths`` that work before the change, and the database's schema at that time.

    If the code is unchanged, nothing has emptied the application's caches, so each request gets a new query string.
    """

    def __init__(
        self,
        application: Application,
        paths: Sequence[str],
        report: Callable[[str], None],
        *,
        is_code_unchanged: bool = False,
    ) -> None:
        self._bypasses_caches = is_code_unchanged
        self._application = application
        self._first_answers: dict[str, Page] = {}
        broken = self._find_failures(paths)
        self._paths = [path for path in paths if path not in broken]
        if broken:
            report(f"{NOTE_PREFIX}not checked, because it failed before the update: {', '.join(broken.values())}")
        self._schema = application.read_schema() if paths and not is_code_unchanged else None

    def require_working_pages(self, is_closed: bool) -> None:
        """Raise ChangeError if a page no longer works. A closed site may answer with its maintenance page."""
        if failures := self._find_failures(self._paths, is_closed):
            raise ChangeError(f"a page that worked before fails with the new code: {', '.join(failures.values())}")

    def list_failures(self) -> list[str]:
        """Return a description of each page that no longer works."""
        return list(self._find_failures(self._paths).values())

    def list_changed_tables(self) -> list[str]:
        if self._schema is None:
            return []
        return sorted({line.partition("\t")[0] for line in self._schema ^ self._application.read_schema()})

    def describe_current_state(self) -> str:
        """Check the pages again after the old code is back."""
        if failures := self._find_failures(self._paths):
            return f"THE OLD CODE FAILS TOO: {', '.join(failures.values())}"
        return "The pages work again"

    def _find_failures(self, paths: Sequence[str], is_closed: bool = False) -> dict[str, str]:
        failures = {}
        for path in paths:
            for _ in range(ATTEMPTS):
                query = f"{'&' if '?' in path else '?'}webha-check={time.time_ns()}" if self._bypasses_caches else ""
                page = self._application.fetch_page(f"{path}{query}")
                if is_closed and page.status == HTTPStatus.SERVICE_UNAVAILABLE:
                    break
                failure = self._describe_failure(path, page)
                if not failure:
                    break
                time.sleep(PAUSE_SECONDS)
            else:
                failures[path] = f"{path} {failure}"
        return failures

    def _describe_failure(self, path: str, page: Page) -> str:
        """Compare with the page's first good answer, because some pages always redirect, or have no closing tag."""
        if not 0 < page.status < HTTPStatus.BAD_REQUEST:
            return f"answers {page.status or 'nothing'}"
        first = self._first_answers.setdefault(path, page)
        if first.status < HTTPStatus.MULTIPLE_CHOICES <= page.status:
            return "redirects in a circle or to another site"
        return "is incomplete" if page.is_aborted and not first.is_aborted else ""
