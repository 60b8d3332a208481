"""Compress the styles and scripts of each site's current release, at low priority.

The docroot keeper starts this program as a systemd unit.
"""

import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass

from webha_node.site import compressed_roots, fetch, webroot

COMPRESSION_UNIT = "webha-compress.service"
_UNIT_PROPERTIES = (
    *("Nice=19", "CPUWeight=10", "IOSchedulingPriority=7"),
    "LogLevelMax=notice",  # omits systemd's own lines about each start
    "SyslogLevel=warning",
    *fetch.UNIT_SANDBOX,
)


@dataclass(frozen=True)
class Values:
    """The program's configuration; ``root`` is the docroot."""

    root: str


def start_unit_if_due(first_root: str, part_of: str, run: Callable[..., subprocess.CompletedProcess[str]]) -> None:
    """Start this program in a unit that stops with the unit ``part_of``. systemd refuses a second one."""
    if any(map(compressed_roots.is_update_due, map(webroot.get_document_root, fetch.list_site_roots(first_root)))):
        run(
            *("systemd-run", "--quiet", "--collect", f"--unit={COMPRESSION_UNIT}"),
            "--description=Compress the sites' styles and scripts",
            *(f"--property={setting}" for setting in (f"PartOf={part_of}", *_UNIT_PROPERTIES)),
            *(sys.executable, "-Iu", sys.argv[0], "compress"),
        )


def main(values: Values) -> None:
    for root in fetch.list_site_roots(values.root):
        try:
            if compressed_roots.is_update_due(document_root := webroot.get_document_root(root)):
                compressed_roots.update_copies(document_root)
        except (OSError, subprocess.CalledProcessError) as error:
            print(f"cannot compress the styles and scripts of {root}, so Apache does it for each request: {error}")
