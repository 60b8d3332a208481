"""Read MariaDB's slow log."""

import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from webha_node.monitor.traffic.redaction import redact_query

QUERY_LOG = Path("/var/log/mysql/webha-slow.log")
_HEADER_PATTERN = re.compile(
    rb"([^\[\s]*).*\n(?:#.*\n)*?# Query_time: (\d+\.\d+).*\n(?:(?:#|use ).*\n)*SET (?:\w+=\d+,)*timestamp=(\d+).*;\n"
)


class SlowQuery(NamedTuple):
    user: str
    ended_at: float
    seconds: float
    text: str  # without values


def parse_queries(lines: Iterable[bytes]) -> Iterator[SlowQuery]:
    for entry in (b"\n" + b"".join(lines)).split(b"\n# User@Host: ")[1:]:
        if header := _HEADER_PATTERN.match(entry):
            statement = entry[header.end() :].partition(b";\n")[0].decode(errors="replace")
            seconds = float(header[2])
            yield SlowQuery(
                header[1].decode(errors="replace"), int(header[3]) + seconds, seconds, redact_query(statement)
            )
