"""One run of a fault: inject it, wait, repair it, wait until the cluster is healthy, and audit the result."""

import subprocess
import time
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any

from lab import disk, limits, visitor
from lab.layout import NODES, LabError
from lab.patience import scale_timeout
from tests.faults import measure, node_commands
from tests.faults.audit import audit
from tests.faults.catalogue import Fault
from tests.faults.fault_actions import NotDoneError, Scene, do_nothing, wait
from tests.faults.ledger import describe_damage
from tests.faults.node_recorder import Recorder, record_nodes
from tests.faults.scenarios import find_active_node
from tests.faults.site import Site, get_application_options
from tests.lab.nodes import ADDRESSES, find_health_problem, pyinfra

SETTLE = 5.0
RECOVERY_TIMEOUT = 240.0
RETURN_WINDOW = 120.0  # seconds after a node returns
_MISSED = "journalctl -q -u corosync -o short-monotonic --no-pager | grep 'A processor failed'"  # all share one clock
_HEAL = "timeout 20 gluster --mode=script volume heal fs_ha statistics heal-count | grep '^Number of entries:'"


@dataclass
class Moments:
    """The times of a run's phases, on the monotonic clock."""

    struck: float = 0.0
    mended: float = 0.0
    whole: float | None = None
    stopped: float = 0.0
    why: str = ""
    said: list[str] = field(default_factory=list)


def run_fault(fault: Fault, site: Site, failover: str, *, observe_return: bool = False) -> dict[str, Any]:
    """Put the cluster through ``fault`` once and return the measurements. Raises NotDoneError if it cannot begin.

    With ``observe_return``, a fault that has ``measures_return`` runs until two minutes after the node's return.
    """
    fault = replace(fault, measures_return=fault.measures_return and observe_return)
    wait(lambda: find_health_problem() == "", RECOVERY_TIMEOUT, "whole before the fault", 1)
    active = find_active_node()
    if active is None:
        raise NotDoneError("nobody, or more than one node, holds the virtual IP")
    node = active if fault.active else next(name for name in ADDRESSES if name != active)
    others = sorted((name for name in ADDRESSES if name != node), key=lambda name: name == active)
    deploy = ("--data", f"failover={failover}") if failover in node_commands.PROFILES else ()
    scene = Scene(node, tuple(others), deploy)
    if fault.prepare is not do_nothing:
        fault.prepare(scene)
        wait(lambda: find_health_problem() == "", RECOVERY_TIMEOUT, "whole when it was prepared", 1)
    moments = Moments()
    disk.sync_disks(*NODES)
    with record_nodes() as recorders, site.client() as requests:
        time.sleep(SETTLE)
        _inject_and_repair(fault, scene, moments)
        window_end = moments.mended + RETURN_WINDOW if fault.measures_return else 0.0
        time.sleep(max(SETTLE, window_end - time.monotonic()))
        moments.stopped = time.monotonic()
    result = _build_result(fault, scene, moments, requests, recorders) | {"failover": failover, "said": moments.said}
    return result if moments.whole is None else result | run_audit(site, moments.said)


def run_audit(site: Site, status_findings: list[str]) -> dict[str, Any]:
    """Return the audit's findings, after the earlier ``status_findings``."""
    # The bricks come first, because the audit's reads may heal files. After a node returns, they take a moment to
    # settle the changes that were interrupted.
    deadline = time.monotonic() + scale_timeout(60)
    while (damage := describe_damage(site.ledger.check_bricks())) and time.monotonic() < deadline:
        time.sleep(2)
    findings = audit(site.latest)
    return {
        "missing": findings.missing,
        "duplicates": findings.duplicates,
        "audit": [*status_findings, *damage, *findings.sentences],
    }


def _inject_and_repair(fault: Fault, scene: Scene, moments: Moments) -> None:
    moments.struck = moments.mended = time.monotonic()
    try:
        fault.strike(scene)
        time.sleep(max(0.0, moments.struck + scale_timeout(fault.lasting) - time.monotonic()))
        if fault.says:
            moments.said = check_status_reports_fault(fault.says, *node_commands.status())
        if fault.mend is not do_nothing:
            moments.mended = time.monotonic()
        fault.mend(scene)
        wait(lambda: find_health_problem() == "", RECOVERY_TIMEOUT, "whole", 0.5)
        wait(_is_healed, fault.healing, "no file waits for healing", 0.5)
        moments.whole = time.monotonic()
    except (NotDoneError, LabError, OSError, subprocess.SubprocessError) as error:
        moments.why = f"{error}: {find_health_problem()}"[:600]


def check_status_reports_fault(expected: str, code: int, text: str) -> list[str]:
    """Return a finding if the status, run during the fault, did not report it."""
    if code == 0:
        return ["while the fault lasted the status found all well"]
    return [] if expected in text else [f"while the fault lasted the status did not say {expected!r}"]


def _build_result(
    fault: Fault, scene: Scene, moments: Moments, requests: list[measure.Request], recorders: dict[str, Recorder]
) -> dict[str, Any]:
    awake = {name: measure.subtract_spans(recorder.held, recorder.still) for name, recorder in recorders.items()}
    start, stop = moments.struck - SETTLE, moments.stopped
    return {
        "fault": fault.name,
        "node": scene.node,
        "began": round(time.time() - time.monotonic() + moments.struck, 1),  # seconds of the epoch
        "outcome": "whole" if moments.whole is not None else f"not whole: {moments.why}",
        **measure.summarize_requests(requests, moments.struck, moments.stopped),
        "return_error_percent": (
            measure.compute_error_percent(requests, moments.mended, moments.mended + RETURN_WINDOW)
            if fault.measures_return
            else None
        ),
        "whole_after_mend_s": None if moments.whole is None else round(moments.whole - moments.mended, 1),
        "mended_after_s": None if fault.mend is do_nothing else round(moments.mended - moments.struck, 1),
        "two_owners_s": round(measure.compute_overlap(awake), 2),
        "two_owners_after_resume_s": round(
            compute_overlap_after_resume(awake, [end for recorder in recorders.values() for _, end in recorder.still]),
            2,
        ),
        "two_served_s": round(measure.compute_dual_serving_time(requests), 2),
        "bound_s": fault.bound,
        "hands": fault.hands,
        "notes": scene.notes,
        "series": measure.count_per_second(requests, moments.struck, start, stop),
        "held_s": {
            name: [[round(moment - moments.struck, 2) for moment in span] for span in recorder.held]
            for name, recorder in recorders.items()
        },
        "noticed_s": node_commands.map_nodes(
            ADDRESSES, lambda name: measure.find_detection_time(node_commands.query_node(name, _MISSED), moments.struck)
        ),
        "missing": {},
        "duplicates": 0,
        "audit": [],
    }


def compute_overlap_after_resume(awake: dict[str, list[measure.Span]], resumed: list[float]) -> float:
    """Return how long two nodes had the virtual IP after the first resume, or 0 if no node was resumed."""
    if not resumed:
        return 0.0
    return measure.compute_overlap(
        {name: measure.subtract_spans(spans, [(0.0, min(resumed))]) for name, spans in awake.items()}
    )


def _is_healed() -> bool:
    counts = node_commands.query_node("nodoha", _HEAL)
    return bool(counts) and all(line.endswith(": 0") for line in counts.splitlines())


_RESTORE = (
    "for p in mariadbd apache2 corosync glusterfsd glusterd glusterfs pacemakerd; do pkill -CONT -x $p; done;"
    "rm -f /var/webha-full /etc/apache2/conf-enabled/zz-broken.conf; systemctl stop webha-hog 2>/dev/null;"
    "f=/usr/lib/ocf/resource.d/heartbeat/IPaddr2; [ ! -e $f.kept ] || mv $f.kept $f;"
    "[ ! -e /root/authkey.kept ] || { mv /root/authkey.kept /etc/corosync/authkey; "
    "systemctl restart corosync pacemaker; };"
    "nft delete table ip webha_evicted; rm -f /run/webha/evict*;"
    "systemctl reset-failed; systemctl start --no-block glusterd corosync pacemaker mariadb; crm_standby -v off"
)


def repair(failover: str) -> str:
    """Restore cables, power and daemons, and deploy again if needed. Return the remaining problem, or ""."""
    visitor.remove_guest(visitor.STRANGER)
    for name in ADDRESSES:
        node_commands.try_lab_command("undrop", name)
        node_commands.try_lab_command("unstall", name)
        with suppress(LabError):
            limits.limit_cpu(node_commands.BY_NAME[name], None)
    node_commands.try_lab_command("up", seconds=600)
    for _ in range(2):
        node_commands.map_nodes(ADDRESSES, lambda name: node_commands.query_node(name, _RESTORE, 120))
        node_commands.query_node("nodoha", "timeout 60 crm_resource --cleanup", 90)
        if _wait_until_healthy():
            return ""
        for name in ADDRESSES:
            node_commands.try_lab_command("cut", name)
            disk.repair_file_system(node_commands.BY_NAME[name])
        node_commands.try_lab_command("up", seconds=600)
    deploy = ("--data", f"failover={failover}") if failover in node_commands.PROFILES else ()
    pyinfra("deploy.py", "-y", *deploy, *get_application_options())
    return "" if _wait_until_healthy() else find_health_problem()


def _wait_until_healthy() -> bool:
    try:
        wait(lambda: find_health_problem() == "", 120, "whole", 1)
    except NotDoneError:
        return False
    return True
