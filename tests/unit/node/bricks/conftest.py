"""Three folders as bricks, and a thread that answers their nodes' questions. tests/lab covers Gluster's own part."""

import os
import threading
import uuid
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import pytest

from webha_node.bricks import comparison, exchange, listing, worker
from webha_node.bricks.model import Values

NODES = ("a", "b", "c")


@dataclass
class Bricks:
    folder: Path
    offline: set[str]
    silent: set[str]

    def get_values(self, node="a"):
        return Values(node, "volume", str(self.folder / node), str(self.folder / "mount"))

    def write(self, path, content, nodes=NODES, file_id=""):
        for node in nodes:
            file = self.folder / node / path
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(content)
            os.setxattr(file, listing.GFID_ATTRIBUTE, uuid.uuid5(uuid.NAMESPACE_URL, ascii(path + file_id)).bytes)

    def add_note(self, path, name, nodes):
        for node in nodes:
            os.setxattr(self.folder / node / path, listing.HEAL_ATTRIBUTE_PREFIX + name, bytes([0, 0, 0, 1] * 3))

    def compare(self, **options):
        return comparison.compare_bricks(self.get_values(), **options)

    def answer_until(self, finished):
        while not finished.wait(0.002):
            for node in set(NODES) - self.silent:
                with suppress(FileNotFoundError):
                    for question in self.get_values().exchange_dir.glob(f"*.{node}.question"):
                        worker.answer_question(self.get_values(node), question.name)


@pytest.fixture
def bricks(tmp_path, monkeypatch):
    for name in ("mount", *(f"{node}/.glusterfs" for node in NODES)):
        (tmp_path / name).mkdir(parents=True)
    try:
        os.setxattr(tmp_path, "user.trial", b"")
    except OSError:
        pytest.skip("the temporary folder has no extended attributes")
    cluster, finished = Bricks(tmp_path, set(), set()), threading.Event()
    monkeypatch.setattr(listing, "GFID_ATTRIBUTE", "user.gfid")  # the trusted namespace needs root
    monkeypatch.setattr(listing, "HEAL_ATTRIBUTE_PREFIX", "user.afr.")
    monkeypatch.setattr(Values, "read_brick_nodes", lambda _: {f"client-{node}": node for node in NODES})
    monkeypatch.setattr(comparison, "find_offline_nodes", cluster.offline.intersection)
    monkeypatch.setattr(comparison, "PAUSE_SECONDS", 0)
    monkeypatch.setattr(exchange, "_POLL_SECONDS", 0.002)
    thread = threading.Thread(target=cluster.answer_until, args=(finished,))
    thread.start()
    yield cluster
    finished.set()
    thread.join()
