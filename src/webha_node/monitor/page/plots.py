"""The plots of a site's last day, as SVG. Their labels are HTML, so that they keep their size on a phone."""

import time
from collections.abc import Iterable, Iterator, Mapping
from html import escape
from typing import Any

from webha_node.monitor.traffic.report import PLOT_STEP_SECONDS
from webha_node.monitor.traffic.store import DAY_SECONDS

_HEIGHT, _STEPS = 40, DAY_SECONDS // PLOT_STEP_SECONDS
# The keys of the report's timeline, with the format of their values.
_PLOTS = {"requests": "{:,}", "errors": "{:,}", "p95_ms": "{:,} ms", "hit_rate": "{:.0%}"}


def render_site_plots(
    report: Mapping[str, Any], failovers: Iterable[float], until: float, strings: Mapping[str, str]
) -> Iterator[str]:
    """Yield the HTML lines for a site's report of the day before ``until``."""
    start = (until // PLOT_STEP_SECONDS + 1) * PLOT_STEP_SECONDS - DAY_SECONDS
    events = [*((at, "update") for at in report["updates"]), *((at, "failover") for at in failovers)]
    marks = "".join(
        f'<path class="{kind}" d="M{(at - start) / PLOT_STEP_SECONDS:.2f} 0v{_HEIGHT}">'
        f"<title>{_format_clock(at)} {strings[kind]}</title></path>"
        for at, kind in events
        if at >= start
    )
    axis = "".join(f"<span>{_format_clock(start + DAY_SECONDS * quarter / 4)}</span>" for quarter in range(5))

    def format_value(key: str, value: float) -> str:
        return _PLOTS[key].format(value).replace(",", strings["thousands"])

    yield '<div class="plots">'
    for key in _PLOTS:
        values = {step["at"]: step[key] for step in report["timeline"] if step["at"] >= start and step[key]}
        top = 1 if key == "hit_rate" else max(values.values(), default=0)
        bars = "".join(
            f'<rect x="{(at - start) // PLOT_STEP_SECONDS:.0f}" y="{_HEIGHT * (1 - value / top):.2f}" width=".85" '
            f'height="{_HEIGHT}"><title>{_format_clock(at)} {format_value(key, value)}</title></rect>'
            for at, value in values.items()
        )
        total = "–" if report[key] is None else format_value(key, report[key])  # noqa: RUF001 (a dash for no value)
        yield (
            f'<figure class="{key}"><figcaption><span>{strings[key]}: <b>{total}</b></span> '
            f'<span class="soft">{strings["top"]} {format_value(key, top)}</span></figcaption>'
            f'<svg viewBox="0 0 {_STEPS} {_HEIGHT}" preserveAspectRatio="none" role="img" aria-label="{strings[key]}">'
            f'{marks}{bars}</svg><p class="top soft">{axis}</p></figure>'
        )
    yield "</div>"
    for cause in sorted(report["causes"][:3], key=lambda cause: cause["since"]):
        period = f"{_format_clock(cause['since'])}–{_format_clock(cause['until'])}"  # noqa: RUF001 (a range)
        yield f'<p><span class="soft">{period}</span> <span lang="en">{escape(cause["cause"])}</span></p>'


def _format_clock(at: float) -> str:
    return time.strftime("%H:%M", time.localtime(at))
