"""The application and this node's servers, as a change of the release uses them."""

import http.client
import json
import os
import time
from collections.abc import Generator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from webha_node import files
from webha_node.commands import run
from webha_node.site import apps, console, database, layout, serving
from webha_node.site.layout import ChangeError

# The process that puts the database back, which pages of this node stay away for.
ABSENT = Path("/run/webha/site.restoring")
PATIENCE = 3600.0  # seconds for updates of the database
PAGE = 30.0  # seconds for a first page without caches
BROKEN = 500


@contextmanager
def away() -> Generator[None]:
    """Have pages of this node answer 503, for as long as this process lives."""
    files.readable_folder(ABSENT.parent)
    ABSENT.write_text(str(os.getpid()))
    ABSENT.chmod(0o644)
    try:
        yield
    finally:
        ABSENT.unlink()


@dataclass(frozen=True)
class Looked:
    """What a release's code says of the database: the updates that it asks for, and what is against running them."""

    updates: Sequence[str]
    wrong: Sequence[str]
    closed: bool


@dataclass(frozen=True)
class Application:
    """The site's application on this node. What goes wrong is raised as ChangeError."""

    root: Path  # the docroot
    host: str  # the address by which it is asked
    database: str  # of an application without a program of ours it asks for nothing
    account: str = ""  # its own in MariaDB

    def look(self, release: str) -> Looked:
        """Ask the code of a release, by the application's own lists of updates."""
        said = self._php(release, "look")
        return Looked([*said["updates"], *said["post"]], said["wrong"], said["closed"])

    def update(self, release: str) -> None:
        """Have a release bring the database to itself, as the application's own page of updates does; by the site's own drush, where it has one, which knows what its modules add to that."""
        home = layout.code_folder(self.root, release)
        its, served = layout.known(home)
        own = console.program(home) if its is apps.DRUPAL else None
        if own is not None:
            console.updatedb(own, served, self.host, PATIENCE)
            if left := self.look(release).updates:
                raise ChangeError(f"drush updatedb left {', '.join(left)}")
            return
        said = self._php(release, "update")
        if said["wrong"]:
            raise ChangeError("; ".join(said["wrong"]))

    def rebuild(self, release: str) -> None:
        """Have it forget all that it cached."""
        self._php(release, "rebuild")

    def close(self, release: str, closed: bool) -> None:
        """Close the site to visitors, or open it, by its maintenance mode or what stands for one."""
        self._php(release, "close" if closed else "open")

    def settle(self) -> None:
        """See :mod:`webha_node.site.database`."""
        database.settled(self.database)

    def dump(self, path: Path) -> None:
        """See :mod:`webha_node.site.database`."""
        database.dump(self.database, path)

    def restore(self, path: Path) -> None:
        """See :mod:`webha_node.site.database`. Pages of this node, which is the one that serves, answer 503 meanwhile."""
        with away():
            database.restore(self.database, path, self.account)

    def reload(self) -> None:
        """See :mod:`webha_node.site.serving`."""
        serving.reload(self.root)

    def answers(self, closed: bool) -> None:
        """See that this node serves a page: any answer that is no failure; of a closed site the one that says so."""
        end = time.monotonic() + PAGE
        while True:
            status, words = self._page()
            if 0 < status < BROKEN or (closed and status == http.client.SERVICE_UNAVAILABLE):
                return
            if time.monotonic() > end:
                raise ChangeError(f"this node's page answers {status or 'nothing'}: {words}")
            time.sleep(0.5)

    def _page(self) -> tuple[int, str]:
        connection = http.client.HTTPConnection("127.0.0.1", 80, timeout=PAGE)
        try:
            connection.request("GET", "/", headers={"Host": self.host, "Cookie": serving.CACHE_BYPASS})
            answer = connection.getresponse()
            return answer.status, answer.read(300).decode("utf-8", "replace").strip()
        except (OSError, http.client.HTTPException) as error:
            return 0, str(error)
        finally:
            connection.close()

    def _php(self, release: str, action: str) -> dict[str, Any]:
        its, served = layout.known(layout.code_folder(self.root, release))
        if not its.program:
            return {"updates": [], "post": [], "wrong": [], "closed": False}
        wanted = {"root": str(served), "host": self.host, "action": action}
        program = (*console.AS_SERVER, "php", "-d", "memory_limit=512M", its.program)
        done = run(*program, seconds=PATIENCE, given=json.dumps(wanted))
        try:
            said = json.loads(done.stdout.splitlines()[-1])
        except (IndexError, ValueError):
            said = None
        if done.returncode != 0 or not isinstance(said, dict):
            words = " ".join(one for one in (done.stderr + done.stdout).splitlines() if one.strip() and one[0] != "#")
            raise ChangeError(f"the code of the release {release} fails ({action}): {words[:600] or done.returncode}")
        return said
