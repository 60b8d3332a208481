"""Debian's exporters on real nodes: who reads them, what they say, and what is left when they are turned off."""

import json
import re
from functools import partial

import pytest

from tests.lab.nodes import ADDRESSES, converge, eventually, everywhere, lab, on
from tests.lab.prometheus import ON, PORTS, UNITS
from webha.ground.package_data import MONITORING_DIR

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.long]
NAME = re.compile(r"\b(?:webha|node|mysql|apache|ha_cluster)_\w+")
PROCESSES = ("prometheus-node", "prometheus-mysq", "prometheus-apac", "ha_cluster_expo")  # as the kernel calls them
# Only where restore points are made, or something is wrong.
SOMETIMES = {"webha_restore_point_timestamp_seconds", "webha_drill_timestamp_seconds", "webha_problem"}


def scraped(address: str) -> str:
    return "".join(lab("run", "curl", "-sf", "-m", "30", f"http://{address}:{port}/metrics") for port in PORTS)


def has_metric(address: str, prefix: str) -> bool:
    return f"\n{prefix}" in scraped(address)


def asked_for() -> set[str]:
    """Return the metrics that alerts and dashboard name."""
    panels = json.loads((MONITORING_DIR / "dashboard.json").read_text())["panels"]
    exprs = [target["expr"] for panel in panels for target in panel["targets"]]
    return set(NAME.findall((MONITORING_DIR / "rules.yml").read_text() + " ".join(exprs)))


def test_exporters_answer_only_allowed_sources_and_provide_the_metrics_that_alerts_use() -> None:
    for task in ("firewall", "metrics"):
        converge(f"tasks/{task}.py", *ON)
    try:
        assert converge("tasks/metrics.py", *ON).converged
        eventually(lambda: "webha_ready 1" in scraped(ADDRESSES["nodoha"]), 60, "the node's state is a metric")
        for name, address in ADDRESSES.items():
            # After a boot, the first check of the certificate fails because Apache is not running yet.
            eventually(partial(has_metric, address, "webha_certificate_"), 90, f"{name} reports its certificate")
            found = set(re.findall(r"^(\w+)", scraped(address), re.MULTILINE))
            assert asked_for() - found - SOMETIMES == set(), name
        assert "refused" in on("nodoha2", f"curl -sv -m 5 http://{ADDRESSES['nodoha']}:9100/ 2>&1", check=False).lower()
        assert set(everywhere(f"ps -o user= -C {','.join(PROCESSES)} | sort -u").values()) == {"prometheus"}
    finally:
        for task in ("metrics", "firewall"):
            converge(f"tasks/{task}.py")
    assert converge("tasks/metrics.py").converged
    assert set(everywhere(f"systemctl is-active {UNITS} | sort -u").values()) == {"inactive"}
    assert "prometheus" not in on("nodoha", "mariadb -N -e 'SELECT user FROM mysql.user'")


def test_administrator_can_enable_the_node_exporters_systemd_collector() -> None:
    converge("tasks/metrics.py", *ON)
    restart = (
        "sed -i 's/^ARGS=.*/ARGS=\"{}\"/' /etc/default/prometheus-node-exporter; "
        "systemctl restart prometheus-node-exporter"
    )
    scrape = f"curl -s --retry 10 --retry-connrefused --retry-delay 1 http://{ADDRESSES['nodoha']}:9100/metrics"
    try:
        assert 'collector="systemd"' not in on("nodoha", scrape)
        assert 'collector="systemd"' in on("nodoha", f"{restart.format('--collector.systemd')}; {scrape}")
    finally:
        on("nodoha", restart.format(""))
        converge("tasks/metrics.py")
