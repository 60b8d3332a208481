"""The page, table and folder that the fault benchmarks add to the site, and the client that uses them."""

import json
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from lab import disk, visitor
from lab.layout import NODES
from tests.faults import measure
from tests.faults.audit import FOLDER, NUMBERS_PER_FOLDER
from tests.faults.ledger import Ledger
from tests.faults.node_commands import query_node
from tests.lab.nodes import DOCROOT, SITE_USER, VIP, everywhere, on, wait_until
from webha_node.site.webroot import get_document_root

HERE = Path(__file__).parent
RATE = 20.0
_CREATE_TABLE = (
    "CREATE DATABASE IF NOT EXISTS webha_faults; "
    "CREATE OR REPLACE TABLE webha_faults.{table} (id INT AUTO_INCREMENT PRIMARY KEY, number INT NOT NULL); "
    "CREATE USER IF NOT EXISTS '{user}'@localhost IDENTIFIED VIA unix_socket; "
    "GRANT ALL ON webha_faults.* TO '{user}'@localhost"
)

STAND_IN = "the tests' stand-in for Drupal"
_VERSION = (
    r"s/^ *const VERSION = '\([^']*\)'.*$/Drupal \1/p; s/^define('VERSION', '\([^']*\)').*$/Drupal \1/p; "
    r"s/^.wp_version = '\([^']*\)'.*$/WordPress \1/p"
)


def get_application_options() -> tuple[str, ...]:
    """Return the deploy options for the installed application."""
    return ("--data", "app=wordpress") if detect_application().startswith("WordPress") else ()


def detect_application() -> str:
    """Return the installed application and its version, or the name of the stand-in."""
    files = " ".join(
        f"{DOCROOT}/{path}" for path in ("core/lib/Drupal.php", "includes/bootstrap.inc", "wp-includes/version.php")
    )
    version = on("nodoha", f'sed -n "{_VERSION}" {files} 2>/dev/null || :')
    return version or STAND_IN


def install_page(root: str, name: str, code: str) -> None:
    """Add a PHP file to the site in the folder ``root``, and wait until every node serves it."""
    on("nodoha", f"cat > {root}/{name} <<'PAGE'\n{code}\nPAGE\nsync {root}/{name}")
    # The web server begins at a link on the node's disk; in releases before it, at the docroot itself.
    is_served = f"cd {get_document_root(root)} 2>/dev/null || cd {root}; [ -e {name} ] && echo yes || echo no"
    wait_until(lambda: set(everywhere(is_served).values()) == {"yes"}, 60, f"every node serves {name}")


class Site:
    """The probe page and its client. Every number is written once."""

    def __init__(self, rate: float = RATE, *, root: str = DOCROOT, folder: str = FOLDER, host: str = VIP) -> None:
        """``rate`` is the client's requests per second. Writes made while a node is down must be healed later.

        The page is added to the site in ``root``, and writes its files to ``folder``.
        """
        self._rate, self._root, self.host = rate, root, host
        self.table = "writes" if root == DOCROOT else f"writes_{Path(root).name.replace('-', '_')}"
        self.ledger = Ledger(folder)
        self.next_number = NUMBERS_PER_FOLDER
        self.acknowledged: set[int] = set()
        self.latest: set[int] = set()  # of those, the last fault's

    def prepare(self) -> None:
        """Put the page, its table and its folder on the site."""
        folder = self.ledger.folder
        uploads = f"{self._root}/sites/default/files/ {self._root}/.webha-site/uploads/ {Path(folder).parent}/"
        user = on("nodoha", f"stat -Lc %U {uploads} 2>/dev/null | head -n 1")  # the account that runs the site's PHP
        for account in {user, SITE_USER} if self._root == DOCROOT else {user}:  # an upgrade changes the account
            on("nodoha", f'mariadb -e "{_CREATE_TABLE.format(table=self.table, user=account)}"')
        on("nodoha", f"set -e; rm -rf {folder}; mkdir {folder}; echo 0 > {folder}/read; chown -R {user}: {folder}")
        page = (HERE / "probe.php").read_text()
        for key, value in {"folder": folder, "table": self.table}.items():
            page = page.replace(f"@{key}@", value)
        install_page(self._root, "webha-probe.php", page)
        disk.sync_disks(*NODES)

    def clear(self) -> None:
        """Remove the page, its table and its folder."""
        query_node("nodoha", f"rm -rf {self.ledger.folder} {self._root}/webha-probe.php", 300)
        if self._root == DOCROOT:
            query_node("nodoha", "mariadb -e 'DROP DATABASE IF EXISTS webha_faults'", 300)

    def record(self, requests: list[measure.Request]) -> None:
        """Record what the client was told."""
        self.latest = {request.number for request in requests if request.kind == "write" and request.good}
        self.acknowledged |= self.latest
        for number in self.latest:
            self.ledger.expect(f"{number // NUMBERS_PER_FOLDER}/{number}", f"{number}\n")
        for request in requests:
            if request.operation:
                self.ledger.record(request.operation, request.name, is_acknowledged=request.good)

    @contextmanager
    def client(self) -> Iterator[list[measure.Request]]:
        """Run the client during the block. The yielded list is filled when the block ends."""
        requests: list[measure.Request] = []
        first = -(-self.next_number // NUMBERS_PER_FOLDER) * NUMBERS_PER_FOLDER
        with tempfile.TemporaryFile("w+") as out:
            # Not ip netns exec: its mounts are a copy, and would hold a node's disk while that is taken out and
            # checked.
            process = subprocess.Popen(
                [
                    "nsenter",
                    f"--net=/run/netns/{visitor.VISITOR_NAMESPACE}",
                    sys.executable,
                    str(HERE / "client.py"),
                    VIP,
                    self.host,
                    str(self._rate),
                    str(first),
                    *visitor.CROWD_ADDRESSES,
                ],
                stdin=subprocess.PIPE,
                stdout=out,
                text=True,
            )
            try:
                yield requests
            finally:
                try:
                    process.communicate(timeout=60)
                except subprocess.TimeoutExpired:
                    process.kill()
                out.seek(0)
                requests += [measure.Request(**json.loads(line)) for line in out if line.endswith("}\n")]
                self.record(requests)
                self.next_number = max((request.number for request in requests), default=first) + 1
