"""The CA and all certificates expire, all nodes lose power, and one command repairs the cluster."""

import time
from typing import Any

from lab.patience import scale_timeout
from lab.saves import SECRETS_DIR
from tests.lab.nodes import converge, everywhere, find_health_problem
from tests.short_certificates import change_expiry
from tests.years.cluster import (
    OPTIONS,
    Cluster,
    boot_all_nodes,
    cut_all_nodes,
    log_progress,
    read_status_cause,
    require_healthy_status,
)

LIFETIME_SECONDS = 200  # covers the rotation and the alert


def repair_after_expiry(cluster: Cluster) -> dict[str, Any]:
    started_at, ca_file = time.time(), SECRETS_DIR / "ca.pem"
    expires_at = started_at + scale_timeout(LIFETIME_SECONDS)
    ca_file.write_text(change_expiry(ca_file.read_text(), ca_file.read_text(), expires_at))
    with cluster.site.client() as requests:
        converge("tasks/rotate.py", "--data", "part=certificates", *OPTIONS)
        everywhere("systemctl start webha-inspection")  # instead of waiting a minute for that
        alerted_at = cluster.wait_for_alert("a certificate between the nodes expires", started_at)
        assert alerted_at < expires_at
        log_progress(f"the alert came {expires_at - alerted_at:.0f} s before the expiry")
        time.sleep(max(0.0, expires_at + 2 - time.time()))
    cut_all_nodes()
    boot_all_nodes()
    time.sleep(30)
    assert find_health_problem()
    log_progress(cause := read_status_cause())
    assert "expired" in cause
    assert "part=ca" in cause
    started_at = time.time()
    converge("tasks/rotate.py", "--data", "part=ca", *OPTIONS)
    result = {"repair_s": round(time.time() - started_at), "kept_writes": cluster.require_all_writes()}
    require_healthy_status()
    return result | {"failed_before_the_power_cut": sum(not request.good for request in requests)}
