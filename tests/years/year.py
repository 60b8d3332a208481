"""A year of backups, updates, failovers and log rotations under light load, with what has grown after each third."""

import os
import subprocess
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from lab.layout import STATE_DIR, LabError
from lab.saves import SECRETS_DIR
from tests.faults.failover import find_nodes
from tests.faults.fault_actions import run_lab_command
from tests.faults.node_commands import query_node
from tests.faults.restore_points import TARGET
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, converge, everywhere, on, wait_for_healthy_cluster, wait_until
from tests.sequence.repository import Repository
from tests.years.cluster import OPTIONS, Cluster, log_progress
from tests.years.slow_nodes import list_votes
from webha_node.backup.consistency import CONTROL_DIR_NAME
from webha_node.backup.record import REQUEST_FILE_NAME

BACKUPS, UPDATES, FAILOVERS = 34, 10, 4  # in each third
_SECONDS_BETWEEN_BACKUPS = 365 * 86400 // (3 * BACKUPS)
# Some logs are named by their date, which would allow only one rotation a day.
_ROTATE_LOGS = "sed '1i dateformat -%s' /etc/logrotate.conf > /run/rotation.conf && logrotate -f /run/rotation.conf"
_MEASURE = r"""
for pid in $(pgrep '^(mariadbd|gluster|corosync|pacemaker|apache2|php-fpm|haproxy|python3|systemd-journal)'); do
  name=$(grep -azA1 node.pyz /proc/$pid/cmdline | tr '\0' '\n' | sed -n '2s/^/webha-/p' | grep . || cat /proc/$pid/comm)
  [ -n "$name" ] || continue  # it has just ended
  awk -v name=$name '/^RssAnon/ { print $2 "\t" name " memory_kb" }' /proc/$pid/status
  printf '%s\t%s open_files\n' $(ls /proc/$pid/fd | wc -l) $name
done 2>/dev/null
du -sk /gluster /tmp /var/tmp /var/log/* /var/cache/* /var/lib/webha/* /var/lib/mysql /var/lib/pacemaker \
  /var/lib/glusterd /var/lib/corosync /run /dev/shm 2>/dev/null | awk '$1 > 200'
"""


def measure_nodes() -> dict[str, int]:
    """Return each daemon's memory and open files, and each folder's kilobytes, as the mean of the nodes."""
    totals = Counter[str]()
    for output in everywhere(_MEASURE).values():
        for line in output.splitlines():
            amount, name = line.split("\t")
            totals[name] += int(amount)
    return {name: total // len(ADDRESSES) for name, total in totals.items()}


def make_backups(repository: Repository) -> None:
    """Run the nightly service. Before each run, the restore points become some days older."""
    for _ in range(BACKUPS):
        repository.age_points(_SECONDS_BETWEEN_BACKUPS)
        requested_at = float(on("nodoha", f"date +%s.%N | tee {DOCROOT}/{CONTROL_DIR_NAME}/{REQUEST_FILE_NAME}"))
        everywhere("systemctl start webha-backup.service")
        assert repository.list_points()[-1].timestamp > requested_at


def update_site(source: Path) -> None:
    for _ in range(UPDATES):
        (source / "vendor/year.php").write_text(f"<?php // {time.time()}\n")
        converge("tasks/site.py", "--data", f"site_source={source}", *OPTIONS)
        everywhere(_ROTATE_LOGS)


def fail_over() -> None:
    """Cut the active node off. A reboot would hide what its daemons have accumulated."""
    active = find_nodes()[0]
    run_lab_command("isolate", active)
    try:
        others = [name for name in ADDRESSES if name != active]
        wait_until(lambda: any(VIP in query_node(name, "ip -4 address") for name in others), 60, "a failover")
    finally:
        run_lab_command("rejoin", active)
    wait_for_healthy_cluster(300)


def compress_year(cluster: Cluster) -> dict[str, Any]:
    source, started_at = cluster.folder / "source", time.time()
    source.mkdir()
    archive = os.environ.get("WEBHA_DRUPAL_ARCHIVE", "")
    subprocess.run(["tar", "-xf", archive, "--strip-components=1", "-C", source], check=False)
    if not (source / "vendor").is_dir():
        raise LabError("the year needs a real Drupal: name its archive in WEBHA_DRUPAL_ARCHIVE")
    converge("tasks/backup.py", *OPTIONS)
    password = (SECRETS_DIR / "backup_password").read_text().strip()
    repository = Repository(STATE_DIR / Path(TARGET).relative_to("/srv"), password)
    repository.use_quick_key()
    samples = []
    with cluster.site.client(), ThreadPoolExecutor(1) as pool:
        for _ in range(3):
            backups = pool.submit(make_backups, repository)
            update_site(source)
            log_progress("updated")
            backups.result()
            log_progress("backed up")
            for _ in range(FAILOVERS):
                fail_over()
            samples.append({**measure_nodes(), "restore points": len(repository.list_points())})
            log_progress(samples[-1])
    thirds = {name: [sample.get(name) for sample in samples] for name in sorted(samples[-1])}
    return {"thirds": thirds, "votes": list_votes(started_at), "kept_writes": cluster.require_all_writes()}
