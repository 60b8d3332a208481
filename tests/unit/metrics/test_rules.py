"""The packaged alert rules and dashboard, checked with promtool."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from webha_node.monitor import metrics

from ..stubs import ROOT
from ..test_docs import list_anchors

MONITORING = ROOT / "monitoring"
RULES = (MONITORING / "rules.yml").read_text()
DASHBOARD = json.loads((MONITORING / "dashboard.json").read_text())
TARGETS = [target for panel in DASHBOARD["panels"] for target in panel["targets"]]
needs_promtool = pytest.mark.skipif(shutil.which("promtool") is None, reason="needs Debian's package prometheus")


def run_promtool(*arguments: str, folder: Path) -> None:
    result = subprocess.run(["promtool", *arguments], cwd=folder, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


@needs_promtool
def test_promtool_accepts_the_example_prometheus_config_and_rules() -> None:
    run_promtool("check", "config", "prometheus.yml", folder=MONITORING)


@needs_promtool
def test_each_prometheus_alert_fires_on_the_failure_it_watches_for_and_none_on_a_healthy_cluster(
    tmp_path: Path,
) -> None:
    for path in (MONITORING / "rules.yml", Path(__file__).with_name("alerts.yml")):
        shutil.copy(path, tmp_path)
    run_promtool("test", "rules", "alerts.yml", folder=tmp_path)


def test_every_prometheus_alert_has_a_promtool_test() -> None:
    tested = Path(__file__).with_name("alerts.yml").read_text()
    assert [name for name in re.findall(r"alert: (\w+)", RULES) if name not in tested] == []


def test_every_prometheus_alert_has_a_summary_and_a_valid_link_to_the_manual() -> None:
    alerts = RULES.count("- alert: ")
    links = re.findall(r"^ +manual: (\S+)$", RULES, re.MULTILINE)
    assert len(links) == len(re.findall(r"^ +summary: \".+\.\"$", RULES, re.MULTILINE)) == alerts
    for link in links:
        page, _, anchor = link.partition("#")
        assert not anchor or anchor in list_anchors(ROOT / page), link


@needs_promtool
def test_every_grafana_dashboard_query_is_valid_promql(tmp_path: Path) -> None:
    rules = [
        {"record": f"panel:{number}", "expr": target["expr"].replace("$__rate_interval", "5m")}
        for number, target in enumerate(TARGETS)
    ]
    (tmp_path / "panels.yml").write_text(json.dumps({"groups": [{"name": "panels", "rules": rules}]}))
    run_promtool("check", "rules", "panels.yml", folder=tmp_path)


def test_every_webha_metric_used_by_the_alert_rules_or_dashboard_exists() -> None:
    source = Path(metrics.__file__).read_text()
    queries = RULES + "".join(target["expr"] for target in TARGETS)
    assert [name for name in set(re.findall(r"\bwebha_\w+", queries)) if f'"{name}"' not in source] == []
