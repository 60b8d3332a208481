"""Unpacks the current release on this node and switches the web server to it. The docroot's keeper starts it as a unit."""

from dataclasses import dataclass
from pathlib import Path

from webha_node.site import layout, serving


@dataclass(frozen=True)
class Values:
    """``root``: the docroot."""

    root: str


def main(values: Values) -> None:
    try:
        serving.follow(Path(values.root))
    except (layout.LayoutError, OSError) as error:
        raise SystemExit(f"cannot switch to the current release: {error}") from error
