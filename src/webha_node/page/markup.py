"""HTML rendering of the status page, with all external text escaped."""

import time
from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from html import escape

from webha_node.page.state import LAYERS, PROBLEM, UNKNOWN, WELL, Page, Trouble
from webha_node.page.style import CSS
from webha_node.page.words import LANGUAGES
from webha_node.watch.state import Failover

_SIGNS = {WELL: "✓", PROBLEM: "✕", UNKNOWN: "?"}
# The page contains text from the nodes, so it must not load or run anything.
_POLICY = "default-src 'none'; style-src 'unsafe-inline'"


def written(page: Page) -> str:
    """Return the status page as HTML, which shows Spanish if the URL ends in #es and English otherwise."""
    state = _whole(page)
    parts = "\n".join(
        f'<div id="{language}" lang="{language}">\n{"".join(f"{line}{chr(10)}" for line in _Language(page, language).lines())}</div>'
        for language in ("es", "en")
    )
    return f"""<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="robots" content="noindex">
<meta http-equiv="Content-Security-Policy" content="{_POLICY}">
<title>{_SIGNS[state]} {escape(page.cluster)}</title>
<style>{CSS}</style>
</head>
<body>
<main>
{parts}
</main>
</body>
</html>
"""


def _whole(page: Page) -> str:
    if page.served is False:
        return PROBLEM
    return UNKNOWN if page.served is None else WELL


def _moment(timestamp: float) -> str:
    local_time = time.localtime(timestamp)
    return f'<time datetime="{time.strftime("%Y-%m-%dT%H:%M:%S%z", local_time)}">{time.strftime("%Y-%m-%d %H:%M:%S %Z", local_time)}</time>'


def _english(text: str) -> str:
    """Escape text from a node or an administrator, and mark it as English."""
    return f'<span lang="en">{escape(text)}</span>'


class _Language:
    """A renderer for the status page in one language."""

    def __init__(self, page: Page, language: str) -> None:
        self.page, self.language, self.words = page, language, LANGUAGES[language]

    def lines(self) -> Iterator[str]:
        """Yield the HTML lines of the page in this language."""
        page, strings = self.page, self.words
        yield from self._top()
        yield f"<h2>{strings['problems']}</h2>"
        layers_by_problem: dict[Trouble, list[str]] = {}  # List an unreachable node once, not once per layer.
        for problem in page.troubles:
            layers_by_problem.setdefault(replace(problem, layer=""), []).append(problem.layer)
        yield from self._list(self._trouble(problem, layers) for problem, layers in layers_by_problem.items())
        yield f"<p>{strings['more' if page.troubles else 'no problems']}</p>"
        yield f'<h2 id="layers-{self.language}">{strings["layers"]}</h2>'
        yield from self._table()
        yield f"<h2>{strings['failovers']}</h2>"
        yield from self._list(self._failover(failover) for failover in reversed(page.failovers))
        if not page.failovers:
            yield f"<p>{strings['no failovers']}</p>"
        yield f"<h2>{strings['saved']}</h2>"
        yield from self._pairs(
            (strings[name], _moment(timestamp) if timestamp is not None else strings["never" if enabled else "off"])
            for name, timestamp, enabled in (
                ("point", page.point, page.backups),
                ("drill", page.drill, page.backups),
                ("certificate", page.certificate, page.encrypted),
            )
        )
        yield f"<h2>{strings['work']}</h2>"
        if page.work:
            yield from self._pairs((escape(node or strings["whole"]), _english(text)) for node, text in page.work)
        else:
            yield f"<p>{strings['no work']}</p>"
        if page.details:
            yield f"<h2>{strings['details']}</h2>"
            yield from self._pairs(
                (strings[f"layer {layer}"], _english(page.details[layer])) for layer in LAYERS if page.details.get(layer)
            )

    def _top(self) -> Iterator[str]:
        page, strings, state = self.page, self.words, _whole(self.page)
        other_language = next(language for language in LANGUAGES if language != self.language)
        query = "?" if page.live else ""  # Otherwise an auto-reloading page would return to the previous language.
        yield (
            f'<p class="top"><span>{escape(page.cluster)}</span>'
            f'<a href="{query}#{other_language}" lang="{other_language}" hreflang="{other_language}">{strings["language"]}</a></p>'
        )
        headline_key = {WELL: "served by" if page.holder else "served", PROBLEM: "not served", UNKNOWN: "not known"}[state]
        yield (
            f'<h1><span class="{state}" aria-hidden="true">{_SIGNS[state]}</span> '
            f"{strings[headline_key].format(escape(page.holder))}</h1>"
        )
        if page.served and page.survives is not None:
            yield f"<p>{strings['survives' if page.survives else 'last']}</p>"
        yield f'<p class="soft">{strings["seen by"].format(escape(page.by))} {_moment(page.at)}</p>'
        if page.live:
            yield (
                f'<p class="soft">{strings["reload"]} <a href="?{self.language}#{self.language}">{strings["yes"]}</a>, '
                f'<a href="?#{self.language}">{strings["no"]}</a></p>'
            )

    def _list(self, items: Iterable[str]) -> Iterator[str]:
        item_list = list(items)
        if item_list:
            yield "<ul>"
            yield from item_list
            yield "</ul>"

    def _pairs(self, pairs: Iterable[tuple[str, str]]) -> Iterator[str]:
        yield "<dl>"
        yield from (f"<dt>{name}</dt><dd>{value}</dd>" for name, value in pairs)
        yield "</dl>"

    def _trouble(self, problem: Trouble, layers: Collection[str]) -> str:
        strings, state = self.words, UNKNOWN if problem.unknown else PROBLEM
        layer_names = "" if len(layers) == len(self.page.layers) else ", ".join(strings[f"layer {layer}"] for layer in layers)
        title = strings.get(f"code {problem.code}", layer_names)
        since = f' <span class="soft">({strings["since"]} {_moment(problem.since)})</span>' if problem.since else ""
        help_html = f'<code lang="en">{escape(problem.help)}</code>' if problem.help else ""
        return (
            f'<li class="{state}"><h3><span class="{state}">{_SIGNS[state]} {strings[state]}:</span> '
            f"{escape(', '.join(problem.nodes) or strings['whole'])}{title and ', '}{title}</h3><p>{_english(problem.text)}{since}</p>{help_html}</li>"
        )

    def _table(self) -> Iterator[str]:
        page, strings = self.page, self.words
        yield f'<div class="wide" role="region" aria-labelledby="layers-{self.language}" tabindex="0"><table>'
        header_cells = "".join(f'<th scope="col">{escape(node)}</th>' for node in page.nodes)
        yield f'<thead><tr><th scope="col">{strings["layer"]}</th>{header_cells}</tr></thead><tbody>'
        for layer in (name for name in LAYERS if name in page.layers):
            cells = "".join(
                f'<td class="{state}"><span aria-hidden="true">{_SIGNS[state]}</span> {strings[state]}</td>'
                for state in (page.cell(layer, node) for node in page.nodes)
            )
            yield f'<tr><th scope="row">{strings[f"layer {layer}"]}</th>{cells}</tr>'
        yield "</tbody></table></div>"

    def _failover(self, failover: Failover) -> str:
        strings = self.words
        cause = strings.get(f"code {failover.code}", strings["no cause"])
        detail = f" ({_english(failover.text)})" if failover.text else ""
        return f"<li>{_moment(failover.at)}: {strings['from to'].format(escape(failover.former), escape(failover.to))}, {cause}{detail}</li>"
