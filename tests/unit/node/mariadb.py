"""A real MariaDB for tests, where this machine has one: the restore drill's own."""

import os
import shutil
import tempfile
from pathlib import Path

import pytest

from webha_node.backup import scratch_database
from webha_node.sql import database
from webha_node.system import sql

PRESENT = pytest.mark.skipif(
    shutil.which("mariadbd") is None or os.geteuid() != 0, reason="needs mariadb-server-core and root"
)
MEMORY = Path("/dev/shm")  # noqa: S108 (a folder of its own is made there)
LARGEST = 2 << 20  # bytes of a transaction


@pytest.fixture(scope="module")
def server():
    """One that takes no larger transaction, as the node's own by its socket. In memory: a new one writes 100 MB."""
    with (
        tempfile.TemporaryDirectory(dir=MEMORY if MEMORY.is_dir() else None) as place,
        pytest.MonkeyPatch.context() as patched,
        scratch_database.run_scratch_server(Path(place), "drupal", "utf8mb4", "utf8mb4_general_ci", LARGEST) as made,
    ):
        patched.setattr(sql, "SOCKET_PATH", f"{place}/mysql.sock")
        patched.setattr(database, "SOCKET_PATH", f"{place}/mysql.sock")
        yield made
