"""The backup state that a node reports."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from webha.ground.conversions import JsonSerializable


@dataclass(frozen=True)
class LastBackup(JsonSerializable):
    """The summary of the latest restore point.

    + point: the restore point's ID
    + node: the node that created it
    + at: when the backup finished, in seconds since the epoch
    + when: when the snapshot was taken, in seconds since the epoch
    + why: why database and files are from different moments; empty if they are consistent
    + seconds: the duration of the backup
    + added: the bytes that it added to the repository
    + files: the number of files in it
    + rows: the number of database rows in it
    + size: the size of its files and dump in bytes
    + staged_bytes: the space that its files take on a node; 0 before version 0.6.0
    + scratch_bytes: the further space that a restore or a drill of it needs; 0 before version 0.6.0
    + doubt: why its files could not be verified against the other bricks; empty if they were
    + prune_error: why the expired restore points could not be removed; empty if nothing failed
    """

    point: str
    node: str
    at: float
    when: float
    why: str
    seconds: float
    added: int
    files: int
    rows: int
    size: int
    staged_bytes: int = 0
    scratch_bytes: int = 0
    doubt: str = ""
    prune_error: str = ""


@dataclass(frozen=True)
class BackupFailure(JsonSerializable):
    """The latest failed backup since the last successful one: its time, node and reason."""

    at: float
    node: str
    why: str


@dataclass(frozen=True)
class DrillResult(JsonSerializable):
    """The result of the latest restore drill. ``why`` is the reason it failed, or empty on success."""

    at: float
    node: str
    why: str
    seconds: float
    point: str | None = None


@dataclass(frozen=True)
class BinlogBackup(JsonSerializable):
    """The state of one node's binary log backup.

    + at: the saved logs contain everything committed up to this time (seconds since the epoch)
    + why: why the latest attempt failed; empty if it succeeded
    """

    at: float
    why: str


@dataclass(frozen=True)
class BackupState(JsonSerializable):
    """The backup history stored on the volume, and the state of the target as this node sees it."""

    last: LastBackup | None
    failed: BackupFailure | None
    drill: DrillResult | None
    target: str  # "repository", "empty", "filled" (with other files), "absent" or "remote" (not queried)
    full: int | None  # disk usage of the target in per cent
    writable: bool  # root can write to the target
    installed: bool  # the backup timer is installed on this node
    logs: Mapping[str, BinlogBackup] = field(default_factory=dict)
    begun: str = ""  # the target in which the cluster last created or found its repository
    second: str = ""  # fingerprint of the repository's second password (part of its SHA-256)
    activity: str = ""  # such as "making a backup", if this node is doing that now
    usable_bytes: int | None = None  # the space that a restore may use on this node
    is_staged: bool = False  # this node has the site's staged files
    scheduled_at: float = 0.0  # when the site's timer was installed on this node
    logs_scheduled_at: float = 0.0  # the same for the timer of the binary logs
    is_timer_stopped: bool = False
    restored_at: float = 0.0  # when the site was restored without having made a restore point itself
    moved_at: float = 0.0  # when the target last changed to one that lacks the site's last restore point
