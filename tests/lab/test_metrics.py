"""Debian's exporters on real nodes: who may scrape them, which metrics they provide, and how they are turned off."""

import json
import re
from functools import partial

import pytest

from tests.lab.nodes import ADDRESSES, converge, everywhere, lab, on, wait_until
from tests.lab.prometheus import METRICS_OPTIONS, PORTS, UNITS
from webha.ground.package_data import MONITORING_DIR

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.long]
METRIC_PATTERN = re.compile(r"\b(?:webha|node|mysql|apache|ha_cluster)_\w+")
PROCESSES = ("prometheus-node", "prometheus-mysq", "prometheus-apac", "ha_cluster_expo")  # as the kernel calls them
# These exist only if backups are enabled or there is a problem.
OPTIONAL_METRICS = {"webha_restore_point_timestamp_seconds", "webha_drill_timestamp_seconds", "webha_problem"}


def scrape_exporters(address: str) -> str:
    return "".join(lab("run", "curl", "-sf", "-m", "30", f"http://{address}:{port}/metrics") for port in PORTS)


def has_metric(address: str, prefix: str) -> bool:
    return f"\n{prefix}" in scrape_exporters(address)


def list_required_metrics() -> set[str]:
    """Return the metrics that the alert rules and the dashboard use."""
    panels = json.loads((MONITORING_DIR / "dashboard.json").read_text())["panels"]
    exprs = [target["expr"] for panel in panels for target in panel["targets"]]
    return set(METRIC_PATTERN.findall((MONITORING_DIR / "rules.yml").read_text() + " ".join(exprs)))


def test_exporters_answer_only_allowed_sources_and_provide_the_metrics_that_alerts_use() -> None:
    for task in ("firewall", "metrics"):
        converge(f"tasks/{task}.py", *METRICS_OPTIONS)
    try:
        assert converge("tasks/metrics.py", *METRICS_OPTIONS).converged
        wait_until(lambda: "webha_ready 1" in scrape_exporters(ADDRESSES["nodoha"]), 60, "the node's state is a metric")
        for name, address in ADDRESSES.items():
            # After a boot, the first check of the certificate fails because Apache is not running yet.
            wait_until(partial(has_metric, address, "webha_certificate_"), 90, f"{name} reports its certificate")
            metrics = set(re.findall(r"^(\w+)", scrape_exporters(address), re.MULTILINE))
            assert list_required_metrics() - metrics - OPTIONAL_METRICS == set(), name
        assert "refused" in on("nodoha2", f"curl -sv -m 5 http://{ADDRESSES['nodoha']}:9100/ 2>&1", check=False).lower()
        assert set(everywhere(f"ps -o user= -C {','.join(PROCESSES)} | sort -u").values()) == {"prometheus"}
    finally:
        for task in ("metrics", "firewall"):
            converge(f"tasks/{task}.py")
    assert converge("tasks/metrics.py").converged
    assert set(everywhere(f"systemctl is-active {UNITS} | sort -u").values()) == {"inactive"}
    assert "prometheus" not in on("nodoha", "mariadb -N -e 'SELECT user FROM mysql.user'")


def test_administrator_can_enable_the_node_exporters_systemd_collector() -> None:
    converge("tasks/metrics.py", *METRICS_OPTIONS)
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
