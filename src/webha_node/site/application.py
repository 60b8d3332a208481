"""Actions on the application, its database and the local web server during a release change."""

import http.client
import json
import os
import shlex
import time
from collections.abc import Generator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from webha_node.site import apps, drush_runner, layout, tools, web_server
from webha_node.site.code_runner import run_site_code, summarize_output
from webha_node.site.model import Site
from webha_node.sql import database, dumping, restoring
from webha_node.system import files
from webha_node.system.refusal import ChangeError
from webha_node.system.sites import get_site_name, get_site_path
from webha_node.web import front_page, object_cache, proxy
from webha_node.web.account import find_account

# Holds the PID of the process that is restoring the database. Pages on this node answer 503 while it runs.
RESTORE_PID_FILE = Path("/run/webha/site.restoring")
UPDATE_TIMEOUT_SECONDS = 3600.0  # for database updates
PAGE_TIMEOUT_SECONDS = 30.0  # for a good response
_NO_UPDATES: dict[str, Any] = {"updates": [], "post": [], "wrong": [], "closed": False}


@contextmanager
def block_pages_during_restore(root: Path, *, until_success: bool = False) -> Generator[None]:
    """Make the site's pages on this node answer 503 until the context exits or this process dies.

    The object cache is emptied before pages are served again.
    With ``until_success``, a failure leaves them blocked, until a later attempt succeeds or the node reboots.
    """
    pid_file = get_site_path(RESTORE_PID_FILE, root)
    files.ensure_readable_directory(pid_file.parent)
    pid_file.write_text("1" if until_success else str(os.getpid()))
    pid_file.chmod(0o644)
    proxy.drain_pages(get_site_name(root))
    try:
        try:
            yield
        finally:
            object_cache.empty_cache(root)
    except BaseException:
        if not until_success:
            pid_file.unlink(missing_ok=True)
        raise
    pid_file.unlink(missing_ok=True)


@dataclass(frozen=True)
class DatabaseCheck:
    """The state of the database, as reported by a release's code.

    ``updates`` are the pending database updates, ``wrong`` lists the problems that prevent running them, and ``closed``
    is true if the site is in maintenance mode.
    """

    updates: Sequence[str]
    wrong: Sequence[str]
    closed: bool


@dataclass(frozen=True)
class UpdateCommands:
    """The owner's commands for an update, and what they need: see :class:`webha_node.protocol.ActivateRelease`."""

    database_commands: Sequence[str] = ()
    after_commands: Sequence[str] = ()
    url: str = ""
    wp_cli: str = ""
    dumps_database: bool = True
    check_paths: Sequence[str] = ()
    allows_downgrade: bool = False
    keeps_shared_files: bool = False
    discards_edits: bool = False


@dataclass(frozen=True)
class Application:
    """The site's application on this node.

    Its methods raise ChangeError on failure.
    """

    site: Site

    @property
    def root(self) -> Path:
        """The site's folder on the volume."""
        return Path(self.site.root)

    def check_database(self, release: str) -> DatabaseCheck:
        """Ask a release's code which database updates are pending and what prevents them."""
        result = self._run_update_script(release, "look")
        return DatabaseCheck([*result["updates"], *result["post"]], result["wrong"], result["closed"])

    def list_active_extensions(self, release: str) -> object:
        """Ask WordPress for the paths of its active plugins and themes in wp-content."""
        return self._run_update_script(release, "look").get("active")

    def run_database_updates(self, release: str) -> None:
        """Run a release's pending database updates, as the application's own update page does.

        If the site has its own drush, that is used, because it knows what the site's modules add to the procedure.
        """
        release_dir = layout.get_code_dir(self.root, release)
        app, served_dir = layout.detect_app_and_served_dir(release_dir)
        drush_path = drush_runner.find_drush(release_dir) if app is apps.DRUPAL else None
        if drush_path is not None:
            account = find_account(self.root)
            drush_runner.run_updatedb(account, drush_path, served_dir, self.site.vip, UPDATE_TIMEOUT_SECONDS)
            if remaining_updates := self.check_database(release).updates:
                raise ChangeError(f"drush updatedb left {', '.join(remaining_updates)}")
            return
        result = self._run_update_script(release, "update")
        if result["wrong"]:
            raise ChangeError("; ".join(result["wrong"]))

    def run_command(self, release: str, line: str, commands: UpdateCommands) -> str:
        """Run one of the owner's ``commands`` with a release's code, and return its output. It gets no input."""
        program, *arguments = shlex.split(line)
        words = [program, *(["--yes"] if program == "drush" else []), *arguments]
        command = tools.build_command(self.site, release, words, commands.url, commands.wp_cli)
        process = run_site_code(command.argv, UPDATE_TIMEOUT_SECONDS, cwd=command.cwd, env=command.env)
        if process.returncode:
            raise ChangeError(f"`{line}` exited with status {process.returncode}: {summarize_output(process)}")
        if process.stdout.rstrip().endswith("[y/n]"):  # WP_CLI::confirm exits with 0 if it gets no answer
            raise ChangeError(f"`{line}` stopped at a question, so add --yes to it: {summarize_output(process)}")
        return process.stdout + process.stderr

    def rebuild_caches(self, release: str) -> None:
        """Discard all of the application's caches."""
        self._run_update_script(release, "rebuild")

    def set_maintenance_mode(self, release: str, closed: bool) -> None:
        """Close or open the site to visitors, using its maintenance mode or an equivalent."""
        self._run_update_script(release, "close" if closed else "open")

    def wait_for_open_requests(self) -> None:
        """Wait until the requests and cron jobs that are using the database have finished."""
        database.wait_for_open_connections(self.site.database)

    def dump_database(self, path: Path) -> None:
        """Write a compressed dump of the site's database to ``path``."""
        dumping.dump_database(self.site.database, path)

    def restore_database(self, path: Path) -> None:
        """Restore the site's database from the dump at ``path``.

        Meanwhile, pages on this node, which is the active node, answer 503.
        """
        with block_pages_during_restore(self.root):
            restoring.restore_database(self.site.database, path, self.site.user, find_account(self.root))

    def reload_web_server(self) -> None:
        """Switch this node's web server to the current release."""
        web_server.reload_with_current_release(self.root)

    def fetch_front_page(self, address: str = "127.0.0.1") -> front_page.Page:
        """Request the front page from the node at ``address``, with the password if this is a staging site."""
        hosts = (self.site.vip, *self.site.hosts.split())
        return front_page.fetch_front_page(hosts, address, self._find_login())

    def fetch_page(self, path: str, *, is_closed: bool = False) -> front_page.Page:
        """Request a page from this node under the site's name, as a visitor would."""
        hosts = (*self.site.hosts.split(), self.site.vip)
        return front_page.fetch_front_page(hosts, login=self._find_login(), path=path, is_closed=is_closed)

    def _find_login(self) -> Path | None:
        """Return the file with the password of a staging site."""
        login = find_account(self.root).config_dir / front_page.LOGIN_FILE
        return login if login.exists() else None

    def list_admin_paths(self) -> list[str]:
        app = layout.detect_app(layout.get_code_dir(self.root, layout.get_current_release(self.root)))
        return [f"/{path}" for path in (app.login, app.admin_page) if path]

    def read_schema(self) -> set[str]:
        """Return a line for each column and each indexed column. It begins with the table's name and a tab."""
        condition = f"WHERE table_schema = '{self.site.database}'"
        query = (
            f"SELECT table_name, column_name, column_type FROM information_schema.columns {condition}; "
            f"SELECT table_name, column_name, index_name FROM information_schema.statistics {condition}"
        )
        return set(database.run_sql(query).splitlines())

    def describe_page_failure(self) -> str:
        """Return why this node does not serve the front page. Maintenance and overload are no failures here."""
        page = self.fetch_front_page()
        # Another application's front page may be empty by design.
        if page.is_aborted and not page.omits_end_tags and (page.text or not (self.root / apps.PHP.settings).exists()):
            return "its front page is incomplete" if page.text else "its front page is empty"
        if page.is_served or page.state in ("maintenance", "overloaded"):
            return ""
        return f"its front page answers {page.status}" if page.status else "its front page does not answer"

    def wait_for_front_page(self, closed: bool) -> None:
        """Wait until this node serves the front page with a status below 500, or raise ChangeError.

        If the site is ``closed`` for maintenance, status 503 is also accepted.
        """
        deadline = time.monotonic() + PAGE_TIMEOUT_SECONDS
        while True:
            page = self.fetch_front_page()
            if page.is_served or (closed and page.status == http.client.SERVICE_UNAVAILABLE):
                return
            if time.monotonic() > deadline:
                raise ChangeError(f"the site's front page on this node answers {page.status or 'nothing'}: {page.text}")
            time.sleep(0.5)

    def _run_update_script(self, release: str, action: str) -> dict[str, Any]:
        app, served_dir = layout.detect_app_and_served_dir(layout.get_code_dir(self.root, release))
        if not app.program:
            return _NO_UPDATES
        request = {"root": str(served_dir), "host": self.site.vip, "action": action}
        account = find_account(self.root)
        command = (*account.run_as, *account.build_php_command(), get_site_path(app.program, self.root))
        process = run_site_code(command, UPDATE_TIMEOUT_SECONDS, json.dumps(request))
        try:
            result = json.loads(process.stdout.splitlines()[-1])
        except (IndexError, ValueError):
            result = None
        if process.returncode != 0 or not isinstance(result, dict):
            messages = (process.stderr + process.stdout).partition("<!DOCTYPE")[0]  # without WordPress's error page
            output = " ".join(line for line in messages.splitlines() if line.strip() and line[0] != "#")
            raise ChangeError(
                f"the site's code of the release {release} fails ({action}): {output[:600] or process.returncode}"
            )
        return _NO_UPDATES | result
