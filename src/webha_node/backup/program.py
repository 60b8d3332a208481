"""The backup program on a node: ``node.pyz backup UNIT``.

A timer starts it, or a pyinfra run passes it a request as JSON on standard input. On failure it prints a message to
standard error and exits with status 1, or with 3 after a refusal.
"""

import json
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from webha_node import protocol
from webha_node.backup import binlog, coordinator, drill, gate, locks, record, repository, restore, undo
from webha_node.backup.consistency import CONTROL_DIR_NAME
from webha_node.backup.coordinator import Values
from webha_node.site import replacement
from webha_node.site.layout import LayoutError
from webha_node.site.model import list_further_sites
from webha_node.site.release_lock import lock_releases
from webha_node.system import files
from webha_node.system.refusal import ChangeError, ChangeRefusedError, exit_with_error

__all__ = ["Values", "main"]


def main(values: Values) -> None:
    """Run the action requested on standard input, or the scheduled backup if there is no input."""
    text = "" if sys.stdin is None or sys.stdin.isatty() else sys.stdin.read()
    try:
        request = protocol.decode_request(text, ACTIONS) if text.strip() else protocol.RunScheduledBackup()
        ACTIONS[type(request)](values.for_site(request.site), **request.arguments)
    except (repository.BackupError, ChangeError, LayoutError, OSError, ValueError) as error:
        exit_with_error(error)


def run_scheduled_backup(values: Values) -> None:
    """Create a restore point, or stand by while another node does."""
    # Create it early, so that all requests running at the snapshot have passed the gate
    files.ensure_readable_directory(gate.GATE_LOCK_FILE.parent)
    values.staging_area.clean_up_if_idle()  # even if another node makes all further backups
    has_brick = values.staging_area.brick.is_present()  # reading the mount is much slower
    coordinator.run_on_one_node(
        values, ("last", "failed"), lambda: coordinator.create_restore_point(values, ()), is_eligible=has_brick
    )


def run_immediate_backup(values: Values, tags: list[str], is_unserved: bool = False) -> None:
    """Create a restore point on this node now and print its ID."""
    with coordinator.hold_backup_lock(values):
        print(coordinator.create_restore_point(values, tuple(tags), is_unserved=is_unserved))


def close_for_import(values: Values, parts: str, command: str, has_data: bool) -> None:
    """Close the site, save it, and print the point's ID. It stays closed only if it has been saved.

    After an interrupted replacement, the point with the site's last complete state is the one that was saved then.
    """
    root = values.staging_area.root
    with coordinator.hold_backup_lock(values), lock_releases(root), ExitStack() as stack:
        earlier = replacement.read_marker(root)
        point = earlier.saved_point if earlier else ""
        try:
            if has_data and not earlier:
                point = stack.enter_context(undo.close_and_save(values, repository.BEFORE_RESTORE_TAG))
            elif has_data and not point:
                point = coordinator.create_restore_point(values, (repository.BEFORE_RESTORE_TAG,))
        except (repository.BackupError, ChangeError) as error:
            raise ChangeRefusedError(f"nothing was imported, because the site could not be saved: {error}") from error
        replacement.write_marker(root, replacement.Replacement(replacement.IMPORT, parts, command, point))
    print(point)


def initialize_repository(values: Values, second: str = "") -> None:
    """Create the repository if it is missing (printing "made"), and add the password ``second``.

    The repository's location and the fingerprint of the second password are recorded on the volume.
    """
    if not repository.is_initialized():
        repository.run_restic("init", timeout=300)
        print("made")
    # Nobody can type a password that an editor has saved with a byte-order mark.
    password = repository.read_environment()["RESTIC_PASSWORD"]
    for other in sorted({second, password.removeprefix("\ufeff")} - {"", password}):
        repository.add_password(other)
    target = repository.read_environment()["RESTIC_REPOSITORY"]
    if record.read_backup_state(values.control_dir).get("begun", target) != target:
        _forget_former_target(values)
    locks.update_backup_state(
        Path(values.root), begun=target, second=record.fingerprint_password(second) if second else None
    )


def _forget_former_target(values: Values) -> None:
    """Clear each site's record of backups and drills, unless its last restore point has moved along."""
    points = {point.id for point in repository.list_all_restore_points()}
    for site in (values.site, *list_further_sites()):
        last = record.read_backup_state(Path(site.root, CONTROL_DIR_NAME)).get("last")
        if last and last["point"] not in points:
            locks.update_backup_state(Path(site.root), last=None, drill=None, moved_at=time.time())


def print_repository_exists(_: Values) -> None:
    """Print "yes" if this node can see the repository, otherwise "no"."""
    print("yes" if repository.is_initialized() else "no")


def print_restore_points(values: Values) -> None:
    """Print the site's restore points as JSON, oldest first."""
    points = repository.list_restore_points(values.cluster, values.tag)
    print(json.dumps([{**vars(point), "when": point.timestamp} for point in points]))


def run_restore(values: Values, **options: Any) -> None:
    """Restore data from a restore point; see :mod:`webha_node.backup.restore`."""
    restore.restore_from_repository(values, protocol.Restore(**options))
    target, state = repository.read_environment()["RESTIC_REPOSITORY"], record.read_backup_state(values.control_dir)
    if state.get("begun") != target or "last" not in state:
        locks.update_backup_state(Path(values.root), begun=target, restored_at=time.time())


def check_restore(values: Values, **options: Any) -> None:
    restore.require_selected_data(values, protocol.Restore(**options))


def run_immediate_drill(values: Values) -> None:
    """Test the newest restore point on this node now; see :mod:`webha_node.backup.drill`."""
    with locks.hold_lock(locks.DRILL, Path(values.root)):
        drill.run_restore_drill(values)


# The actions that timers and pyinfra runs can request. A request's fields are its handler's arguments.
ACTIONS: dict[type[protocol.BackupRequest], Callable[..., None]] = {
    protocol.RunScheduledBackup: run_scheduled_backup,
    protocol.CreateRestorePoint: run_immediate_backup,
    protocol.CloseForImport: close_for_import,
    protocol.InitializeRepository: initialize_repository,
    protocol.CheckRepository: print_repository_exists,
    protocol.ListRestorePoints: print_restore_points,
    protocol.Restore: run_restore,
    protocol.CheckRestore: check_restore,
    protocol.CheckRestorePoint: restore.require_restore_point,
    protocol.SaveBinlogs: binlog.run_scheduled_binlog_backup,
    protocol.RunDrill: run_immediate_drill,
    protocol.RunScheduledDrill: drill.run_scheduled_drill,
}
