"""A site with many uploads: it is imported, and a machine of it is replaced, while visitors read.

`-rP` shows the figures.
"""

import gzip
import io
import os
import resource
import tarfile
import threading
import time
from base64 import b64encode
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from lab import visitor
from lab.patience import scale_timeout
from tests.faults import measure
from tests.faults.audit import audit
from tests.faults.site import Site
from tests.lab.nodes import ADDRESSES, DOCROOT, ROOT, VIP, converge, everywhere, holder, lab, on, pyinfra, whole
from tests.lab.standin import project
from tests.lab.test_replace import GAP, RATE, lose, replace

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release, pytest.mark.long]
PER_FOLDER = 500
DUMP = ROOT / "tests/unit/site/mysql8.sql"
MEGABYTE = 1 << 20
HOURS = 4 * 3600.0


def name_of(number: int) -> str:
    return f"many/{number // PER_FOLDER}/{number}.jpg"


def uploads(path: Path, count: int, size: int) -> Path:
    """Pack so many files of so many bytes, as people pack their uploads."""
    with tarfile.open(path, "w") as archive:
        for number in range(count):
            info = tarfile.TarInfo(f"files/{name_of(number)}")
            info.size = size
            archive.addfile(info, io.BytesIO(os.urandom(size)))
    return path


def dump(path: Path, megabytes: int) -> Path:
    """Pack the dump of a small site, and a table of so many megabytes."""
    with gzip.open(path, "wb", compresslevel=1) as file:
        begin, mark, end = DUMP.read_bytes().partition(b"-- Dump completed")
        file.write(begin)
        file.write(b"\nCREATE TABLE large (id INT PRIMARY KEY, body TEXT) ENGINE=InnoDB;\n")
        for number in range(megabytes):
            rows = (f"({number * 512 + one},'{b64encode(os.urandom(1536)).decode()}')" for one in range(512))
            file.write(f"INSERT INTO large VALUES {','.join(rows)};\n".encode())
        file.write(mark + end)
    return path


@contextmanager
def meanwhile(pause: float, look: Callable[[], None]) -> Iterator[None]:
    """Call ``look`` again and again, with so many seconds between."""
    done = threading.Event()

    def repeat() -> None:
        while not done.wait(pause):
            look()

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


@contextmanager
def reader(count: int) -> Iterator[list[tuple[str, float]]]:
    """Ask for one upload after the other; the answers' codes and seconds are in the list."""
    seen: list[tuple[str, float]] = []

    def read() -> None:
        path = f"http://{VIP}/sites/default/files/{name_of(len(seen) * 7919 % count)}"
        begun = time.monotonic()
        code = lab("run", "curl", "-s", "-m", "15", "-o", "/dev/null", "-w", "%{http_code}", path, check=False)
        seen.append((code, time.monotonic() - begun))

    with meanwhile(0.3, read):
        yield seen


def test_node_is_replaced_while_visitors_download_from_20000_uploaded_files(tmp_path: Path) -> None:
    count = 20_000
    begun = time.monotonic()
    converge("tasks/import_site.py", "--data", f"files={uploads(tmp_path / 'files.tar', count, 20_000)}")
    print(f"{count} uploads were imported in {time.monotonic() - begun:.0f} s")
    name = next(name for name in reversed(ADDRESSES) if name != holder())
    visitor.connect_guest()
    site = Site(RATE)
    site.prepare()
    with site.client() as requests, reader(count) as answers:
        lose(name)
        begun = time.monotonic()
        converge(*replace(name))
        ended = time.monotonic()
    seen = measure.summary(requests, begun, ended)
    slow = sorted(seconds for _, seconds in answers)
    bad = sum(code != "200" for code, _ in answers)
    print(f"{name}: replaced and healed in {ended - begun:.0f} s; pages and writes: {seen}")
    print(f"uploads: {len(answers)} read, {bad} in vain; median {slow[len(slow) // 2]:.2f} s, longest {slow[-1]:.2f} s")
    whole()
    assert audit(site.acknowledged).sentences == []
    assert int(on(name, "find /gluster -path '*/many/*' -name '*.jpg' -size +0 | wc -l")) == count
    assert seen["gap_s"] < scale_timeout(GAP)
    assert bad <= len(answers) // 50
    site.clear()
    visitor.remove_guest()


@contextmanager
def memory() -> Iterator[dict[str, int]]:
    """Note the most megabytes that each program on the nodes had at one time."""
    most: dict[str, int] = {}

    def look() -> None:
        for said in everywhere("ps -eo rss=,comm=").values():
            for line in said.splitlines():
                size, program = line.split(maxsplit=1)
                most[program] = max(most.get(program, 0), int(size) // 1024)

    with meanwhile(5, look):
        yield most


def test_site_of_5_gb_and_100000_files_is_imported_with_bounded_memory(tmp_path: Path) -> None:
    """Neither the control machine nor a node needs memory for all of it at once."""
    source = project(tmp_path / "project.tar", "5.0.0")
    converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=vip,drupal")
    for step in ("apache", "drupal", "vip"):
        converge(f"tasks/{step}.py", "--data", f"site_source={source}", "--data", "drupal_install=False")
    files, database = uploads(tmp_path / "files.tar", 100_000, 40_000), dump(tmp_path / "site.sql.gz", 1000)
    for what, path in (("files", files), ("database", database)):
        begun = time.monotonic()
        with memory() as most:
            run = pyinfra("tasks/import_site.py", "-y", "--data", f"{what}={path}", timeout=HOURS)
        assert run.code == 0, run.text[-3000:]
        largest = dict(sorted(most.items(), key=lambda one: -one[1])[:5])
        print(
            f"{what}: {time.monotonic() - begun:.0f} s for {path.stat().st_size // MEGABYTE} MB; MB on a node: "
            f"{largest}"
        )
        assert most.get("python3", 0) < 150, most
    here = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss // 1024
    print(f"the largest process on the control machine had {here} MB")
    assert here < 400
    whole()
    assert int(on("nodoha2", f"find {DOCROOT}/sites/default/files/many -type f | wc -l", timeout=900)) == 100_000
    assert set(everywhere("mariadb -NBe 'SELECT COUNT(*) FROM drupal.large'").values()) == {"512000"}
