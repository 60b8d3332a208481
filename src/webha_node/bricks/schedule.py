"""The docroot keeper's thread that starts workers, comparisons and help for healing, each in a unit of its own."""

import base64
import fcntl
import sys
import time
from contextlib import suppress
from pathlib import Path

from webha_node import protocol
from webha_node.bricks import comparison, decisions, durability, exchange, record, repair, stalled_heals
from webha_node.bricks.model import Values
from webha_node.bricks.worker import identify_brick_start
from webha_node.gluster import docroot, verification
from webha_node.gluster.healing import LocalBrick
from webha_node.system import files, maintenance
from webha_node.system.commands import run

CONTENTS_INTERVAL_SECONDS, RECHECK_INTERVAL_SECONDS = 7 * 86400, 3600
# Names and sizes are compared as often as these limits allow while that takes 1% of the time.
MIN_NAMES_INTERVAL_SECONDS, MAX_NAMES_INTERVAL_SECONDS, _IDLE_FACTOR = 900, 86400, 100
MAX_REPAIRED_PATHS = 100  # more differences come neither from interrupted changes nor from a local fault
_POLL_SECONDS, _RESTART_SECONDS, _SCHEDULE_SECONDS = 0.5, 5.0, 15.0
_STALL_SECONDS = 45.0  # longer than the time between two attempts to heal
_PAUSE_FACTOR = 3  # an incomplete comparison is repeated after this many times its duration
_UNIT_PROPERTIES = (
    *(f"PartOf={docroot.TIMER_UNIT}", "SyslogIdentifier=webha-bricks", "StandardInput=data"),
    *("Nice=10", "CPUWeight=20", "IOSchedulingClass=idle", "NoNewPrivileges=yes", "PrivateMounts=yes", "UMask=0077"),
    "CapabilityBoundingSet=CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_FSETID CAP_NET_BIND_SERVICE CAP_SYS_ADMIN",
)


class Scheduler:
    """Watches the brick's copy of the exchange folder."""

    def __init__(self, values: Values) -> None:
        self.values = values
        self._started_at: dict[str, float] = {}  # by question
        self._record, self._record_versions = record.Record(), list[Path]()
        self._next_check_at = self._next_stall_check_at = 0.0
        self._stall_detector = stalled_heals.StallDetector(LocalBrick(values.name, values.brick, values.volume))

    def run_forever(self) -> None:
        while True:
            for step in (self.start_workers, self.follow_record, self.start_due_check, self.resume_stalled_healing):
                with suppress(OSError):  # this node has no brick, or its disk fails
                    step()
            time.sleep(_POLL_SECONDS)

    def start_workers(self) -> None:
        for question in self.values.local_exchange_dir.glob(f"job-*.{self.values.name}.question"):
            if time.monotonic() > self._started_at.get(question.name, -_RESTART_SECONDS) + _RESTART_SECONDS:
                self._started_at[question.name] = time.monotonic()
                _start_unit(question.name.partition(".")[0], protocol.AnswerBrickQuestion(question.name))

    def follow_record(self) -> None:
        """Mark the brick while it is in doubt, so that neither Apache nor a recovery trusts it."""
        versions = record.list_versions(self.values.local_exchange_dir)
        if versions == self._record_versions and self._record != record.Record():
            return
        self._record = record.read_record(self.values.local_exchange_dir)
        if self.values.name in self._record.doubted_nodes:
            files.write_atomically(verification.DOUBT_MARKER_PATH, "")
        elif self._record != record.Record():
            verification.DOUBT_MARKER_PATH.unlink(missing_ok=True)
        self._record_versions = versions

    def start_due_check(self) -> None:
        if time.monotonic() < self._next_check_at:
            return
        self._next_check_at, values = time.monotonic() + _SCHEDULE_SECONDS, self.values
        if not Path(values.brick, ".webha-release").exists() or maintenance.is_enabled():
            return  # the volume has no site yet, or an administrator works on it
        is_due = are_names_due(self._record, values) or are_contents_due(self._record)
        # The first comparison creates the exchange folder. If several nodes create a folder at the same instant,
        # Gluster can leave it damaged on one brick, and never heals that (posix_lookup, "stale gfid handle").
        if self._record == record.Record() and values.name != min(values.read_brick_nodes().values(), default=""):
            is_due = False
        if durability.needs_attribute(Path(values.brick)):
            _start_unit("check", protocol.MakeBrickSynchronous())
        elif is_due and not comparison.find_offline_nodes(values.read_brick_nodes().values()):
            _start_unit("check", protocol.RunScheduledComparison())

    def resume_stalled_healing(self) -> None:
        if time.monotonic() < self._next_stall_check_at:
            return
        self._next_stall_check_at = time.monotonic() + _STALL_SECONDS
        is_due = self._stall_detector.detect_stall() and not maintenance.is_enabled()
        if is_due and not comparison.find_offline_nodes(self.values.read_brick_nodes().values()):
            _start_unit("heal", protocol.ResumeHealing())


def are_names_due(stored: record.Record, values: Values) -> bool:
    longest = RECHECK_INTERVAL_SECONDS if stored.differences else MAX_NAMES_INTERVAL_SECONDS
    interval = min(max(_IDLE_FACTOR * stored.comparison_seconds, MIN_NAMES_INTERVAL_SECONDS), longest)
    has_restarted = stored.boots.get(values.name) != identify_brick_start(values.volume)
    return has_restarted or abs(time.time() - stored.compared_at) > interval


def are_contents_due(stored: record.Record) -> bool:
    return abs(time.time() - stored.contents_at) > CONTENTS_INTERVAL_SECONDS


def run_scheduled_comparison(values: Values) -> None:
    """Run the comparison that is due, unless another node does. Raises OSError or ChangeError."""
    with suppress(BlockingIOError), exchange.hold_lock(values.exchange_dir, "schedule", fcntl.LOCK_NB):
        exchange.remove_abandoned_files(values.exchange_dir)
        stored, started_at = record.read_record(values.exchange_dir), time.monotonic()
        if are_names_due(stored, values):
            result = _compare_and_repair(values)
        elif are_contents_due(stored):
            result = comparison.compare_bricks(values)
            if not result.absent:  # otherwise, all files would be read in vain
                result = comparison.compare_bricks(values, with_contents=True)
        else:
            return
        print(f"{len(result.differences)} paths differ, and {result.healing} are healing. {result.describe_absence()}")
        if not result.is_complete:
            time.sleep(min(_PAUSE_FACTOR * (time.monotonic() - started_at), RECHECK_INTERVAL_SECONDS))


def _compare_and_repair(values: Values) -> comparison.Comparison:
    """Compare names and sizes, and settle the cases that need no choice by the owner."""
    with exchange.hold_lock(values.exchange_dir, "repair"):
        stored, started_at = record.read_record(values.exchange_dir), time.monotonic()
        result = comparison.compare_bricks(values)
        seconds = time.monotonic() - started_at
        if winners := _choose_automatic_winners(stored, result):
            repair.replace_losers(values, result.differences, winners)
            result = comparison.compare_bricks(values)
        if result.is_complete:
            with record.edit_record(values.exchange_dir) as stored:
                stored.boots, stored.was_equal = result.boots, not result.differences
                stored.comparison_seconds = round(seconds, 1)
    return result


def _choose_automatic_winners(stored: record.Record, result: comparison.Comparison) -> dict[str, str]:
    if result.absent:
        return {}
    winners = decisions.choose_winners(result.differences)
    if result.is_durable:
        winners |= decisions.choose_against_damaged_copies(result.differences)
        if stored.was_equal and result.boots != stored.boots:
            winners |= decisions.choose_after_interruption(result.differences)
    return winners if len(winners) <= MAX_REPAIRED_PATHS else {}


def _start_unit(name: str, request: protocol.BrickRequest) -> None:
    """Run the request in a transient unit. systemd refuses that while a unit of this name runs."""
    standard_input = base64.b64encode(request.encode().encode()).decode()
    result = run(
        *("systemd-run", "--quiet", "--collect", f"--unit=webha-bricks-{name}", "--description=Check the bricks"),
        *(f"--property={setting}" for setting in (*_UNIT_PROPERTIES, f"StandardInputData={standard_input}")),
        *(sys.executable, "-Iu", sys.argv[0], request.program),
        seconds=30,
    )
    if result.returncode != 0 and "already" not in result.stderr:
        print(f"cannot start webha-bricks-{name}: {result.stderr.strip()}", flush=True)
