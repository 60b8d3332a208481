"""Draw the pictures of docs/ from the results in the repository: ``script/pictures``.

Needs matplotlib, the extra "pictures".
"""

import io
import re
import sys
from collections.abc import Mapping, Sequence
from typing import Any

import matplotlib as mpl
from matplotlib.figure import Figure

from tests.faults.report import compute_digest, list_pictures

PIXEL = 1 / 96  # inches
WIDTH = 400  # pixels; a phone shows it at nearly full size
GOOD, BAD, INK = "#1b7f4b", "#c0392b", "#222222"
# In dark mode, invert the lightness and keep the hues.
_STYLE = "@media(prefers-color-scheme:dark){svg{filter:invert(.92) hue-rotate(180deg)}}"
# Digits beyond a tenth of a point, indentation, rotations by nothing, and the name and version of the library.
_SUPERFLUOUS = re.compile(
    r'(?<=\.\d)\d+|(?<=\n) +| (?=\n)| transform="rotate\(-0 [^"]*"|<metadata>.*</metadata>\s*', re.DOTALL
)
_LEGEND: dict[str, Any] = {"ncols": 2, "frameon": False, "fontsize": 9.5, "borderpad": 0, "handlelength": 1.5}
_SETTINGS: Any = {
    "svg.fonttype": "none",  # text stays text
    "svg.hashsalt": "webha",  # the same names inside the file each time
    "font.family": "sans-serif",
    "font.sans-serif": ["DejaVu Sans"],
    "font.size": 10.5,
    "text.color": INK,
    "path.simplify_threshold": 1.0,
    "axes.spines.top": False,
    "axes.spines.right": False,
}


def draw_gaps(outages: Mapping[str, Sequence[Sequence[float]]]) -> Figure:
    """Draw each failure's gap of reads as a bar for each profile, and label them with the gap of writes."""
    height = 72 * len(outages) + 60
    figure = Figure(figsize=(WIDTH * PIXEL, height * PIXEL))
    axes = figure.add_axes((0.01, 0, 0.98, 1 - 60 / height))
    axes.axis("off")
    axes.set(
        xlim=(0, 1.6 * max(pair[0] for cells in outages.values() for pair in cells)), ylim=(len(outages) - 0.4, -0.4)
    )
    styles: dict[str, Any] = {
        '"balanced"': {"facecolor": GOOD, "edgecolor": GOOD},
        '"document"': {"facecolor": BAD, "edgecolor": BAD},
        '"fast"': {"facecolor": "white", "edgecolor": BAD, "hatch": "////"},
    }
    for setting, (name, style) in enumerate(styles.items()):
        positions = [row + 0.22 * setting for row in range(len(outages))]
        seconds = [pair[setting] for pair in outages.values()]
        axes.barh(positions, [pair[0] for pair in seconds], 0.18, label=name, **style)
        for position, (reads, writes) in zip(positions, seconds, strict=True):
            axes.text(reads + 0.15, position, f"{reads} s (writes {writes})", va="center", size=9.5)
    for row, failure in enumerate(outages):
        axes.text(0, row - 0.22, failure, va="center")
    figure.text(0.01, 1 - 14 / height, "How long visitors wait for an answer", size=12, weight="bold", va="center")
    figure.legend(loc=(0.01, 1 - 46 / height), **_LEGEND | {"ncols": len(styles)})
    return figure


def draw_run(run: Mapping[str, Any]) -> Figure:
    """Draw a run's successful and failed requests per second."""
    figure = Figure(figsize=(WIDTH * PIXEL, 240 * PIXEL))
    axes = figure.add_axes((0.07, 0.19, 0.9, 0.55))
    series = run["series"]
    seconds = [series["from"] + second + 0.5 for second in range(len(series["good"]) - 1)]  # the last one was cut short
    axes.plot(seconds, series["good"][:-1], color=GOOD, label="good answers a second")
    axes.plot(seconds, series["errors"][:-1], color=BAD, linestyle=(0, (3, 1)), label="requests without one")
    axes.set(
        xlim=(seconds[0], seconds[-1]),
        ylim=(0, max(32, *series["good"])),
        yticks=(0, 20),
        xlabel="seconds after the fault",
    )
    axes.tick_params(length=0)
    axes.locator_params(axis="x", integer=True)
    figure.text(0.01, 0.94, f"{run['fault']}, failover = {run['failover']}", va="center")
    figure.legend(loc=(0.01, 0.8), **_LEGEND)
    for second, label, height in ((0, "fault", 1), (run.get("mended_after_s"), "repair", 0.87)):
        if second is not None:
            axes.axvline(second, color=INK, linewidth=1, linestyle=":")
            axes.text(second, height * axes.get_ylim()[1], f"\u00a0{label}", va="top", size=9.5)
    return figure


def render_svg(figure: Figure, results: str) -> str:
    """Return the figure as reproducible SVG that contains the digest of its results."""
    file = io.StringIO()
    figure.savefig(file, format="svg", metadata={"Title": figure.texts[0].get_text(), "Date": None})
    short = _SUPERFLUOUS.sub("", file.getvalue())
    return short.replace('<style type="text/css">', f'<style type="text/css" data-results="{results}">{_STYLE}', 1)


def main() -> int:
    """Draw all pictures."""
    for file, results in list_pictures().items():
        with mpl.rc_context(_SETTINGS):
            figure = draw_run(results) if "series" in results else draw_gaps(results)
            file.write_text(render_svg(figure, compute_digest(results)))
    return 0


if __name__ == "__main__":
    sys.exit(main())
