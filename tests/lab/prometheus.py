"""A Prometheus server in the lab's network, with the unmodified configuration and rules from monitoring/."""

import json
import subprocess
import time
from pathlib import Path
from typing import Any

from lab import network
from lab.layout import GATEWAY
from tests.lab.nodes import lab, wait_until
from webha.ground.package_data import MONITORING_DIR

ADDRESS = "127.0.0.1:9090"
METRICS_OPTIONS = ("--data", "metrics=true", "--data", f'metrics_sources=["{GATEWAY}"]')
PORTS = (9100, 9104, 9117, 9664)
UNITS = "prometheus-node-exporter prometheus-mysqld-exporter prometheus-apache-exporter ha_cluster_exporter"


class Prometheus:
    """Debian's Prometheus, with its data and log in ``folder``."""

    def __init__(self, folder: Path) -> None:
        options = f"--config.file={MONITORING_DIR}/prometheus.yml", f"--storage.tsdb.path={folder}/prometheus"
        with (folder / "prometheus.log").open("w") as log:
            self.process = subprocess.Popen(
                network.build_hub_command("prometheus", *options, f"--web.listen-address={ADDRESS}"),
                stdout=log,
                stderr=log,
            )

    def wait_for(self, exporters: int) -> None:
        """Wait until Prometheus has scraped that many exporters."""
        ready = ("run", "curl", "-sf", f"http://{ADDRESS}/-/ready")
        wait_until(lambda: lab(*ready, check=False) != "", 60, "Prometheus is ready")
        wait_until(lambda: len(self.query("up == 1")) == exporters, 90, "Prometheus has read every exporter")

    def query(self, expression: str) -> list[dict[str, Any]]:
        output = lab("run", "curl", "-sSf", "--data-urlencode", f"query={expression}", f"http://{ADDRESS}/api/v1/query")
        return list(json.loads(output)["data"]["result"])

    def fired(self, since: float) -> list[str]:
        """Return the alerts that have fired since a Unix timestamp."""
        samples = self.query(f'last_over_time(ALERTS{{alertstate="firing"}}[{time.time() - since + 1:.0f}s])')
        return sorted({sample["metric"]["alertname"] for sample in samples})

    def leave(self) -> None:
        self.process.terminate()
        self.process.wait()
