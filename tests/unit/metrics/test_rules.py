"""The alerts and the dashboard that travel with the package, by Prometheus' own judgement."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from webha_node.monitor import metrics

from ..stubs import ROOT
from ..test_docs import anchors

MONITORING = ROOT / "monitoring"
RULES = (MONITORING / "rules.yml").read_text()
DASHBOARD = json.loads((MONITORING / "dashboard.json").read_text())
TARGETS = [target for panel in DASHBOARD["panels"] for target in panel["targets"]]
PROMTOOL = pytest.mark.skipif(shutil.which("promtool") is None, reason="needs Debian's package prometheus")


def promtool(*words: str, folder: Path) -> None:
    done = subprocess.run(["promtool", *words], cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@PROMTOOL
def test_prometheus_takes_the_example_and_its_rules() -> None:
    promtool("check", "config", "prometheus.yml", folder=MONITORING)


@PROMTOOL
def test_each_alert_fires_when_it_should_and_none_while_all_is_well(tmp_path: Path) -> None:
    for path in (MONITORING / "rules.yml", Path(__file__).with_name("alerts.yml")):
        shutil.copy(path, tmp_path)
    promtool("test", "rules", "alerts.yml", folder=tmp_path)


def test_no_alert_is_left_without_a_test() -> None:
    tested = Path(__file__).with_name("alerts.yml").read_text()
    assert [name for name in re.findall(r"alert: (\w+)", RULES) if name not in tested] == []


def test_each_alert_says_what_it_means_and_names_a_place_in_the_manual() -> None:
    alerts = RULES.count("- alert: ")
    places = re.findall(r"^ +manual: (\S+)$", RULES, re.MULTILINE)
    assert len(places) == len(re.findall(r"^ +summary: \".+\.\"$", RULES, re.MULTILINE)) == alerts
    for place in places:
        page, _, anchor = place.partition("#")
        assert not anchor or anchor in anchors(ROOT / page), place


@PROMTOOL
def test_prometheus_understands_every_question_of_the_dashboard(tmp_path: Path) -> None:
    rules = [
        {"record": f"panel:{number}", "expr": one["expr"].replace("$__rate_interval", "5m")}
        for number, one in enumerate(TARGETS)
    ]
    (tmp_path / "panels.yml").write_text(json.dumps({"groups": [{"name": "panels", "rules": rules}]}))
    promtool("check", "rules", "panels.yml", folder=tmp_path)


def test_our_own_metrics_that_are_asked_for_exist() -> None:
    source = Path(metrics.__file__).read_text()
    asked = RULES + "".join(one["expr"] for one in TARGETS)
    assert [name for name in set(re.findall(r"\bwebha_\w+", asked)) if f'"{name}"' not in source] == []
