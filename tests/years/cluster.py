"""The deployed lab with alerts, backups and automatic eviction, and the checks that all trials share."""

import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from lab import visitor
from tests.faults import audit, node_commands
from tests.faults.fault_actions import Scene, boot_all, run_lab_command
from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.faults.site import Site
from tests.lab.alert_recipients import ALERT_OPTIONS, AlertRecipients
from tests.lab.nodes import ADDRESSES, converge, on, wait_for_healthy_cluster, wait_until

OPTIONS = (*ALERT_OPTIONS, *TARGET_OPTIONS)
REQUESTS_PER_SECOND = 4.0


@dataclass(frozen=True)
class Cluster:
    """The client's page, the recipients of the alerts, and a folder for temporary files."""

    site: Site
    recipients: AlertRecipients
    folder: Path

    def wait_for_alert(self, text: str, since: float) -> float:
        """Wait for an alert that contains ``text``, and return the Unix time of its arrival."""

        def list_arrivals() -> list[float]:
            return [alert["at"] for alert in self.recipients.got("url", since) if text in str(alert["body"])]

        wait_until(lambda: bool(list_arrivals()), 300, f"an alert with {text!r}")
        return list_arrivals()[0]

    def require_all_writes(self) -> int:
        """Wait until the cluster is healthy, assert that all nodes have the last client's writes, and count those."""
        wait_for_healthy_cluster(300)
        findings = audit.evaluate_outputs(*audit.query_nodes(self.site.latest), self.site.latest)
        assert not any(findings.missing.values()), findings.sentences
        return len(self.site.latest)


@contextmanager
def prepare_cluster() -> Iterator[Cluster]:
    on("nodoha", f"mkdir -p {TARGET}")
    converge("deploy.py", *OPTIONS)
    visitor.connect_guest()
    with TemporaryDirectory() as folder:
        cluster = Cluster(Site(REQUESTS_PER_SECOND), AlertRecipients(Path(folder, "alerts")), Path(folder))
        try:
            cluster.site.prepare()
            yield cluster
        finally:
            cluster.recipients.leave()
            cluster.site.clear()
            visitor.remove_guest()


def require_healthy_status() -> None:
    code, text = audit.read_settled_status()
    assert code == 0, text


def read_status_cause() -> str:
    """Return the lines ``cause`` and ``next`` of the status."""
    lines = node_commands.status(300)[1].splitlines()
    return "\n".join(line for line in lines if line.startswith(("cause", "next")))


def cut_all_nodes() -> None:
    node_commands.map_nodes(ADDRESSES, lambda name: run_lab_command("cut", name))


def boot_all_nodes() -> None:
    first, *others = ADDRESSES
    boot_all(Scene(first, tuple(others)))


def log_progress(text: object) -> None:
    print(time.strftime("%H:%M:%S"), text, file=sys.stderr, flush=True)
