"""Cases that need more than one ordinary request. Each returns a text that must be equal on both servers."""

import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from shlex import quote
from typing import NamedTuple

from lab import access
from lab.layout import Node
from tests.differential.catalogue import PROBE

LONG_SECONDS = 360
_DOWNLOAD_MEGABYTES = 72


class Server(NamedTuple):
    node: Node  # the one that serves the address
    address: str
    host: str

    def run_sql(self, statements: str) -> str:
        command = access.build_ssh_command(self.node, f"mariadb -NBe {quote(statements)}")
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False).stdout

    def fetch(self, query: str, *options: str) -> str:
        command = ["curl", "-s", "-m", str(2 * LONG_SECONDS), "-H", f"Host: {self.host}", "-b", "a=1", *options]
        url = f"http://{self.address}{PROBE}?{query}"
        return subprocess.run([*command, url], capture_output=True, text=True, check=False).stdout


def book_one_seat_twice(server: Server) -> str:
    server.run_sql("CREATE OR REPLACE DATABASE seats; CREATE TABLE seats.taken (id SERIAL, seat INT, KEY (seat))")
    book = (
        "BEGIN; SELECT COUNT(*) INTO @taken FROM seats.taken WHERE seat = 7 FOR UPDATE; DO SLEEP(3); "
        "INSERT INTO seats.taken (seat) SELECT 7 WHERE @taken = 0; COMMIT"
    )
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(server.run_sql, (book, book)))
    return server.run_sql("SELECT COUNT(*) FROM seats.taken; DROP DATABASE seats")


def list_new_ids(server: Server) -> str:
    create = "CREATE OR REPLACE DATABASE ids; USE ids; CREATE TABLE posts (id SERIAL); "
    return server.run_sql(f"{create}{'INSERT INTO posts VALUES (); ' * 3}SELECT id FROM posts; DROP DATABASE ids")


def run_long_job(server: Server) -> str:
    return server.fetch(f"case=job&seconds={LONG_SECONDS}", "-w", " %{http_code}")[-20:]


def download_slowly(server: Server) -> str:
    rate = f"{_DOWNLOAD_MEGABYTES * 1024 // LONG_SECONDS}k"
    options = ("--limit-rate", rate, "-o", "/dev/null", "-w", "%{http_code} %{size_download}")
    return server.fetch(f"case=large&megabytes={_DOWNLOAD_MEGABYTES}", *options)


# With what a single server answers, so that a case cannot pass by failing on both.
Case = tuple[Callable[[Server], str], str]
QUICK_CASES: tuple[Case, ...] = ((book_one_seat_twice, "1\n"), (list_new_ids, "1\n2\n3\n"))
LONG_CASES: tuple[Case, ...] = (
    (run_long_job, "....... finished 200"),
    (download_slowly, f"200 {_DOWNLOAD_MEGABYTES << 20}"),
)
