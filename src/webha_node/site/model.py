"""The value that identifies a site, on the control machine and on the nodes."""

from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class Site:
    """A site's folder, address and database. Its fields are the ``site`` section of node.json."""

    root: str  # the site's folder on the volume
    vip: str  # the address at which the active node serves the site
    database: str
    user: str  # the site's MariaDB account
    hosts: str = ""  # the site's names, separated by spaces

    @property
    def storage(self) -> dict[str, Any]:
        """The folder, database and user, as keyword arguments for facts and operations."""
        return {"root": self.root, "database": self.database, "user": self.user}
