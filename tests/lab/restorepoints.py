"""Shared helpers for the tests of restore points."""

import json
import re
import shlex
from collections.abc import Iterator
from typing import Any

from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.faults.saving_client import clear, prepare
from tests.lab.nodes import DOCROOT, ROOT, Run, converge, lab, on
from webha.backup.manifest import BACKUP_TIMER
from webha.ground.manifest import UNIT_DIR

DRUPAL_SQL = "mariadb -N -B drupal -e"
CONFIRM = ("--data", "confirm=hacloud")
# Backup options that also enable binary logs, which the saved cluster does not have.
BINLOG_OPTIONS = (*TARGET_OPTIONS, "--data", "galera_binlog=True", "--data", "backup_log_minutes=1")


def prepare_backup_target() -> None:
    """Create an empty backup target that all nodes share, and a page that writes data."""
    on("nodoha", f"rm -rf {TARGET} {DOCROOT}/.webha-backup; mkdir {TARGET}")
    prepare()


def provide_backup_target() -> Iterator[None]:
    """Fixture body: prepare the backup target and the page, and remove them afterwards."""
    prepare_backup_target()
    yield
    clear()
    on("nodoha", f"rm -rf {TARGET} {DOCROOT}/.webha-backup")
    converge("tasks/backups.py", "tasks/watch.py")  # the other tests have their points on the volume


def backdate_backup_schedule() -> None:
    """Make the schedule two hours older. In its first hour, the status does not ask for a drill."""
    timer = f"{UNIT_DIR}/{BACKUP_TIMER}"
    on("nodoha", f"touch -r {timer} -d '-2 hours' {timer}")


def status(data: tuple[str, ...] = TARGET_OPTIONS) -> dict[str, Any]:
    output = lab(
        "run",
        "sh",
        "-c",
        (
            f"pyinfra inventory.py tasks/status.py {shlex.join(data)} --data report=/tmp/webha-points.json >&2; "
            "cat /tmp/webha-points.json"
        ),
    )
    return dict(json.loads(output)["layers"]["backup"])


def parse_restore_point_id(run: Run) -> str:
    match = re.search(r"restore point ([0-9a-f]{8,}), made on", run.text)
    assert match is not None, run.text[-3000:]
    return match[1]


def hash_site_files() -> str:
    """Return the checksum of every file on the volume that a restore must reproduce."""
    exclusions = (
        "! -name '.*' ! -name 'settings*' ! -path './.webha-backup/*' ! -path './.webha-releases/*.sql.gz' "
        "! -path './.webha-bricks/*' "  # the comparisons of the bricks describe the machines, not the site
        "! -path './.webha-state/*'"  # nor do restore points hold the cluster's own state, such as its traffic records
    )
    return on("nodoha", f"cd {DOCROOT}; find . -type f {exclusions} -print0 | sort -z | xargs -0 sha256sum")


def keep_only_backup_password() -> None:
    """Simulate the loss of the control machine: delete all secrets except the repository's password."""
    for path in (ROOT / "secrets").glob("*"):
        if path.name != "backup_password":
            path.unlink()
