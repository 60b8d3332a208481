"""The facts that report the backup state and the restore points, as seen from one node."""

import json
from dataclasses import replace
from shlex import quote
from typing import Any, ClassVar

from webha.backup.listing import LIST_SCRIPT, Listing, parse_listing
from webha.backup.manifest import BACKUP_TIMER, LOGS_TIMER
from webha.backup.state import BackupFailure, BackupState, BinlogBackup, DrillResult, LastBackup
from webha.backup.target import is_remote_target
from webha.ground import probe
from webha.ground.fact import ANY_EXIT_STATUS, Probe
from webha.ground.manifest import UNIT_DIR
from webha.ground.volume import build_enter_script
from webha_node.backup.consistency import CONTROL_DIR_NAME
from webha_node.backup.record import CHECKSUMS_FILE_NAME, STATE_FILE_NAME
from webha_node.backup.staging import BACKUP_WORK_DIR, STAGING_DIR, STAGING_LOCK_FILE
from webha_node.monitor.watch.checks import JOB_PATTERN
from webha_node.system.disk_space import compute_reserve
from webha_node.system.sites import get_site_path


class RestorePoints(Probe[BackupState]):
    """The backup history and the state of the backup target, as seen from this node.

    Returns a :class:`webha.backup.state.BackupState` and needs root. The repository itself is not opened, because that
    needs its password and takes time.

    + root: the docroot, where the volume is mounted
    + target: the location of the repository (``backup_target``)
    """

    statuses: ClassVar = {"writable": (1,), "installed": (1,)}

    def command(self, root: str, target: str) -> str:
        quoted_target, enter_volume = quote(target), build_enter_script(root)
        classify_target = (
            f"timeout 5 test -d {quoted_target}; there=$?; [ $there -le 1 ] || exit 1; if [ $there = 1 ]; then echo "
            f'absent; elif timeout 5 test -e {quoted_target}/config; then echo repository; elif [ -z "$(timeout 5 ls '
            f"-A {quoted_target} | grep -vx 'lost+found')\" ]; then echo empty; else echo filled; fi"
        )
        state = (
            f"{enter_volume}; [ ! -e {CONTROL_DIR_NAME}/{STATE_FILE_NAME} ] || cat {CONTROL_DIR_NAME}/{STATE_FILE_NAME}"
        )
        timer = f"{UNIT_DIR}/{get_site_path(BACKUP_TIMER, root)}"
        installed = f"( {_build_scratch_script(root)} ); stat -c 'scheduled %Y' {timer} 2>/dev/null"
        installed = f"stat -c 'logs %Y' {UNIT_DIR}/{LOGS_TIMER} 2>/dev/null; {installed}"
        parts = {
            "state": state,
            "target": classify_target,
            "full": f"[ ! -d {quoted_target} ] || timeout 5 df -P {quoted_target} | awk 'NR > 1 {{ print $5 }}'",
            "writable": f"timeout 5 test -w {quoted_target}",
            "installed": installed,
        }
        if is_remote_target(target):  # querying it would need its credentials and a network that may hang
            parts |= {"target": "echo remote", "full": "true", "writable": "true"}
        return probe.build_script(parts)

    def answer(self, answers: probe.Answers) -> BackupState:
        """Parse the probe's output. Raises an exception if the state file has an unexpected format."""
        stored_state = json.loads(answers["state"].text or "{}")
        full = answers["full"].text.strip().rstrip("%")
        local_state = dict(line.partition(" ")[::2] for line in answers["installed"].lines)
        return BackupState(
            last=_build_dataclass(LastBackup, stored_state.get("last")),
            failed=_build_dataclass(BackupFailure, stored_state.get("failed")),
            drill=_build_dataclass(DrillResult, stored_state.get("drill")),
            target=answers["target"].lines[-1],
            full=int(full) if full else None,
            writable=answers["writable"].ok,
            installed=answers["installed"].ok,
            logs={name: _build_dataclass(BinlogBackup, entry) for name, entry in stored_state.get("logs", {}).items()},
            begun=str(stored_state.get("begun", "")),
            second=str(stored_state.get("second", "")),
            restored_at=float(stored_state.get("restored_at", 0)),
            moved_at=float(stored_state.get("moved_at", 0)),
            activity=local_state.get("activity", ""),
            usable_bytes=_parse_usable_bytes(local_state["disk"]) if "disk" in local_state else None,
            is_timer_stopped="inactive" in local_state,
            is_staged="staged" in local_state,
            logs_scheduled_at=float(local_state.get("logs", 0)),
            scheduled_at=float(local_state.get("scheduled", 0)),
        )


def _build_scratch_script(root: str) -> str:
    lock, checksums = get_site_path(STAGING_LOCK_FILE, root), get_site_path(STAGING_DIR, root) / CHECKSUMS_FILE_NAME
    return (
        f'[ ! -e {lock} ] || flock -ns {lock} true || echo "activity $(cat {lock})"; '
        f"[ ! -e {checksums} ] || echo staged; "
        f"systemctl is-active {get_site_path(BACKUP_TIMER, root)} 2>/dev/null | grep -x inactive; "
        f"! pgrep -U0 -f '{JOB_PATTERN}' >/dev/null || exit 0; "  # a running job's data would count twice
        f"stat -f -c 'disk %S %b %a' {BACKUP_WORK_DIR} {BACKUP_WORK_DIR.parent} 2>/dev/null | head -n 1"
    )


def _parse_usable_bytes(disk: str) -> int:
    block_bytes, total_blocks, free_blocks = map(int, disk.split())
    return free_blocks * block_bytes - compute_reserve(total_blocks * block_bytes)


class RepositoryListing(Probe[Listing]):
    """The restore points of all sites in the repository that this node is set up to use.

    Returns a :class:`webha.backup.listing.Listing` and needs root. It is empty if the repository cannot be opened.

    + until: a time in the node's time zone, to convert into seconds since the epoch
    """

    statuses: ClassVar = {"snapshots": ANY_EXIT_STATUS, "until": (1,)}

    def command(self, until: str = "") -> str:
        return probe.build_script(
            {"snapshots": LIST_SCRIPT, "until": f"date -d {quote(until)} +%s" if until else "false"}
        )

    def answer(self, answers: probe.Answers) -> Listing:
        if not answers["snapshots"].ok:
            return Listing()
        until = float(answers["until"].text) if answers["until"].ok else None
        return replace(parse_listing(answers["snapshots"].lines), until=until)


def _build_dataclass(cls: Any, values: dict[str, Any] | None) -> Any:
    return (
        None if values is None else cls(**{name: values[name] for name in cls.__dataclass_fields__ if name in values})
    )
