"""Check the alerts: one when a fault begins, one when it ends, and none while a healthy cluster is under load."""

import argparse
import json
import shutil
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import Any

from lab import visitor
from lab.patience import get_timeout_factor
from tests.faults import measure, node_commands, report
from tests.faults.catalogue import FAULTS
from tests.faults.fault_actions import NotDoneError, Scene, do_nothing, wait
from tests.faults.fault_series import run_fault_with_repair, save_result
from tests.faults.site import RATE, Site
from tests.lab.alert_recipients import AlertRecipients, settings, wait_until_nodes_can_alert
from tests.lab.nodes import ADDRESSES, converge, everywhere
from tests.lab.prometheus import METRICS_OPTIONS, PORTS, UNITS, Prometheus
from webha_node.monitor.alerts import peers

RECEIVER_ADDRESS = visitor.VISITOR.address.partition("/")[0]  # dropping all of a node's packets also cuts these off
DEPLOY = (*settings(RECEIVER_ADDRESS), *METRICS_OPTIONS, "--data", "status_page=true")
ALL_OFF = ("power-cut-all", "shutdown-all")  # no node can send an alert, so the heartbeat stops
OFF = 90.0  # seconds
# The catalogue repairs these faults, but they need no administrator.
NEEDS_NOBODY = {
    "standby-active": "announced",
    "shutdown-active": "in order, and on again as soon as after a reboot",
    "shutdown-passive": "in order, and on again as soon as after a reboot",
    "paused-2s-active": "goes on by itself",
    "paused-10s-active": "goes on by itself",
    "packet-loss-active": "what is lost is sent again",
    "apache-hung-active": "Pacemaker starts it anew",
    "fpm-hung-active": "systemd restarts it",
    "memory-exhausted-active": "the kernel ends who takes it",
}
# These last until an alert is sent. The cluster recovers from the others by itself, mostly too soon for an alert.
NEEDS_A_PERSON = {name for name, entry in FAULTS.items() if entry.mend is not do_nothing} - {*ALL_OFF, *NEEDS_NOBODY}
MIN_DURATION = 60.0  # minimum duration in seconds: a node without quorum alerts later than the others
ALERT_TIMEOUT = 240.0  # seconds without a message
LONGER_ALERT_TIMEOUTS = {"corosync-key-differs-passive": 720.0}  # it left cleanly, as for a reboot
ALL_CLEAR, AFTER = 600.0, 25.0  # seconds to wait for the recovery message, and for later messages
# A problem that recurs within an hour delays its recovery message, and repeated failovers raise their own alert. The
# nodes also share this history with each other.
CLEAR_HISTORY = (
    "systemctl stop webha-watch",
    f"rm -f /var/lib/webha/alerts /var/lib/webha/failovers; attrd_updater -n {peers.REPORT_ATTRIBUTE} -p -D; sleep 1",
    "systemctl start webha-watch; sleep 5",
)
CPU = f"for unit in webha-watch {UNITS}; do systemctl show -p CPUUsageNSec --value $unit; done"


def measure_healthy_period(
    minutes: float, site: Site, people: AlertRecipients, prometheus: Prometheus
) -> dict[str, Any]:
    """Return the false alerts and the monitoring's CPU use, while a client and Prometheus query a healthy cluster."""
    since, before = _clear_alert_history(), _read_cpu_seconds()
    with site.client() as requests:
        time.sleep(minutes * 60)
    seconds, after = time.time() - since, _read_cpu_seconds()
    result = measure.summarize_requests(requests, requests[0].begin, requests[-1].begin)
    return {
        "minutes": round(seconds / 60, 1),
        "requests": result["requests"],
        "errors": result["errors"],
        "false": [message["body"]["summary"] for message in people.got("url", since)] + prometheus.fired(since),
        "no_sign_of_life_s": _find_longest_silence(people, since),
        "percent_of_a_processor": {
            name: round((after[name] - spent) / seconds * 100, 2) for name, spent in before.items()
        },
    }


def run_fault_with_alerts(name: str, site: Site, people: AlertRecipients, prometheus: Prometheus) -> dict[str, Any]:
    """Run the fault, and return the alerts that it caused."""
    original, since = FAULTS[name], time.time()

    def prepare(scene: Scene) -> None:
        nonlocal since
        scene.deploy += DEPLOY  # a fault's own run would turn the alerts off
        original.prepare(scene)  # which may be a fault of its own
        since = _clear_alert_history()

    def strike(scene: Scene) -> None:
        original.strike(scene)
        if name in ALL_OFF:
            time.sleep(OFF)
        elif name in NEEDS_A_PERSON:
            with suppress(NotDoneError):
                wait(
                    lambda: not _is_all_clear(people, since),
                    LONGER_ALERT_TIMEOUTS.get(name, ALERT_TIMEOUT),
                    "a message",
                    1,
                )

    lasting = MIN_DURATION if name in NEEDS_A_PERSON else original.lasting
    record = run_fault_with_repair(
        replace(original, prepare=prepare, strike=strike, lasting=lasting),
        site,
        node_commands.detect_failover_profile(),
    )
    began = record.get("began", since)
    _wait_for_last_alert(people, began)
    repaired_at = began + (record.get("mended_after_s") or 0.0)
    with suppress(NotDoneError):
        wait(lambda: bool(people.got("alive", began)), OFF, "a sign of life", 1)
    return {
        "outcome": record["outcome"],
        "gap_s": record.get("gap_s"),
        "messages": [
            {
                "kind": message["body"]["kind"],
                "after_s": round(message["at"] - began),
                "after_mend_s": round(message["at"] - repaired_at),
                "summary": message["body"]["summary"],
            }
            for message in people.got("url", began)
        ],
        "mails": len(people.got("mail", began)),
        "prometheus": prometheus.fired(began),
        "signs_of_life": len(people.got("alive", began)),
        "no_sign_of_life_s": _find_longest_silence(people, began),
    }


def has_expected_alerts(name: str, result: dict[str, Any]) -> bool:
    """Return whether both the alert and the recovery message were sent, or none was sent and none was needed."""
    if not result["signs_of_life"] or result["outcome"].startswith("not begun"):
        return False  # the receiver was down or no fault was injected, so silence proves nothing
    if name in ALL_OFF and result["no_sign_of_life_s"] < OFF:
        return False
    kinds = [message["kind"] for message in result["messages"]]
    return kinds == ["problem", "over"] or (not kinds and name not in NEEDS_A_PERSON)


def _clear_alert_history() -> float:
    """Clear the cluster's alert history, and return the current Unix time."""
    wait_until_nodes_can_alert()
    for step in CLEAR_HISTORY:
        everywhere(step)
    return time.time()


def _wait_for_last_alert(people: AlertRecipients, since: float) -> None:
    """Wait until no more alerts arrive, including those of a node that has just booted."""
    received = None
    while received != people.got("url", since):
        with suppress(NotDoneError):
            wait(lambda: _is_all_clear(people, since), ALL_CLEAR, "the all-clear", 1)
        received = people.got("url", since)
        time.sleep(AFTER)
        wait_until_nodes_can_alert()


def _read_cpu_seconds() -> dict[str, float]:
    """Return each node's CPU seconds for alerts, metrics and the status page, from their control groups."""
    outputs = everywhere(CPU)
    return {name: sum(map(int, lines.split())) / 1e9 for name, lines in outputs.items()}


def _find_longest_silence(people: AlertRecipients, since: float) -> int:
    """Return the longest time without a heartbeat, in seconds."""
    moments = since, *(message["at"] for message in people.got("alive", since)), time.time()
    return round(max(after - before for before, after in pairwise(moments)))


def _is_all_clear(people: AlertRecipients, since: float) -> bool:
    """Return whether no alert is open."""
    return [message["body"]["kind"] for message in people.got("url", since)][-1:] != ["problem"]


def main() -> int:
    """Run the selected faults. The last line of the output is one JSON object."""
    parser = argparse.ArgumentParser(prog="script/bench alerts")
    parser.add_argument("names", nargs="*", metavar="NAME", help="default: all of the catalogue, two hours and a half")
    parser.add_argument("--healthy", type=float, default=60, metavar="MINUTES", help="last, with nothing wrong; 0: not")
    parser.add_argument("--rate", type=float, default=RATE, help="requests a second, every other one a write")
    parser.add_argument("--no-faults", action="store_true", help="the healthy minutes alone")
    parser.add_argument("--json", type=Path, metavar="FILE", help="keep the result there, from the first part on")
    arguments = parser.parse_args()
    if unknown := sorted(set(arguments.names) - set(FAULTS)):
        parser.error(f"no fault {', '.join(unknown)}; there are {', '.join(FAULTS)}")
    if not shutil.which("prometheus"):
        parser.error("Prometheus is not installed: script/setup --tests")
    folder = Path(tempfile.mkdtemp(prefix="webha-told-"))
    result_file = arguments.json or folder / "result.json"
    print(f"told: kept in {result_file}", file=sys.stderr)
    # The machine's speed now: later a fault's own load would be measured.
    result: dict[str, Any] = {
        "machine": report.describe_machine(),
        "slowness": get_timeout_factor(),
        "rate": arguments.rate,
        "healthy": {},
        "faults": {},
    }
    converge("deploy.py", *DEPLOY)
    with ExitStack() as end:
        visitor.connect_guest()
        end.callback(visitor.remove_guest)
        people = AlertRecipients(folder / "got", visitor.VISITOR_NAMESPACE, RECEIVER_ADDRESS)
        site, prometheus = Site(arguments.rate), Prometheus(folder)
        for step in (people.leave, prometheus.leave, site.clear):
            end.callback(step)
        site.prepare()
        prometheus.wait_for(len(ADDRESSES) * len(PORTS))
        for name in () if arguments.no_faults else arguments.names or FAULTS:
            result["faults"][name] = run_fault_with_alerts(name, site, people, prometheus)
            print(json.dumps({name: result["faults"][name]}), file=sys.stderr, flush=True)
            save_result(result_file, result)
        if arguments.healthy:
            result["healthy"] = measure_healthy_period(arguments.healthy, site, people, prometheus)
            save_result(result_file, result)
    print(json.dumps(result))
    is_correct = all(has_expected_alerts(name, result) for name, result in result["faults"].items())
    return 0 if is_correct and not result["healthy"].get("false") else 1


if __name__ == "__main__":
    sys.exit(main())
