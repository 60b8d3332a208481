"""A brick that went back in time is stopped, and one that was merely away or is new is not."""

import itertools

import pytest

from webha_node.gluster import counters, verification


class Cluster:
    def __init__(self, folder):
        self.folder, self.clock, self.stopped = folder, itertools.count(1), []
        self.keepers = {}
        for node in "abc":
            (folder / node / ".glusterfs").mkdir(parents=True)
            self.boot(node)

    def boot(self, node):
        self.keepers[node] = counters.CounterKeeper(node, self.folder / node, root=node)

    def run(self, nodes, rounds=4):
        for _, node in itertools.product(range(rounds), nodes):
            self.keepers[node].check_and_advance()
            report = verification.format_heal_report(next(self.clock), {}, self.keepers[node].announced)
            for other in nodes:
                (self.folder / other / f"{verification.HEARTBEAT_PREFIX}{node}").write_text(f"0\n{report}\n")

    def take_snapshot(self, node):
        return {path: path.read_bytes() for path in (self.folder / node).rglob("*") if path.is_file()}


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    nodes = Cluster(tmp_path)
    monkeypatch.setattr(counters, "OUTDATED_MARKER_PATH", tmp_path / "outdated")
    monkeypatch.setattr(counters, "PUBLISHED_PATH", tmp_path / "published")
    monkeypatch.setattr(verification, "COMPLETE_MARKER_PATH", tmp_path / "complete")
    monkeypatch.setattr(counters, "stop_gluster", nodes.stopped.append)
    monkeypatch.setattr(counters, "capture_stdout", lambda *_: None)
    nodes.run("abc")
    return nodes


@pytest.mark.parametrize("has_memory", [False, True])
def test_reverted_brick_is_stopped_however_long_it_ran_alone(cluster, has_memory):
    snapshot = cluster.take_snapshot("c")
    cluster.run("abc")
    for path, content in snapshot.items():
        path.write_bytes(content)
    if not has_memory:
        cluster.boot("c")
    cluster.run("c", rounds=20)
    cluster.run("ac")
    assert cluster.stopped == ["c"]
    assert counters.OUTDATED_MARKER_PATH.exists()


def test_brick_that_was_off_or_is_new_keeps_running(cluster):
    cluster.run("ab")
    cluster.boot("c")
    cluster.run("abc")
    before = counters.read_counters(cluster.folder / "c")["c"]
    for path in cluster.take_snapshot("c"):
        path.unlink()
    cluster.boot("c")
    cluster.run("abc")
    assert cluster.stopped == []
    assert counters.read_counters(cluster.folder / "a")["c"] > before


@pytest.mark.parametrize("is_reverted", [False, True])
def test_start_of_glusterd_tells_a_reverted_brick_from_one_that_counts_on_while_its_peers_answer(
    cluster, monkeypatch, is_reverted
):
    def answer_slowly(node):
        cluster.run("ab" if is_reverted else "abc")
        return counters.read_counters(cluster.folder / node)

    snapshot = cluster.take_snapshot("c")
    cluster.run("abc")
    for path, content in snapshot.items() if is_reverted else ():
        path.write_bytes(content)
    monkeypatch.setattr(counters, "_fetch_counters", answer_slowly)
    counters.check_with_peers("c", cluster.folder / "c", ["a", "c"])
    assert counters.OUTDATED_MARKER_PATH.exists() is is_reverted
