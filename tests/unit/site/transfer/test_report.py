"""The progress of an import, while the file is sent to the node and while the node reads it."""

import gzip
import subprocess
from pathlib import Path
from types import SimpleNamespace

import gevent
import pytest

from tests.unit.site.archives import write_tar
from webha.run.progress import Progress
from webha.site.transfer import report
from webha_node.site import progress, release_store


@pytest.fixture
def read_progress(monkeypatch):
    """Return a function that runs the node's progress command locally and returns the displayed text."""
    monkeypatch.setattr(report, "_POLL_INTERVAL_SECONDS", 0.01)
    monkeypatch.setattr(Progress, "detail", "")

    def run(_name: str, command: object, _seconds: float) -> str:
        return subprocess.run(["sh", "-c", command.get_raw_value()], capture_output=True, text=True, check=True).stdout

    def poll(path: Path, size: int) -> str:
        with report.show_import_progress(SimpleNamespace(run=run), "nodoha", str(path), size):
            while not Progress.detail:
                gevent.sleep(0.01)
        return Progress.detail

    return poll


def test_import_progress_computes_the_percentage_sent_from_the_size_of_the_partial_upload(read_progress, tmp_path):
    (tmp_path / "dump.aB3dE6").write_bytes(bytes(30))
    assert read_progress(tmp_path / "dump", 120) == "25 % sent"


def test_import_progress_shows_a_percentage_while_the_dump_is_read(read_progress, tmp_path):
    path = tmp_path / "dump"
    path.write_bytes(gzip.compress(b"x\n"))
    with path.open("rb") as packed, gzip.open(packed) as lines:
        read = progress.track_read_progress(lines, packed, path)
        assert next(read) == b"x\n"
        assert read_progress(path, 1).endswith(" % imported")
        assert list(read) == []
    assert [entry.name for entry in tmp_path.iterdir()] == ["dump"]


def test_import_progress_shows_a_percentage_while_uploads_are_unpacked(read_progress, tmp_path):
    path = write_tar(tmp_path / "files.gz", {f"files/{number}": "x" for number in range(3)})
    (tmp_path / "into").mkdir()
    progress_texts = []
    write = release_store._write_file

    def record_progress_and_write(*arguments: object) -> None:
        progress_texts.append(read_progress(path, 1))
        write(*arguments)

    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(release_store, "_MAX_BUFFERED_FILE_BYTES", 0)  # written as it is read
        patched.setattr(release_store, "_write_file", record_progress_and_write)
        release_store.unpack_archive(path, tmp_path / "into")
    assert [progress_text.endswith(" % imported") for progress_text in progress_texts] == [True] * 3
    assert sorted(entry.name for entry in tmp_path.iterdir()) == ["files.gz", "into"]
