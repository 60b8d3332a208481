"""HTML rendering of the status page, with all external text escaped."""

import time
from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from html import escape

from webha_node.monitor.page.plots import render_site_plots
from webha_node.monitor.page.state import STATE_OK, STATE_PROBLEM, STATE_UNKNOWN, PageProblem, StatusPage
from webha_node.monitor.page.style import CSS
from webha_node.monitor.page.words import LAYER_TITLES, STRINGS_BY_LANGUAGE
from webha_node.monitor.state import Failover

_STATE_SYMBOLS = {STATE_OK: "✓", STATE_PROBLEM: "✕", STATE_UNKNOWN: "?"}
# The page contains text from the nodes, so it must not load or run anything.
_CONTENT_SECURITY_POLICY = "default-src 'none'; style-src 'unsafe-inline'"


def render_status_page(page: StatusPage) -> str:
    """Return the status page as HTML, which shows Spanish if the URL ends in #es and English otherwise."""
    state = _get_overall_state(page)
    parts = "\n".join(
        f'<div id="{language}" lang="{language}">\n'
        f"{''.join(f'{line}{chr(10)}' for line in _PageRenderer(page, language).render_lines())}</div>"
        for language in ("es", "en")
    )
    return f"""<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="robots" content="noindex">
<meta http-equiv="Content-Security-Policy" content="{_CONTENT_SECURITY_POLICY}">
<title>{_STATE_SYMBOLS[state]} {escape(page.cluster)}</title>
<style>{CSS}</style>
</head>
<body>
<main>
{parts}
</main>
</body>
</html>
"""


def _get_overall_state(page: StatusPage) -> str:
    if page.served is False:
        return STATE_PROBLEM
    return STATE_UNKNOWN if page.served is None else STATE_OK


def _render_timestamp(timestamp: float) -> str:
    local_time = time.localtime(timestamp)
    iso_time = time.strftime("%Y-%m-%dT%H:%M:%S%z", local_time)
    return f'<time datetime="{iso_time}">{time.strftime("%Y-%m-%d %H:%M:%S %Z", local_time)}</time>'


def _render_english_text(text: str) -> str:
    """Escape text from a node or an administrator, and mark it as English."""
    return f'<span lang="en">{escape(text)}</span>'


class _PageRenderer:
    """A renderer for the status page in one language."""

    def __init__(self, page: StatusPage, language: str) -> None:
        self.page, self.language, self.strings = page, language, STRINGS_BY_LANGUAGE[language]

    def render_lines(self) -> Iterator[str]:
        """Yield the HTML lines of the page in this language."""
        page, strings = self.page, self.strings
        yield from self._render_header()
        yield f"<h2>{strings['problems']}</h2>"
        layers_by_problem: dict[PageProblem, list[str]] = {}  # List an unreachable node once, not once per layer.
        for problem in page.troubles:
            layers_by_problem.setdefault(replace(problem, layer=""), []).append(problem.layer)
        yield from self._render_list(
            self._render_problem(problem, layers) for problem, layers in layers_by_problem.items()
        )
        yield f"<p>{strings['more' if page.troubles else 'no problems']}</p>"
        yield f'<h2 id="layers-{self.language}">{strings["layers"]}</h2>'
        yield from self._render_layer_table()
        for report in sorted(page.traffic, key=lambda report: report["site"]):
            yield f"<h2>{strings['last day']}{escape(': ' + report['site']) if page.traffic[1:] else ''}</h2>"
            yield f'<p class="soft">{strings["legend"]}</p>'
            yield from render_site_plots(report, (failover.at for failover in page.failovers), page.at, strings)
        yield f"<h2>{strings['failovers']}</h2>"
        yield from self._render_list(self._render_failover(failover) for failover in reversed(page.failovers))
        if not page.failovers:
            yield f"<p>{strings['no failovers']}</p>"
        yield f"<h2>{strings['saved']}</h2>"
        dates = {
            strings["point"]: self._render_date(page.point, is_enabled=page.backups),
            strings["drill"]: self._render_date(page.drill, is_enabled=page.backups),
            strings["certificate"]: self._render_date(page.certificate, is_enabled=page.encrypted),
        }
        yield from self._render_definition_list(dates.items())
        yield f"<h2>{strings['work']}</h2>"
        if page.work:
            yield from self._render_definition_list(
                (escape(node or strings["whole"]), _render_english_text(text)) for node, text in page.work
            )
        else:
            yield f"<p>{strings['no work']}</p>"
        if page.details:
            yield f"<h2>{strings['details']}</h2>"
            yield from self._render_definition_list(
                (self._get_layer_title(layer), _render_english_text(page.details[layer]))
                for layer in _sort_layers(page.details)
                if page.details.get(layer)
            )

    def _render_header(self) -> Iterator[str]:
        page, strings, state = self.page, self.strings, _get_overall_state(self.page)
        other_language = next(language for language in STRINGS_BY_LANGUAGE if language != self.language)
        query = "?" if page.live else ""  # Otherwise an auto-reloading page would return to the previous language.
        yield (
            f'<p class="top"><span>{escape(page.cluster)}</span>'
            f'<a href="{query}#{other_language}" lang="{other_language}" '
            f'hreflang="{other_language}">{strings["language"]}</a></p>'
        )
        headline_key = {
            STATE_OK: "served by" if page.holder else "served",
            STATE_PROBLEM: "not served",
            STATE_UNKNOWN: "not known",
        }[state]
        yield (
            f'<h1><span class="{state}" aria-hidden="true">{_STATE_SYMBOLS[state]}</span> '
            f"{strings[headline_key].format(escape(page.holder))}</h1>"
        )
        if page.served and page.survives is not None:
            yield f"<p>{strings['survives' if page.survives else 'last']}</p>"
        yield f'<p class="soft">{strings["seen by"].format(escape(page.by))} {_render_timestamp(page.at)}</p>'
        if page.live:
            yield (
                f'<p class="soft">{strings["reload"]} <a href="?{self.language}#{self.language}">{strings["yes"]}</a>, '
                f'<a href="?#{self.language}">{strings["no"]}</a></p>'
            )

    def _render_date(self, timestamp: float | None, *, is_enabled: bool) -> str:
        if timestamp is None:
            return self.strings["never" if is_enabled else "off"]
        return _render_timestamp(timestamp)

    def _render_list(self, items: Iterable[str]) -> Iterator[str]:
        item_list = list(items)
        if item_list:
            yield "<ul>"
            yield from item_list
            yield "</ul>"

    def _render_definition_list(self, pairs: Iterable[tuple[str, str]]) -> Iterator[str]:
        yield "<dl>"
        yield from (f"<dt>{name}</dt><dd>{value}</dd>" for name, value in pairs)
        yield "</dl>"

    def _render_problem(self, problem: PageProblem, layers: Collection[str]) -> str:
        strings, state = self.strings, STATE_UNKNOWN if problem.unknown else STATE_PROBLEM
        layer_names = (
            "" if len(layers) == len(self.page.layers) else ", ".join(self._get_layer_title(layer) for layer in layers)
        )
        title = strings.get(f"code {problem.code}", layer_names)
        since = ""
        if problem.since:
            since = f' <span class="soft">({strings["since"]} {_render_timestamp(problem.since)})</span>'
        help_html = f'<code lang="en">{escape(problem.help)}</code>' if problem.help else ""
        return (
            f'<li class="{state}"><h3><span class="{state}">{_STATE_SYMBOLS[state]} {strings[state]}:</span> '
            f"{escape(', '.join(problem.nodes) or strings['whole'])}{title and ', '}{title}</h3><p>{_render_english_text(problem.text)}{since}</p>{help_html}</li>"  # noqa: E501
        )

    def _get_layer_title(self, layer: str) -> str:
        return self.strings.get(f"layer {layer}", layer.capitalize())

    def _render_layer_table(self) -> Iterator[str]:
        page, strings = self.page, self.strings
        yield f'<div class="wide" role="region" aria-labelledby="layers-{self.language}" tabindex="0"><table>'
        header_cells = "".join(f'<th scope="col">{escape(node)}</th>' for node in page.nodes)
        yield f'<thead><tr><th scope="col">{strings["layer"]}</th>{header_cells}</tr></thead><tbody>'
        for layer in _sort_layers(page.layers):
            cells = "".join(
                f'<td class="{state}"><span aria-hidden="true">{_STATE_SYMBOLS[state]}</span> {strings[state]}</td>'
                for state in (page.get_layer_state(layer, node) for node in page.nodes)
            )
            yield f'<tr><th scope="row">{self._get_layer_title(layer)}</th>{cells}</tr>'
        yield "</tbody></table></div>"

    def _render_failover(self, failover: Failover) -> str:
        strings = self.strings
        cause = strings.get(f"code {failover.code}", strings["no cause"])
        detail = f" ({_render_english_text(failover.text)})" if failover.text else ""
        return (
            f"<li>{_render_timestamp(failover.at)}: "
            f"{strings['from to'].format(escape(failover.former), escape(failover.to))}, {cause}{detail}</li>"
        )


def _sort_layers(layers: Collection[str]) -> list[str]:
    return [name for name in dict.fromkeys((*LAYER_TITLES, *layers)) if name in layers]
