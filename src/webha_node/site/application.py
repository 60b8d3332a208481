"""Actions on the application, its database and the local web server during a release change."""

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

# Holds the PID of the process that is restoring the database. Pages on this node answer 503 while it runs.
ABSENT = Path("/run/webha/site.restoring")
PATIENCE = 3600.0  # for database updates
PAGE = 30.0  # for the first page with empty caches
BROKEN = 500


@contextmanager
def away() -> Generator[None]:
    """Make pages on this node answer 503 until the context exits or this process dies."""
    files.readable_folder(ABSENT.parent)
    ABSENT.write_text(str(os.getpid()))
    ABSENT.chmod(0o644)
    try:
        yield
    finally:
        ABSENT.unlink()


@dataclass(frozen=True)
class Looked:
    """The state of the database, as reported by a release's code.

    ``updates`` are the pending database updates, ``wrong`` lists the problems that prevent running them, and ``closed``
    is true if the site is in maintenance mode.
    """

    updates: Sequence[str]
    wrong: Sequence[str]
    closed: bool


@dataclass(frozen=True)
class Application:
    """The site's application on this node.

    Its methods raise ChangeError on failure.
    """

    root: Path  # the docroot
    host: str  # address under which the site is requested
    database: str  # database name; an application without an update script (App.program) never has updates
    account: str = ""  # the site's MariaDB account

    def look(self, release: str) -> Looked:
        """Ask a release's code which database updates are pending and what prevents them."""
        result = self._php(release, "look")
        return Looked([*result["updates"], *result["post"]], result["wrong"], result["closed"])

    def update(self, release: str) -> None:
        """Run a release's pending database updates, as the application's own update page does.

        If the site has its own drush, that is used, because it knows what the site's modules add to the procedure.
        """
        release_dir = layout.code_folder(self.root, release)
        app, served_dir = layout.known(release_dir)
        drush_path = console.program(release_dir) if app is apps.DRUPAL else None
        if drush_path is not None:
            console.updatedb(drush_path, served_dir, self.host, PATIENCE)
            if remaining_updates := self.look(release).updates:
                raise ChangeError(f"drush updatedb left {', '.join(remaining_updates)}")
            return
        result = self._php(release, "update")
        if result["wrong"]:
            raise ChangeError("; ".join(result["wrong"]))

    def rebuild(self, release: str) -> None:
        """Discard all of the application's caches."""
        self._php(release, "rebuild")

    def close(self, release: str, closed: bool) -> None:
        """Close or open the site to visitors, using its maintenance mode or an equivalent."""
        self._php(release, "close" if closed else "open")

    def settle(self) -> None:
        """Wait until the requests and cron jobs that are using the database have finished."""
        database.settled(self.database)

    def dump(self, path: Path) -> None:
        """Write a compressed dump of the site's database to ``path``."""
        database.dump(self.database, path)

    def restore(self, path: Path) -> None:
        """Restore the site's database from the dump at ``path``.

        Meanwhile, pages on this node, which is the active node, answer 503.
        """
        with away():
            database.restore(self.database, path, self.account)

    def reload(self) -> None:
        """Switch this node's web server to the current release."""
        serving.reload(self.root)

    def answers(self, closed: bool) -> None:
        """Wait until this node serves the front page with a status below 500, or raise ChangeError.

        If the site is ``closed`` for maintenance, status 503 is also accepted.
        """
        deadline = time.monotonic() + PAGE
        while True:
            status, body = self._page()
            if 0 < status < BROKEN or (closed and status == http.client.SERVICE_UNAVAILABLE):
                return
            if time.monotonic() > deadline:
                raise ChangeError(f"this node's page answers {status or 'nothing'}: {body}")
            time.sleep(0.5)

    def _page(self) -> tuple[int, str]:
        connection = http.client.HTTPConnection("127.0.0.1", 80, timeout=PAGE)
        try:
            connection.request("GET", "/", headers={"Host": self.host, "Cookie": serving.CACHE_BYPASS})
            response = connection.getresponse()
            return response.status, response.read(300).decode("utf-8", "replace").strip()
        except (OSError, http.client.HTTPException) as error:
            return 0, str(error)
        finally:
            connection.close()

    def _php(self, release: str, action: str) -> dict[str, Any]:
        app, served_dir = layout.known(layout.code_folder(self.root, release))
        if not app.program:
            return {"updates": [], "post": [], "wrong": [], "closed": False}
        request = {"root": str(served_dir), "host": self.host, "action": action}
        command = (*console.AS_SERVER, "php", "-d", "memory_limit=512M", app.program)
        process = run(*command, seconds=PATIENCE, given=json.dumps(request))
        try:
            result = json.loads(process.stdout.splitlines()[-1])
        except (IndexError, ValueError):
            result = None
        if process.returncode != 0 or not isinstance(result, dict):
            output = " ".join(line for line in (process.stderr + process.stdout).splitlines() if line.strip() and line[0] != "#")
            raise ChangeError(f"the code of the release {release} fails ({action}): {output[:600] or process.returncode}")
        return result
