"""A node's state as Prometheus reads it."""

import shutil
import subprocess
from pathlib import Path

import pytest

from webha_node.monitor import metrics

NOW = 1_800_000_000.0
VALUES = {
    "ready": True,
    "holds_vip": False,
    "quorum": None,
    "nodes_online": 3,
    "nodes": 3,
    "galera_state": "Synced",
    "galera_size": 3,
    "galera_flow_control_paused": 0.25,
    "volume_mounted": True,
    "bricks_up": 3,
    "bricks": 3,
    "files_to_heal": 0,
    "restore_point_age": 3600,
    "drill_age": None,
    "certificate_expires": NOW + 86400,
    "disk_free": {"/": 0.63, 'a "b"\\': 0.5},
}
PROBLEM = {"code": "disk-full", "layer": "hosts", "text": "/ is full", "help": "df", "about": "/", "since": NOW}
STATE = {"format": 1, "at": NOW, "name": "nodoha", "problems": [PROBLEM], "values": VALUES}


def parse_samples(text: str) -> dict[str, str]:
    return dict(line.rsplit(" ", 1) for line in text.splitlines() if not line.startswith("#"))


def test_prometheus_metrics_include_known_values_and_omit_unknown_ones() -> None:
    samples = parse_samples(metrics.render_metrics(STATE))
    assert samples["webha_ready"] == "1"
    assert samples["webha_holds_virtual_ip"] == "0"
    assert samples["webha_files_to_heal"] == "0"
    assert samples["webha_restore_point_timestamp_seconds"] == "1799996400"
    assert samples['webha_disk_free_ratio{path="/"}'] == "0.63"
    assert samples['webha_disk_free_ratio{path="a \\"b\\"\\\\"}'] == "0.5"
    assert samples['webha_problem{code="disk-full",layer="hosts",about="/"}'] == "1"
    assert not {"webha_quorum", "webha_drill_timestamp_seconds"} & set(samples)


def test_prometheus_metrics_for_an_empty_state_have_only_the_timestamp_and_problem_count() -> None:
    samples = parse_samples(metrics.render_metrics({"at": NOW, "values": {}, "problems": []}))
    assert samples == {"webha_state_timestamp_seconds": "1800000000", "webha_problems": "0"}


@pytest.mark.skipif(shutil.which("promtool") is None, reason="needs Debian's package prometheus")
def test_metrics_text_passes_promtool_check() -> None:
    result = subprocess.run(
        ["promtool", "check", "metrics"],
        input=metrics.render_metrics(STATE),
        capture_output=True,
        text=True,
        check=False,
    )
    assert (result.returncode, result.stdout + result.stderr) == (0, "")


def test_metrics_file_is_world_readable_and_written_only_if_the_prometheus_exporters_symlink_exists(
    tmp_path: Path, monkeypatch
) -> None:
    link, file = tmp_path / "webha.prom", tmp_path / "metrics.prom"
    monkeypatch.setattr(metrics, "EXPORTER_LINK", link)
    monkeypatch.setattr(metrics, "METRICS_PATH", file)
    metrics.publish_metrics(STATE)
    assert not file.exists()
    link.symlink_to(file)
    metrics.publish_metrics(STATE)
    assert link.read_text() == metrics.render_metrics(STATE)
    assert file.stat().st_mode & 0o777 == 0o644
    assert sorted(path.name for path in tmp_path.iterdir()) == ["metrics.prom", "webha.prom"]
