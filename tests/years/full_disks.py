"""All three disks run out of space or inodes under writes, and the cluster returns by itself once they are freed."""

import time
from typing import Any

from lab import disk
from lab.layout import NODES
from tests.faults.failover import find_nodes
from tests.faults.node_commands import map_nodes, query_node
from tests.lab.nodes import ADDRESSES, everywhere, wait_for_healthy_cluster
from tests.years.cluster import (
    Cluster,
    boot_all_nodes,
    cut_all_nodes,
    log_progress,
    read_status_cause,
    require_healthy_status,
)
from webha.site.manifest import CRON_SERVICE

FILLER = "/var/tmp/filler"  # noqa: S108 (a folder on the lab's nodes)
FULL_SECONDS = 45  # includes a health check of each brick
FILL_SPACE = "fallocate -l 100G large; cat /dev/zero > rest"
FILL_INODES = "seq 9999999 | xargs sh -c 'touch \"$@\" 2>/dev/null || exit 255' sh"
# The client's small rows fit into pages that exist. These statements need new space and new files.
_GROW = """for i in $(seq 8); do
  timeout 5 mariadb webha_faults -e "INSERT INTO grown VALUES ($i, REPEAT('x', 4194304))" && echo $i
  timeout 5 mariadb webha_faults -e "CREATE OR REPLACE TABLE new$i (id INT PRIMARY KEY)"
done 2>/dev/null"""


def _use_small_disks() -> None:
    if not all(disk.has_limited_size(node) for node in NODES):
        cut_all_nodes()
        for node in NODES:
            disk.limit_disk_size(node, 3300)
        boot_all_nodes()


def fill_and_free_disks(cluster: Cluster, fill: str) -> dict[str, Any]:
    _use_small_disks()
    active = find_nodes()[0]
    query_node(active, "mariadb webha_faults -e 'CREATE OR REPLACE TABLE grown (id INT PRIMARY KEY, data LONGBLOB)'")
    with cluster.site.client() as requests:
        try:
            map_nodes(ADDRESSES, lambda name: query_node(name, f"mkdir {FILLER} && cd {FILLER} || exit; {fill}", 300))
            full_at = time.monotonic()
            log_progress(everywhere("df --output=pcent,ipcent /var/lib/mysql /gluster | xargs"))
            large_rows = set(query_node(active, _GROW, 120).split())
            time.sleep(max(0.0, full_at + FULL_SECONDS - time.monotonic()))
            log_progress(cause := read_status_cause())
        finally:
            everywhere(f"rm -rf {FILLER}")
        seconds = wait_for_healthy_cluster(300)
        time.sleep(10)
    assert "The largest folders are /var/tmp " in cause, cause
    assert all(request.good for request in requests[-4:]), requests[-4:]
    for rows in everywhere("mariadb -NB webha_faults -e 'SELECT id FROM grown'").values():
        assert large_rows <= set(rows.split())
    result = {"healthy_after_s": round(seconds), "kept_writes": cluster.require_all_writes() + len(large_rows)}
    log_progress(result)
    # A cron run that fell into the outage counts as failed until the next one, which may be 15 minutes away.
    everywhere(f"systemctl start {CRON_SERVICE}")
    require_healthy_status()
    return result
