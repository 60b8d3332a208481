"""A real MariaDB for tests, started like the restore drill's scratch server."""

import os
import shutil
import tempfile
from pathlib import Path

import pytest

from webha_node.backup import scratch_database
from webha_node.system import sql

PRESENT = pytest.mark.skipif(
    shutil.which("mariadbd") is None or os.geteuid() != 0, reason="needs mariadb-server-core and root"
)
MEMORY = Path("/dev/shm")  # noqa: S108 (a private directory is created there)
LARGEST = 2 << 20  # bytes of a transaction


@pytest.fixture(scope="module")
def server():
    """A server that limits transactions to LARGEST, in place of the node's own.

    It runs in memory, because a new server writes 100 MB.
    """
    with (
        tempfile.TemporaryDirectory(dir=MEMORY if MEMORY.is_dir() else None) as directory,
        pytest.MonkeyPatch.context() as monkeypatch,
        scratch_database.run_scratch_server(
            Path(directory), "drupal", "utf8mb4", "utf8mb4_general_ci", LARGEST
        ) as scratch_server,
    ):
        monkeypatch.setattr(sql, "SOCKET_PATH", f"{directory}/server/mysql.sock")
        for folder in (Path(directory), Path(directory, "server")):
            folder.chmod(0o755)  # a site's client runs as the web server's user
        scratch_server.run_query("GRANT ALL ON drupal.* TO web@localhost IDENTIFIED BY 'of the site'")
        yield scratch_server
