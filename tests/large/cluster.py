"""The benchmark's cluster: three WordPress sites on nodes with 2 GB of memory."""

import shlex
import shutil
import subprocess
import sys
import time
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

from lab import access, limits, network
from lab.layout import NODES, SHARE_DIR, STATE_DIR
from tests.faults.restore_points import TARGET
from tests.faults.saving_client import PAGE
from tests.lab import nodes
from tests.lab.nodes import ADDRESSES, DOCROOT, ROOT, VIP, on
from webha.settings.folder import InventoryEntry, create_project_folder
from webha_node.system.sites import FIRST_SITE, get_site_root

FOLDER = STATE_DIR / "large"
SOURCE = FOLDER / "source"
LOG = FOLDER / "commands.log"
REPOSITORY_DIR = SHARE_DIR / Path(TARGET).name
NODE_MEMORY_MB = 1800  # what a booted Debian leaves of 2 GB
NO_TIMEOUT = 6 * 3600
_ROWS_PER_STATEMENT = 10_000
# About 1 KB a row, which compresses to a quarter, as the dumps of real sites do.
_ROW_TEXT = "REPEAT(TO_BASE64(RANDOM_BYTES(243)), 3)"


@dataclass(frozen=True)
class Site:
    """A site of the benchmark, and the size to which it is filled."""

    name: str
    files: int
    megabytes: int

    @property
    def host(self) -> str:
        return f"{self.name}.example.org"

    @property
    def database(self) -> str:
        return "drupal" if self.name == FIRST_SITE else f"site_{self.name}"

    @property
    def uploads(self) -> str:
        return f"{get_site_root(DOCROOT, self.name)}/.webha-site/uploads"

    @property
    def brick_uploads(self) -> str:
        return self.uploads.replace(DOCROOT, "/gluster")

    def run_sql(self, statements: str) -> str:
        return on("nodoha", f"mariadb -NB {self.database} -e {shlex.quote(statements)}", timeout=NO_TIMEOUT)


LARGE, SMALL, EMPTY = Site(FIRST_SITE, 250_000, 3000), Site("small", 25_000, 300), Site("empty", 0, 0)


def run_webha(*arguments: str, checkout: Path = ROOT, codes: tuple[int, ...] = (0,)) -> str:
    """Run a command in the cluster's folder, and return its output."""
    command = network.build_hub_command(str(checkout / ".venv/bin/webha"), *arguments, "-y")
    with LOG.open("a+") as log:
        print(f"\n{time.strftime('%T')} $ webha {shlex.join(arguments)}", file=log, flush=True)
        start = log.tell()
        code = subprocess.call(
            command, cwd=FOLDER, env=access.build_environment(), stdin=subprocess.DEVNULL, stdout=log, stderr=log
        )
        log.seek(start)
        output = log.read()
    assert code in codes, output[-3000:]
    return output


def create_folder(wordpress: Path, wp_cli: Path) -> None:
    shutil.rmtree(FOLDER, ignore_errors=True)
    inventory = [InventoryEntry(*node) for node in ADDRESSES.items()]
    create_project_folder(FOLDER, inventory, settings={"vip": VIP, "server_name": LARGE.host})
    shutil.copytree(wordpress, SOURCE)
    shutil.copy(Path(__file__).with_name("saving.php"), SOURCE / PAGE)
    site_settings = {"app": "wordpress", "site_source": str(SOURCE), "php_workers": 4}
    settings = {
        **site_settings,
        "further_sites": {site.name: {**site_settings, "server_name": site.host} for site in (SMALL, EMPTY)},
        "innodb_buffer_pool_size": "256M",  # the nodes see the memory of the host
        "client_limits": False,
        "backup_target": TARGET,
        "backup_at": time.strftime("%H:%M", time.gmtime(time.time() - 3600)),
        "wp_cli_phar": str(wp_cli.absolute()),
        "wp_cli_checksum": f"sha256:{sha256(wp_cli.read_bytes()).hexdigest()}",
    }
    with (FOLDER / "group_data/all.py").open("a") as file:
        file.writelines(f"{key} = {value!r}\n" for key, value in settings.items())
    shutil.rmtree(REPOSITORY_DIR, ignore_errors=True)
    REPOSITORY_DIR.mkdir()


def boot_bare_nodes() -> None:
    nodes.lab("down", timeout=NO_TIMEOUT)
    nodes.boot_packaged_nodes("trixie")
    limit_memory()


def limit_memory() -> None:
    for node in NODES:
        limits.limit_memory(node, NODE_MEMORY_MB)


def write_uploads(site: Site, count: int) -> float:
    """Write uploads through the volume's mount as the site's user, and return the files per second."""
    program, started_at = Path(__file__).with_name("write_uploads.py").read_text(), time.monotonic()
    command = f"python3 -c {shlex.quote(program)} {site.uploads} {count}"
    on("nodoha", f"cd /; runuser -u $(stat -c %U {site.uploads}) -- {command}", timeout=NO_TIMEOUT)
    return round(count / (time.monotonic() - started_at), 1)


def fill_site(site: Site) -> None:
    """Add the rows and uploads that the site still lacks."""
    key = "id INT AUTO_INCREMENT PRIMARY KEY"
    site.run_sql(
        f"CREATE TABLE IF NOT EXISTS archive ({key}, body TEXT); CREATE TABLE IF NOT EXISTS visits ({key}); "
        f"CREATE TABLE IF NOT EXISTS saving ({key}, name VARCHAR(64) UNIQUE)"
    )
    for _ in range(int(site.run_sql("SELECT COUNT(*) FROM archive")), site.megabytes * 1000, _ROWS_PER_STATEMENT):
        site.run_sql(f"INSERT INTO archive (body) SELECT {_ROW_TEXT} FROM seq_1_to_{_ROWS_PER_STATEMENT}")
    if site.files:
        print(f"bench: {site.name}: {write_uploads(site, site.files)} files a second", file=sys.stderr, flush=True)
