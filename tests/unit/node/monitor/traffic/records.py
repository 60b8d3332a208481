"""Log lines as the daemons write them, and a store of records in a test's folder."""

from collections import defaultdict
from pathlib import Path

import pytest

from webha_node.monitor.traffic import access_log, report, store
from webha_node.monitor.traffic.tally import SLOT_SECONDS, Tally
from webha_node.protocol import ReadTraffic
from webha_node.site.state_folders import STATE_DIR

START = 1_790_000_040  # a full minute
BROWSER = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"


def format_request(at, url="/", *, ms=100, status=200, address="192.0.2.1", agent=BROWSER, **fields):
    fields = {"state": "-", "cache": "MISS", "reason": "-", "php": "cacheable"} | fields
    return (
        f'{address} - - [08/Jan/2027:17:40:00 +0000] "GET {url} HTTP/2.0" {status} {fields.pop("sent", 9000)} '
        f'"-" "{agent}" '
        f"body={fields.pop('body', 8000)} end={int(at)} ms={ms} status={status} "
        + " ".join(f'{name}="{value}"' for name, value in fields.items())
        + "\n"
    ).encode()


def format_hit(at, url="/", **fields):
    return format_request(at, url, ms=2, cache="HIT from shop", php="-", **fields)


class Recording:
    """What one node records of the first site."""

    def __init__(self, volume: Path) -> None:
        self.volume, self.tallies = volume, defaultdict(Tally)

    def find_tally(self, at):
        return self.tallies[int(at // SLOT_SECONDS * SLOT_SECONDS)]

    def add_requests(self, lines):
        access_log.count_requests(lines, self.find_tally)

    def store(self, node="web1"):
        while self.tallies:
            at, tally = self.tallies.popitem()
            store.add_record("main", at, node, tally)

    def read_records(self):
        self.store()
        return list(store.read_records(str(self.volume), "main", 0, 4e9))

    def report(self, since=0, until=4e9):
        self.store()
        return report.build_reports(str(self.volume), ReadTraffic(since, until, "main"))[0]


@pytest.fixture
def recording(tmp_path, monkeypatch):
    monkeypatch.setattr(store, "SPOOL_DIR", tmp_path / "spool")
    store.SPOOL_DIR.mkdir()
    (tmp_path / "volume" / STATE_DIR).mkdir(parents=True)
    return Recording(tmp_path / "volume")
