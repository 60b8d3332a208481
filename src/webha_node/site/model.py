"""The value that identifies a site, on the control machine and on the nodes."""

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from webha_node.system import sites
from webha_node.system.hints import TaskHint
from webha_node.system.refusal import ChangeRefusedError

DESCRIPTION_FILE = "site.json"  # in a further site's configuration directory


@dataclass(frozen=True)
class Site:
    """A site's folder, address and database. Its fields are the ``site`` section of node.json."""

    root: str  # the site's folder on the volume
    vip: str  # the address at which the active node serves the site
    database: str
    user: str  # the site's MariaDB account
    hosts: str = ""  # the site's names, separated by spaces

    @property
    def name(self) -> str:
        return sites.get_site_name(self.root)

    @property
    def further_name(self) -> str:
        """The site's name, or an empty string for the first site."""
        return sites.get_further_name(self.root)

    @property
    def message_prefix(self) -> str:
        """The beginning of a message about this site; empty for the first site."""
        return f"site {self.name}: " if self.further_name else ""

    @property
    def storage(self) -> dict[str, Any]:
        """The folder, database and user, as keyword arguments for facts and operations."""
        return {"root": self.root, "database": self.database, "user": self.user}


def select_site(first: Site, name: str) -> Site:
    """Return the site that a request names. Raises ChangeRefusedError if this node does not have it."""
    if name in ("", sites.FIRST_SITE):
        return first
    try:
        return _read_site(sites.CONFIG_DIR / name / DESCRIPTION_FILE)
    except FileNotFoundError:
        raise ChangeRefusedError(f"the site {name} is not set up on this node: run {TaskHint('deploy')}") from None


def list_further_sites() -> list[Site]:
    """Return the further sites that are set up on this node."""
    return [_read_site(path) for path in sorted(sites.CONFIG_DIR.glob(f"*/{DESCRIPTION_FILE}"))]


def _read_site(path: Path) -> Site:
    return Site(**json.loads(path.read_text(encoding="utf-8"))["site"])
