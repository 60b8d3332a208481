"""The page, table and folder that the fault benchmarks add to the site, and the client that uses them."""

import json
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from lab import visitor
from tests.faults import measure
from tests.faults.audit import FOLDER, NUMBERS_PER_FOLDER
from tests.faults.node_commands import query_node
from tests.lab.nodes import DOCROOT, VIP, everywhere, on, wait_until
from webha_node.site.webroot import get_document_root

HERE = Path(__file__).parent
RATE = 20.0
# The web server begins at a link on the node's disk; in releases before it, at the docroot itself.
_SERVED = f"cd {get_document_root()} 2>/dev/null || cd {DOCROOT}; [ -e webha-probe.php ] && echo yes || echo no"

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


class Site:
    """The probe page and its client. Every number is written once."""

    def __init__(self, rate: float = RATE) -> None:
        """``rate`` is the client's requests per second. Writes made while a node is down must be healed later."""
        self._rate = rate
        self.next_number = NUMBERS_PER_FOLDER
        self.acknowledged: set[int] = set()
        self.latest: set[int] = set()  # of those, the last fault's

    def prepare(self) -> None:
        """Put the page, its table and its folder on the site."""
        page = (HERE / "probe.php").read_text()
        on(
            "nodoha",
            f"""
set -e
mariadb -e "CREATE DATABASE IF NOT EXISTS webha_faults; CREATE OR REPLACE TABLE webha_faults.writes (id INT AUTO_INCREMENT PRIMARY KEY, number INT NOT NULL);
GRANT ALL ON webha_faults.* TO 'www-data'@localhost"
rm -rf {FOLDER}; install -d -o www-data -g www-data {FOLDER}; echo 0 > {FOLDER}/read
cat > {DOCROOT}/webha-probe.php <<'PAGE'
{page}
PAGE
""",  # noqa: E501
        )
        wait_until(
            lambda: set(everywhere(_SERVED).values()) == {"yes"},
            60,
            "served by every node, as what is put into the docroot is",
        )

    def clear(self) -> None:
        """Remove the page, its table and its folder."""
        query_node(
            "nodoha",
            f"rm -rf {FOLDER} {DOCROOT}/webha-probe.php; mariadb -e 'DROP DATABASE IF EXISTS webha_faults'",
            300,
        )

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
                self.latest = {request.number for request in requests if request.kind == "write" and request.good}
                self.acknowledged |= self.latest
                self.next_number = max((request.number for request in requests), default=first) + 1
