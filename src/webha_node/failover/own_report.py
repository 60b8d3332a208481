"""This node's report to the other guards. Apart from the disk probe's thread, nothing here waits for a faulty part."""

import threading
import time
from dataclasses import replace

from webha_node.failover import vitals
from webha_node.failover.eviction_rules import DATABASE_STALLS, PROOF_SECONDS, Report
from webha_node.gluster import former_port, heal_pause, verification
from webha_node.system import maintenance, readiness
from webha_node.system.readiness import ReadinessReport

BUSY_HOLD_SECONDS = 10.0
_PROBED_FOLDERS = ("/var/lib/mysql", "/var/log")
_COMPLETE_STATES = ("Synced", "Donor/Desynced")  # a donor may be the one that the faulty node keeps waiting


class OwnReporter:
    """The source of this node's reports."""

    def __init__(self, name: str, volume: str, brick: str) -> None:
        self._name, self._volume, self._brick = name, volume, brick
        self._disk = vitals.DiskProbe((*_PROBED_FOLDERS, f"{brick}/.glusterfs"))
        self._cpu, self._meter = vitals.CpuProbe(), vitals.WorkMeter()
        self._started_at, self._busy_until = time.monotonic(), 0.0

    def start(self) -> None:
        threading.Thread(target=self._disk.probe_forever, daemon=True).start()

    def build_report(self, now: float, lateness: float, *, is_thorough: bool, is_shut_out: bool) -> Report:
        """``is_thorough`` adds what the nodes need only to decide on an eviction."""
        findings = readiness.read_report(PROOF_SECONDS)
        started_at = self._disk.started_at or now
        waited, slow_seconds = now - started_at, now - (self._disk.slow_since or started_at)
        is_measured = is_thorough or slow_seconds >= vitals.FAST_WRITE_SECONDS
        rate = self._meter.measure_rate(self._disk.device, now) if is_measured else vitals.Work()
        has_backlog = waited >= vitals.FAST_WRITE_SECONDS and waited < self._disk.estimate_backlog_seconds()
        self._busy_until = now + BUSY_HOLD_SECONDS if rate.is_busy or has_backlog else self._busy_until
        symptoms = {} if has_backlog else vitals.find_disk_symptoms(waited, slow_seconds, rate)
        symptoms |= self._cpu.find_symptoms(now, lateness, insists=is_shut_out)
        if findings and findings.applier_stalled_at:
            symptoms[DATABASE_STALLS] = now - findings.applier_stalled_at
        report = Report(
            symptoms,
            proves_readiness=findings is not None or now - self._started_at < PROOF_SECONDS,
            is_held_up=bool(findings and findings.is_volume_slow),
            outliers={name: now - since for name, since in findings.outliers.items()} if findings else {},
            is_busy=not is_thorough or now < self._busy_until,
        )
        if symptoms:  # the disk must not be read
            return replace(report, obstacle="it has trouble too")
        report = replace(report, is_short_of_space=heal_pause.is_short_of_space(self._brick))
        if not is_thorough:
            return report
        is_banned = bool(findings and findings.is_behind) or self._name in maintenance.read_out_of_service_nodes()
        return replace(report, obstacle=_find_obstacle(findings), pending=self._read_heals(), may_serve=not is_banned)

    def _read_heals(self) -> dict[str, int] | None:
        heals = verification.read_own_heals()
        is_current = time.time() - heals.counted_at < verification.MAX_REPORT_AGE_SECONDS
        return dict(heals.pending) if is_current and former_port.find_brick_process(self._volume) else None


def _find_obstacle(findings: ReadinessReport | None) -> str:
    if findings is None:
        return "webha-ready does not report"
    status, state = (findings.galera.get(f"wsrep_{name}") for name in ("cluster_status", "local_state_comment"))
    if status != "Primary" or state not in _COMPLETE_STATES:
        return "its database is not synced"
    return "maintenance mode is on" if maintenance.is_enabled() else ""
