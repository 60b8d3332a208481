"""Whom the cluster calls: for each fault one message when it begins and one when it is over, and nobody in healthy
hours under load.
"""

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
from tests.faults import measure, reach, report
from tests.faults.acts import NotDoneError, Scene, nothing, wait
from tests.faults.catalogue import FAULTS
from tests.faults.course import once, save
from tests.faults.site import RATE, Site
from tests.lab.alert_recipients import People, all_speak, settings
from tests.lab.nodes import ADDRESSES, converge, everywhere
from tests.lab.prometheus import ON, PORTS, UNITS, Prometheus
from webha_node.monitor.alerts import peers

PEOPLE = visitor.VISITOR.address.partition("/")[0]  # a node that loses its packets to all loses those to them, too
DEPLOY = (*settings(PEOPLE), *ON, "--data", "status_page=true")
ALL_OFF = ("power-cut-all", "shutdown-all")  # no node can tell that: the sign of life stays away
OFF = 90.0  # seconds
# The catalogue puts an end to these, but not as a person who was called.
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
# These last until somebody is told. The cluster ends all others by itself, mostly too soon for a message.
NEEDS_A_PERSON = {name for name, one in FAULTS.items() if one.mend is not nothing} - {*ALL_OFF, *NEEDS_NOBODY}
LEAST = 60.0  # seconds that they last in any case: a node without a majority speaks later than the others
MISSED = 240.0  # seconds without a message
MISSED_LATER = {"corosync-key-differs-passive": 720.0}  # it left in order, as for a reboot
ALL_CLEAR, AFTER = 600.0, 25.0  # seconds for it, and for what may come after it
# What has come and gone within the hour is over later, and an address that moves for each fault is restless.
# The nodes learn both from each other, too.
FORGET = (
    "systemctl stop webha-watch",
    f"rm -f /var/lib/webha/alerts /var/lib/webha/failovers; attrd_updater -n {peers.REPORT_ATTRIBUTE} -p -D; sleep 1",
    "systemctl start webha-watch; sleep 5",
)
CPU = f"for unit in webha-watch {UNITS}; do systemctl show -p CPUUsageNSec --value $unit; done"


def healthy(minutes: float, site: Site, people: People, prometheus: Prometheus) -> dict[str, Any]:
    """Return what was told and what it cost while nothing was wrong, a client read and wrote, and Prometheus asked."""
    since, before = _begin(), _spent()
    with site.client() as requests:
        time.sleep(minutes * 60)
    seconds, after = time.time() - since, _spent()
    seen = measure.summary(requests, requests[0].begin, requests[-1].begin)
    return {
        "minutes": round(seconds / 60, 1),
        "requests": seen["requests"],
        "errors": seen["errors"],
        "false": [one["body"]["summary"] for one in people.got("url", since)] + prometheus.fired(since),
        "no_sign_of_life_s": _silence(people, since),
        (
"percent_of_a_processor"
): {name: round((after[name] - spent) / seconds * 100, 2) for name, spent in before.items()},
    }  # fmt: skip


def fault(name: str, site: Site, people: People, prometheus: Prometheus) -> dict[str, Any]:
    """Put the cluster through the fault; return what was told of it."""
    known, since = FAULTS[name], time.time()

    def prepare(scene: Scene) -> None:
        nonlocal since
        scene.deploy += DEPLOY  # a fault's own run would turn the alerts off
        known.prepare(scene)  # which may be a fault of its own
        since = _begin()

    def strike(scene: Scene) -> None:
        known.strike(scene)
        if name in ALL_OFF:
            time.sleep(OFF)
        elif name in NEEDS_A_PERSON:
            with suppress(NotDoneError):
                wait(lambda: not _all_clear(people, since), MISSED_LATER.get(name, MISSED), "a message", 1)

    lasting = LEAST if name in NEEDS_A_PERSON else known.lasting
    one = once(replace(known, prepare=prepare, strike=strike, lasting=lasting), site, reach.failover())
    began = one.get("began", since)
    _hear_out(people, began)
    mended = began + (one.get("mended_after_s") or 0.0)
    with suppress(NotDoneError):
        wait(lambda: bool(people.got("alive", began)), OFF, "a sign of life", 1)
    return {
        "outcome": one["outcome"],
        "gap_s": one.get("gap_s"),
        "messages": [
            {
                "kind": got["body"]["kind"],
                "after_s": round(got["at"] - began),
                "after_mend_s": round(got["at"] - mended),
                "summary": got["body"]["summary"],
            }
            for got in people.got("url", began)
        ],
        "mails": len(people.got("mail", began)),
        "prometheus": prometheus.fired(began),
        "signs_of_life": len(people.got("alive", began)),
        "no_sign_of_life_s": _silence(people, began),
    }


def told_rightly(name: str, seen: dict[str, Any]) -> bool:
    """Whether people heard of the fault's beginning and of its end, or had no need to."""
    if not seen["signs_of_life"] or seen["outcome"].startswith("not begun"):
        return False  # nobody could hear, or nothing happened: silence proves nothing
    if name in ALL_OFF and seen["no_sign_of_life_s"] < OFF:
        return False
    kinds = [one["kind"] for one in seen["messages"]]
    return kinds == ["problem", "over"] or (not kinds and name not in NEEDS_A_PERSON)


def _begin() -> float:
    """Have the cluster as after a quiet day; return the second of the epoch."""
    all_speak()
    for step in FORGET:
        everywhere(step)
    return time.time()


def _hear_out(people: People, since: float) -> None:
    """Wait until all is said, also by a node that has just started."""
    heard = None
    while heard != people.got("url", since):
        with suppress(NotDoneError):
            wait(lambda: _all_clear(people, since), ALL_CLEAR, "the all-clear", 1)
        heard = people.got("url", since)
        time.sleep(AFTER)
        all_speak()


def _spent() -> dict[str, float]:
    """Return the seconds of processor time that alerts, metrics and page have taken on each node, by their control
    groups.
    """
    said = everywhere(CPU)
    return {name: sum(map(int, lines.split())) / 1e9 for name, lines in said.items()}


def _silence(people: People, since: float) -> int:
    """Return the longest time without a sign of life, in seconds."""
    moments = since, *(one["at"] for one in people.got("alive", since)), time.time()
    return round(max(after - before for before, after in pairwise(moments)))


def _all_clear(people: People, since: float) -> bool:
    """Whether nothing was told, or that it is over last."""
    return [one["body"]["kind"] for one in people.got("url", since)][-1:] != ["problem"]


def main() -> int:
    """Do what the command line asks for; the last line is one JSON object."""
    parser = argparse.ArgumentParser(prog="script/bench told")
    parser.add_argument("names", nargs="*", metavar="NAME", help="default: all of the catalogue, two hours and a half")
    parser.add_argument("--healthy", type=float, default=60, metavar="MINUTES", help="last, with nothing wrong; 0: not")
    parser.add_argument("--rate", type=float, default=RATE, help="requests a second, every other one a write")
    parser.add_argument("--no-faults", action="store_true", help="the healthy minutes alone")
    parser.add_argument("--json", type=Path, metavar="FILE", help="keep the result there, from the first part on")
    given = parser.parse_args()
    if unknown := sorted(set(given.names) - set(FAULTS)):
        parser.error(f"no fault {', '.join(unknown)}; there are {', '.join(FAULTS)}")
    if not shutil.which("prometheus"):
        parser.error("Prometheus is not installed: script/setup --tests")
    folder = Path(tempfile.mkdtemp(prefix="webha-told-"))
    kept = given.json or folder / "result.json"
    print(f"told: kept in {kept}", file=sys.stderr)
    # The machine's speed now: later a fault's own load would be measured.
    result: dict[str, Any] = {
        "machine": report.machine(),
        "slowness": get_timeout_factor(),
        "rate": given.rate,
        "healthy": {},
        "faults": {},
    }
    converge("deploy.py", *DEPLOY)
    with ExitStack() as end:
        visitor.connect_guest()
        end.callback(visitor.remove_guest)
        people = People(folder / "got", visitor.VISITOR_NAMESPACE, PEOPLE)
        site, prometheus = Site(given.rate), Prometheus(folder)
        for step in (people.leave, prometheus.leave, site.clear):
            end.callback(step)
        site.prepare()
        prometheus.wait_for(len(ADDRESSES) * len(PORTS))
        for name in () if given.no_faults else given.names or FAULTS:
            result["faults"][name] = fault(name, site, people, prometheus)
            print(json.dumps({name: result["faults"][name]}), file=sys.stderr, flush=True)
            save(kept, result)
        if given.healthy:
            result["healthy"] = healthy(given.healthy, site, people, prometheus)
            save(kept, result)
    print(json.dumps(result))
    right = all(told_rightly(name, seen) for name, seen in result["faults"].items())
    return 0 if right and not result["healthy"].get("false") else 1


if __name__ == "__main__":
    sys.exit(main())
