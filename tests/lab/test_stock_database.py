"""The database behaves like that of a single server, also across switchovers."""

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from shlex import quote

import pytest

from tests.lab import nodes
from tests.lab.test_power_cuts import FOLDER

pytestmark = [] if FOLDER else [pytest.mark.needs("cluster"), pytest.mark.any_release]
SWITCHOVERS = 10
READ_ON_TAKEOVER = f"""rm -f /run/trial-over
for i in $(seq 3000); do
  [ ! -e /run/trial-over ] || exit 0
  ! ip -4 -o address | grep -qF ' {nodes.VIP}/' || exec mariadb -Nu trial -ptrial trial -e 'SELECT title FROM titles'
  sleep 0.02
done"""


def run_as_site(node: str, statements: str, *, check: bool = True) -> str:
    """Run statements with an account that, like a site's, has no global privilege."""
    return nodes.on(node, f"mariadb -Nu trial -ptrial trial -e {quote(statements)} 2>&1", check=check)


@pytest.fixture(autouse=True)
def _database() -> Iterator[None]:
    create = "CREATE OR REPLACE DATABASE trial; GRANT ALL ON trial.* TO trial@localhost IDENTIFIED BY 'trial'"
    nodes.on("nodoha", f"mariadb -e {quote(create)}")
    yield
    nodes.on("nodoha", "mariadb -e 'DROP DATABASE trial; DROP USER trial@localhost'")


def test_two_locking_reads_book_a_seat_only_once() -> None:
    node = nodes.find_active_node()
    run_as_site(node, "CREATE TABLE bookings (id SERIAL PRIMARY KEY, seat INT, KEY (seat))")
    book = (
        "BEGIN; SELECT COUNT(*) INTO @taken FROM bookings WHERE seat = 7 FOR UPDATE; DO SLEEP(3); "
        "INSERT INTO bookings (seat) SELECT 7 WHERE @taken = 0; COMMIT"
    )
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(lambda _: run_as_site(node, book, check=False), range(2)))
    assert run_as_site(node, "SELECT COUNT(*) FROM bookings") == "1"


def test_update_of_a_row_that_another_session_has_changed_gets_no_error_1020() -> None:
    node = nodes.find_active_node()
    run_as_site(node, "CREATE TABLE stock (id INT PRIMARY KEY, count INT); INSERT INTO stock VALUES (1, 10)")
    sell = "BEGIN; SELECT count INTO @count FROM stock; DO SLEEP(2); UPDATE stock SET count = count - 1; COMMIT"
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(lambda _: run_as_site(node, sell), range(2)))
    assert run_as_site(node, "SELECT count FROM stock") == "8"


def test_ids_are_consecutive_whichever_node_writes() -> None:
    run_as_site("nodoha", "CREATE TABLE posts (id SERIAL PRIMARY KEY)")
    for node in nodes.ADDRESSES:
        run_as_site(node, "INSERT INTO posts VALUES (); INSERT INTO posts VALUES ()")
        time.sleep(0.5)
    assert run_as_site("nodoha3", "SELECT GROUP_CONCAT(id ORDER BY id) FROM posts") == "1,2,3,4,5,6"


def test_command_that_inserts_on_a_passive_node_loses_no_acknowledged_row() -> None:
    """Two nodes can choose the same ID. MariaDB then repeats the statement, or reports a deadlock."""
    active = nodes.find_active_node()
    writers = sorted([active, next(node for node in nodes.ADDRESSES if node != active)])
    run_as_site(active, "CREATE TABLE posts (id SERIAL PRIMARY KEY, node TEXT)")

    def count_acknowledged(node: str) -> str:
        insert = quote(f"INSERT INTO posts (node) VALUES ('{node}');")
        return nodes.on(node, f"yes {insert} | head -500 | mariadb -fvv -u trial -ptrial trial | grep -c 'Query OK'")

    with ThreadPoolExecutor(2) as pool:
        acknowledged = list(pool.map(count_acknowledged, writers))
    for node in nodes.ADDRESSES:
        counts = run_as_site(node, "SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM posts GROUP BY node")
        assert counts.split() == acknowledged


@pytest.mark.parametrize("engine", ["MyISAM", "Aria", "CSV"])
def test_row_that_would_stay_on_one_node_is_refused(engine: str) -> None:
    run_as_site("nodoha", f"CREATE TABLE notes (id INT NOT NULL) ENGINE={engine}")
    assert "Galera replication not supported" in run_as_site("nodoha", "INSERT INTO notes VALUES (1)", check=False)


def test_temporary_table_can_use_any_engine() -> None:
    statements = "CREATE TEMPORARY TABLE ids ENGINE=MEMORY SELECT 1 id; INSERT INTO ids VALUES (2)"
    assert run_as_site("nodoha", f"{statements}; SELECT SUM(id) FROM ids") == "3"


def test_new_active_node_never_reads_a_row_that_is_older_than_an_acknowledged_write() -> None:
    run_as_site(
        "nodoha",
        "CREATE TABLE titles (id INT PRIMARY KEY, title INT); INSERT INTO titles VALUES (1, 0); "
        "CREATE TABLE meta (id INT PRIMARY KEY, value INT, KEY (value)); "
        "INSERT INTO meta SELECT seq, seq FROM seq_1_to_300000",
    )
    for title in range(1, SWITCHOVERS + 1):
        nodes.wait_after_boot()
        former = nodes.find_active_node()
        leave = "attrd_updater -n webha-ready -U 0"
        statements = f"UPDATE meta SET value = value + 1; UPDATE titles SET title = {title}"
        with ThreadPoolExecutor(2) as pool:
            reads = [pool.submit(nodes.on, node, READ_ON_TAKEOVER) for node in nodes.ADDRESSES if node != former]
            nodes.on(former, f"mariadb -u trial -ptrial trial -e {quote(statements)} && {leave}")
            nodes.wait_until(lambda reads=reads: any(read.done() for read in reads), 90, "another node is active", 0.1)
            nodes.everywhere("touch /run/trial-over")
        assert "".join(read.result() for read in reads) == str(title)


def test_active_node_stops_waiting_for_the_others_once_it_has_caught_up() -> None:
    active = nodes.find_active_node()
    nodes.wait_until(lambda: run_as_site(active, "SELECT @@wsrep_sync_wait") == "0", 60, "reads are local")
    assert {run_as_site(node, "SELECT @@wsrep_sync_wait") for node in nodes.ADDRESSES if node != active} == {"7"}


@pytest.mark.core
def test_node_that_is_not_synced_gives_a_site_no_session() -> None:
    """That node may still have a password that was replaced. Rejecting queries puts it in the same state."""
    node = min(set(nodes.ADDRESSES) - {nodes.find_active_node()})
    nodes.wait_until(lambda: run_as_site(node, "SELECT @@wsrep_sync_wait", check=False) == "7", 30, "it is passive")
    answer = nodes.on(
        node,
        "mariadb -e 'SET GLOBAL wsrep_reject_queries = ALL'; mariadb -Nu trial -ptrial -e 'SELECT 1' 2>&1; "
        "mariadb -e 'SET GLOBAL wsrep_reject_queries = NONE'",
    )
    assert "ERROR" in answer
    nodes.wait_until(lambda: run_as_site(node, "SELECT 1", check=False) == "1", 30, "it accepts sessions again")
