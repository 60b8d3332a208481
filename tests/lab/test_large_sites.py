"""A site with many uploads: its import, and a node replacement while visitors read.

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
from tests.lab.nodes import (
    ADDRESSES,
    DOCROOT,
    ROOT,
    VIP,
    converge,
    erase_site,
    everywhere,
    find_active_node,
    lab,
    on,
    pyinfra,
    wait_for_healthy_cluster,
)
from tests.lab.standin import project
from tests.lab.test_replace import MAX_GAP_SECONDS, RATE, build_replace_arguments, destroy_node

pytestmark = [
    pytest.mark.needs("deployed"),
    pytest.mark.spoils,
    pytest.mark.any_release,
    pytest.mark.long,
    pytest.mark.very_long,
]
PER_FOLDER = 500
DUMP = ROOT / "tests/unit/site/mysql8.sql"
MEGABYTE = 1 << 20
IMPORT_TIMEOUT = 4 * 3600.0


def get_upload_path(number: int) -> str:
    return f"many/{number // PER_FOLDER}/{number}.jpg"


def write_uploads_archive(path: Path, count: int, size: int) -> Path:
    """Write an archive of ``count`` uploads of ``size`` bytes each."""
    with tarfile.open(path, "w") as archive:
        for number in range(count):
            info = tarfile.TarInfo(f"files/{get_upload_path(number)}")
            info.size = size
            archive.addfile(info, io.BytesIO(os.urandom(size)))
    return path


def write_dump(path: Path, megabytes: int) -> Path:
    """Write the compressed dump of a small site, with an extra table of the given size."""
    with gzip.open(path, "wb", compresslevel=1) as file:
        head, mark, tail = DUMP.read_bytes().partition(b"-- Dump completed")
        file.write(head)
        file.write(b"\nCREATE TABLE large (id INT PRIMARY KEY, body TEXT) ENGINE=InnoDB;\n")
        for number in range(megabytes):
            rows = (f"({number * 512 + row},'{b64encode(os.urandom(1536)).decode()}')" for row in range(512))
            file.write(f"INSERT INTO large VALUES {','.join(rows)};\n".encode())
        file.write(mark + tail)
    return path


@contextmanager
def repeat_in_background(pause: float, action: Callable[[], None]) -> Iterator[None]:
    """Call ``action`` repeatedly in a thread, with ``pause`` seconds between calls."""
    stopped = threading.Event()

    def repeat() -> None:
        while not stopped.wait(pause):
            action()

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        stopped.set()
        thread.join()


@contextmanager
def read_uploads(count: int) -> Iterator[list[tuple[str, float]]]:
    """Request one upload after another, and collect each response's status code and duration."""
    responses: list[tuple[str, float]] = []

    def read() -> None:
        path = f"http://{VIP}/sites/default/files/{get_upload_path(len(responses) * 7919 % count)}"
        start_time = time.monotonic()
        code = lab("run", "curl", "-s", "-m", "15", "-o", "/dev/null", "-w", "%{http_code}", path, check=False)
        responses.append((code, time.monotonic() - start_time))

    with repeat_in_background(0.3, read):
        yield responses


def test_node_is_replaced_while_visitors_download_from_20000_uploaded_files(tmp_path: Path) -> None:
    count = 20_000
    start_time = time.monotonic()
    converge("tasks/import_site.py", "--data", f"files={write_uploads_archive(tmp_path / 'files.tar', count, 20_000)}")
    print(f"{count} uploads were imported in {time.monotonic() - start_time:.0f} s")
    name = next(name for name in reversed(ADDRESSES) if name != find_active_node())
    visitor.connect_guest()
    site = Site(RATE)
    site.prepare()
    with site.client() as requests, read_uploads(count) as responses:
        destroy_node(name)
        start_time = time.monotonic()
        converge(*build_replace_arguments(name))
        end_time = time.monotonic()
    summary = measure.summarize_requests(requests, start_time, end_time)
    durations = sorted(seconds for _, seconds in responses)
    failures = sum(code != "200" for code, _ in responses)
    print(f"{name}: replaced and healed in {end_time - start_time:.0f} s; pages and writes: {summary}")
    print(
        f"uploads: {len(responses)} read, {failures} in vain; "
        f"median {durations[len(durations) // 2]:.2f} s, longest {durations[-1]:.2f} s"
    )
    wait_for_healthy_cluster()
    assert audit(site.acknowledged).sentences == []
    assert int(on(name, "find /gluster -path '*/many/*' -name '*.jpg' -size +0 | wc -l")) == count
    assert summary["gap_s"] < scale_timeout(MAX_GAP_SECONDS)
    assert failures <= len(responses) // 50
    site.clear()
    visitor.remove_guest()


@contextmanager
def record_peak_memory() -> Iterator[dict[str, int]]:
    """Record the peak memory use of each program on the nodes, in megabytes."""
    peaks: dict[str, int] = {}

    def sample() -> None:
        for output in everywhere("ps -eo rss=,comm=").values():
            for line in output.splitlines():
                size, program = line.split(maxsplit=1)
                peaks[program] = max(peaks.get(program, 0), int(size) // 1024)

    with repeat_in_background(5, sample):
        yield peaks


def test_site_of_5_gb_and_100000_files_is_imported_with_bounded_memory(tmp_path: Path) -> None:
    """Neither the control machine nor a node may hold the whole site in memory."""
    source = project(tmp_path / "project.tar", "5.0.0")
    erase_site()
    for step in ("apache", "drupal", "vip"):
        converge(f"tasks/{step}.py", "--data", f"site_source={source}", "--data", "site_install=False")
    files, database = (
        write_uploads_archive(tmp_path / "files.tar", 100_000, 40_000),
        write_dump(tmp_path / "site.sql.gz", 1000),
    )
    for kind, path in (("files", files), ("database", database)):
        start_time = time.monotonic()
        with record_peak_memory() as peaks:
            run = pyinfra("tasks/import_site.py", "-y", "--data", f"{kind}={path}", timeout=IMPORT_TIMEOUT)
        assert run.code == 0, run.text[-3000:]
        largest = dict(sorted(peaks.items(), key=lambda item: -item[1])[:5])
        print(
            f"{kind}: {time.monotonic() - start_time:.0f} s for {path.stat().st_size // MEGABYTE} MB; MB on a node: "
            f"{largest}"
        )
        assert peaks.get("python3", 0) < 150, peaks
    control_peak = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss // 1024
    print(f"the largest process on the control machine had {control_peak} MB")
    assert control_peak < 400
    wait_for_healthy_cluster()
    assert int(on("nodoha2", f"find {DOCROOT}/sites/default/files/many -type f | wc -l", timeout=900)) == 100_000
    assert set(everywhere("mariadb -NBe 'SELECT COUNT(*) FROM drupal.large'").values()) == {"512000"}
