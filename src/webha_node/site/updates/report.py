"""The result of a site's last check for updates. It is on the volume, so it survives a failover."""

import json
from dataclasses import dataclass
from pathlib import Path

from webha_node.site.layout import RELEASES_DIR
from webha_node.system.files import read_text_or_empty

REPORT_FILE = f"{RELEASES_DIR}/.updates.json"
INTERVAL_MINUTES = 360
MAX_AGE_SECONDS = 2 * 86400


@dataclass(frozen=True)
class Notice:
    """The core or an extension, with its running version."""

    name: str
    version: str
    latest: str = ""  # the version to update to, if there is one
    is_insecure: bool = False
    is_unsupported: bool = False  # its branch gets no more fixes
    required_core: str = ""  # the versions of Drupal that ``latest`` needs, if the site runs another one


@dataclass(frozen=True)
class UpdateReport:
    """The notices for a release. ``unknown`` says what could not be checked, and why."""

    at: float
    release: str
    notices: tuple[Notice, ...] = ()
    unknown: str = ""


def parse_report(text: str) -> UpdateReport | None:
    try:
        fields = json.loads(text)
        return UpdateReport(**fields | {"notices": tuple(Notice(**notice) for notice in fields["notices"])})
    except (ValueError, KeyError, TypeError):
        return None


def read_report(root: Path) -> UpdateReport | None:
    """Return the site's report, or None if it has none. Raises OSError."""
    return parse_report(read_text_or_empty(root / REPORT_FILE))
