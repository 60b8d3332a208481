"""Unpack the current release on this node and switch the web server to it.

The docroot keeper starts this program as a systemd unit.
"""

import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from webha_node.site import layout, local_releases, web_server
from webha_node.site.model import list_further_sites

FETCH_UNIT = "webha-release.service"  # transient unit that unpacks the current release on this node
FETCH_STALL_SECONDS = 1800  # without read progress; the final sync may take long on a slow disk
UNIT_SANDBOX = (
    "NoNewPrivileges=yes",
    "CapabilityBoundingSet=CAP_DAC_OVERRIDE CAP_KILL",
    "RestrictAddressFamilies=AF_UNIX",
)


@dataclass(frozen=True)
class Values:
    """The program's configuration; ``root`` is the docroot."""

    root: str


def start_fetch_unit(part_of: str, run: Callable[..., subprocess.CompletedProcess[str]]) -> None:
    """Start this program in a systemd unit without a time limit, unless it is already running.

    The unit stops with the unit ``part_of``. A stalled unit is stopped, so that the next call starts it again.
    """
    if run("systemctl", "is-active", "-q", FETCH_UNIT).returncode == 0:
        with suppress(FileNotFoundError):
            if time.time() - local_releases.PROGRESS_FILE.stat().st_mtime > FETCH_STALL_SECONDS:
                print("fetching the current release makes no progress: it is started again", flush=True)
                local_releases.PROGRESS_FILE.unlink()
                run("systemctl", "--no-block", "stop", FETCH_UNIT)
        return
    process = run(
        *("systemd-run", "--quiet", "--collect", f"--unit={FETCH_UNIT}", "--description=Unpack the site's release"),
        *(f"--property={setting}" for setting in (f"PartOf={part_of}", *UNIT_SANDBOX)),
        *(sys.executable, "-Iu", sys.argv[0], "release"),
    )
    problem = process.stderr.strip() if process.returncode != 0 else ""
    print(f"fetching the current release: {problem or f'journalctl -u {FETCH_UNIT}'}", flush=True)


def list_site_roots(first_root: str) -> list[Path]:
    """Return the folders of this node's sites, beginning with the first site's."""
    return [Path(first_root), *(Path(site.root) for site in list_further_sites())]


def main(values: Values) -> None:
    errors = []
    for root in list_site_roots(values.root):
        try:
            web_server.follow_current_release(root)
            local_releases.remove_unlisted_copies(root)  # no run does this after a change in wp-admin
        except (layout.LayoutError, OSError) as error:
            errors.append(f"cannot switch to the current release of {root}: {error}")
    if errors:
        raise SystemExit("\n".join(errors))
