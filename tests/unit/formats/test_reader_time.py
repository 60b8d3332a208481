"""The SQL reader's time grows in proportion to its input, and a long line is in memory only once."""

import gzip
import io
import subprocess
import sys
import time
from collections import deque
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.unit.stubs import ROOT
from webha_node.sql.dump import MAX_DEFINITION_BYTES, DumpError, rewrite_dump
from webha_node.sql.transactions import group_inserts

HEADER = b"-- Database: shop\nCREATE TABLE t (a TEXT);\n"
# The beginning, the part that is repeated, and the end.
SHAPES = {
    "statements on one line": (b"", b"INSERT INTO t VALUES ('hello world');", b"\n"),
    "comments on one line": (b"", b"/* a */ ", b"\n"),
    "rows on one line": (b"INSERT INTO shop.t VALUES (0)", b",(-1,'a;b')", b";\n"),
    "escapes in a row": (b"INSERT INTO t VALUES ('", b"\\'a\\\\", b"');\n"),
    "collations and strings in a table": (
        b"CREATE TABLE u (",
        b"a TEXT COLLATE utf8mb4_bin DEFAULT 'a',",
        b"b INT);\n",
    ),
    "keys in a table": (b"CREATE TABLE u (", b"KEY (a),", b"b INT INVISIBLE);\n"),
    "spaces in a table": (b"CREATE TABLE u (a TEXT COLLATE", b"        ", b"!) ENGINE=MyISAM;\n"),
    "an unclosed string": (b"CREATE VIEW v AS SELECT shop.t.a, '", b"a \\' ", b"\n"),
    "a table without a name": (b"CREATE TABLE\n", b"  \n", b"u (a INT);\n"),
}


def measure_seconds(work: Callable[[], object]) -> float:
    durations = []
    for _ in range(5):
        start = time.process_time()
        work()
        durations.append(time.process_time() - start)
    return min(durations)


@pytest.mark.parametrize("shape", SHAPES)
def test_ten_times_the_sql_takes_far_less_than_a_hundred_times_as_long(shape: str) -> None:
    start, part, end = SHAPES[shape]

    def read(count: int) -> None:
        deque(group_inserts(rewrite_dump(io.BytesIO(HEADER + start + part * count + end))), 0)

    assert measure_seconds(lambda: read(20_000)) < 30 * measure_seconds(lambda: read(2_000))


def test_statement_with_an_unclosed_quote_is_refused_at_the_limit_instead_of_filling_the_memory() -> None:
    lines = iter([b"CREATE VIEW v AS SELECT '\n", *[b"a" * 1023 + b"\n"] * (MAX_DEFINITION_BYTES // 512)])
    with pytest.raises(DumpError, match="more than 8 MB, or a quote in it is not closed"):
        list(rewrite_dump(lines))
    assert next(lines), "the rest was not read"


def test_long_line_of_rows_needs_little_more_memory_than_its_own_size(tmp_path: Path) -> None:
    line = b"INSERT INTO t VALUES (0)" + b",(1,'_billing_city')" * 1_000_000 + b";\n"
    (tmp_path / "d.sql.gz").write_bytes(gzip.compress(HEADER + line, 1))
    code = (
        "import sys, tracemalloc; from pathlib import Path; from webha.site.transfer.dumps import prepare_dump; "
        "tracemalloc.start(); prepare_dump(*map(Path, sys.argv[1:])); print(tracemalloc.get_traced_memory()[1])"
    )
    peak = subprocess.check_output([sys.executable, "-c", code, tmp_path / "d.sql.gz", tmp_path], cwd=ROOT)
    assert int(peak) < 1.5 * len(line)
