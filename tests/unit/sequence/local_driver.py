"""The driver of the quick level (tests.sequence.driver.Driver)."""

import os
import re
import shlex
import shutil
import tempfile
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import cycle
from pathlib import Path
from typing import Any, NoReturn

import pytest

from tests.sequence.driver import Result
from tests.sequence.model import LIVE, STAGING, Content, Release, Tables
from tests.sequence.repository import Repository
from webha.ground.problem import list_messages
from webha.site.release_decisions import find_release_problems
from webha_node import protocol
from webha_node.site import layout, writable
from webha_node.site.application import Application
from webha_node.site.apps import WORDPRESS
from webha_node.sql import database
from webha_node.system import sql

from . import node, sandbox, shortcuts, wordpress
from .commands import Command, add_release

# For each command, the functions after which it is killed. They are used in turn.
KILL_POINTS = {
    "restore": ((database, "drop_all_objects"), (database, "load_dump")),
    "copy": ((database, "drop_all_objects"), (layout, "switch_release"), (database, "load_dump")),
    "import": ((writable, "remove_cache_folders"), (writable, "create_folders")),
    "update": ((Application, "run_command"), (layout, "switch_release"), (Application, "dump_database")),
}
_EXIT_KILLED = 137
_SOURCE_FILE = "source.tar.gz"


class LocalDriver:
    """Two sites on one node in a temporary folder. Create it with :func:`open_driver`."""

    sites = (LIVE, STAGING)
    uploads_path = WORDPRESS.uploads_url
    lacks_node = False

    def __init__(self, folder: Path, repository: Repository) -> None:
        self.repository = repository
        self._folder = folder
        self._sites = node.configure_node(folder / "volume", repository)
        self._kill_points = {command: cycle(points) for command, points in KILL_POINTS.items()}
        database.run_sql("RESET MASTER")
        for name, site in self._sites.items():
            self.prepare_source(Release("version-first", f"env-{name}"), "")
            node.call_program(site, protocol.ActivateFirstRelease(add_release(site, folder / _SOURCE_FILE)))
            wordpress.install(site)
            self.write_key(name, f"key-{name}")
        (folder / "volume/.glusterfs").mkdir()  # marks it as a brick

    def run(self, *arguments: str) -> Result:
        return Command(self._sites, self._folder, arguments).run()

    def interrupt(self, fault: str, _site: str, *arguments: str) -> None:
        """Run the command in a fork that dies halfway. An exception would let the program clean up."""
        assert fault == "kill", f"only the lab has the fault {fault}"
        owner, name = next(self._kill_points[arguments[0]])
        pid = os.fork()
        if pid == 0:
            self._run_until_killed(owner, name, arguments)
        code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        assert code == _EXIT_KILLED, f"{' '.join(arguments)} ended before {name}"

    def _run_until_killed(self, owner: object, name: str, arguments: tuple[str, ...]) -> NoReturn:
        def call_and_die(*parameters: Any) -> NoReturn:
            function(*parameters)
            os._exit(_EXIT_KILLED)

        try:
            function = getattr(owner, name)
            setattr(owner, name, call_and_die)
            print(self.run(*arguments), flush=True)
        except BaseException:
            print(traceback.format_exc(), flush=True)
            raise
        finally:
            os._exit(1)

    def read_advice(self, site: str) -> tuple[str, ...]:
        release_problems = list_messages(find_release_problems({node.NAME: node.read_releases(self._sites[site])}))
        problems = node.read_site_state(self._sites[site]).interruption or "\n".join(release_problems)
        advice = re.search(r"run webha (.+?)(?: or |$)", problems, re.MULTILINE)
        assert advice, f"the status names no command for {site}: {problems}"
        return tuple(shlex.split(advice[1]))

    def visit(self, site: str) -> Content | None:
        return wordpress.render_page(self._sites[site])

    def wait_for_content(self, site: str, _expected: Content) -> Content | None:
        return self.visit(site)  # there are no caches

    def read_tables(self, site: str) -> Tables:
        statements = f"USE {self._sites[site].database}; {wordpress.TABLES_QUERY}"
        return wordpress.parse_tables(shortcuts.read_database(statements))

    def insert_row(self, site: str, table: str, row: str) -> None:
        wordpress.run_query(self._sites[site], wordpress.build_insert(table, row))

    def drop_table(self, site: str, table: str) -> None:
        wordpress.run_query(self._sites[site], f"DROP TABLE sequence_{table}")

    def empty_database(self, site: str) -> None:
        database.drop_all_objects(self._sites[site].database)

    def write_file(self, site: str, name: str, text: str) -> None:
        path = wordpress.get_uploads_folder(self._sites[site]) / name
        if text:
            path.parent.mkdir(exist_ok=True)
            path.write_text(text)
            return
        path.unlink()
        if "/" in name and not any(path.parent.iterdir()):
            path.parent.rmdir()

    def write_key(self, site: str, key: str) -> None:
        Path(self._sites[site].root, WORDPRESS.shared, wordpress.KEY_FILE).write_text(key)

    def prepare_source(self, release: Release, row: str) -> tuple[str, ...]:
        (self._folder / _SOURCE_FILE).write_bytes(wordpress.pack_release(release))
        if not row:
            return "--source", _SOURCE_FILE
        # Like wp-cli, the command finds its database in the settings file of the release in which it runs.
        client = shlex.join((*sql.build_client_command(), "-e", wordpress.build_insert("notes", row)))
        script = f"{client} $(grep -m1 DB_NAME wp-config.php | cut -d\\' -f4)"
        return "--source", _SOURCE_FILE, "--database-command", shlex.join(("sh", "-c", script))


@contextmanager
def open_driver(workspace: Path) -> Iterator[LocalDriver]:
    """Yield a driver with new sites and an empty repository. ``workspace`` keeps what all drivers start from."""
    empty = Repository(workspace / "empty-repository", "password")
    if not empty.folder.exists():
        empty.run_restic("init")
        empty.use_quick_key()
    with tempfile.TemporaryDirectory(dir=workspace) as directory, pytest.MonkeyPatch.context() as monkeypatch:
        folder = Path(directory)
        sandbox.redirect_paths(monkeypatch, folder)
        sandbox.stub_cluster(monkeypatch, folder / "volume")
        wordpress.stub_php(monkeypatch)
        yield LocalDriver(folder, Repository(shutil.copytree(empty.folder, folder / "repository"), empty.password))
