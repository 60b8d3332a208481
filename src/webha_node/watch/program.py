"""webha-watch: looks at this node and at the cluster for ever, writes what it sees for others to read, and tells people of trouble."""

import json
import os
import socket
import time
from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from webha_node import address, files, maintenance, metrics, readiness
from webha_node.alerts.events import Report
from webha_node.alerts.speaker import Speaker
from webha_node.corosync_log import Departures
from webha_node.page import live
from webha_node.page.markup import written
from webha_node.readiness import Findings
from webha_node.upkeep import left_out
from webha_node.votequorum import Votequorum
from webha_node.watch import looks, state
from webha_node.watch.failovers import Failovers
from webha_node.watch.looks import Look
from webha_node.watch.problems import Facts, donates, found, unseen
from webha_node.watch.state import Problem, Seen

ROUND = 5.0  # seconds between two files
SERVES = ("volume", "database", "web server")  # what webha-ready must find well for the site to be served here


@dataclass(frozen=True)
class Values:
    """``nodes``: name to address; ``site``: its host name; ``https``: 1 where it is served with a certificate;
    ``point_age``: hours that the last restore point may be old, 0 where none are made; ``cluster``: its name; ``page``: 1 where the status page is written.
    """

    name: str
    nodes: dict[str, str]
    vip: str
    root: str
    brick: str
    volume: str
    site: str
    https: int
    point_age: int
    cluster: str
    page: int


class Watch:
    """All looks of this node."""

    def __init__(self, values: Values) -> None:
        """Nothing was seen yet."""
        self.values = values
        corosync = Votequorum(values.nodes)
        self.members = Look(lambda: corosync.look() or corosync.look(), 5)  # of one that was restarted the second look
        self.disks = Look(lambda: looks.free((*looks.FOLDERS, values.brick)), 30)
        self.bricks = Look(lambda: looks.connected(values.root), 30)
        self.heal = Look(lambda: looks.to_heal(values.brick), 60)
        self.units = Look(looks.failed_units, 60)
        self.points = Look(lambda: looks.points(values.root), 60)
        self.expiry = Look(lambda: looks.expiry(values.site), 3600)
        self.answering = Look(lambda: looks.answering(values.vip), 30)
        self.known = state.known()
        self.departures = Departures(values.nodes)
        self.speaker = Speaker(values.name, values.nodes, values.vip)
        self.failovers = Failovers(values.name)
        self._silent: tuple[str, ...] = ()  # members that say nothing of themselves
        self._paused: tuple[float, float] | None = None  # when Galera's counter of pauses was read, and what it said

    def start(self) -> None:
        """Begin with all looks that have something to see."""
        for look in (self.members, self.disks, self.bricks, self.heal, self.units, self.answering):
            look.start()
        if self.values.point_age:
            self.points.start()
        if self.values.https:
            self.expiry.start()
        self.speaker.start()

    def facts(self, now: float) -> Facts:
        """Put together what the looks have found; ``now``: seconds of the epoch."""
        values, findings = self.values, readiness.noted()
        members, bricks, points = self.members.found(), self.bricks.found(), self.points.found()
        galera = findings.galera if findings is not None else {}
        size = galera.get("wsrep_cluster_size", "")
        seen = Seen(
            ready=None if findings is None else findings.score == 1000,  # noqa: PLR2004 (webha-ready's)
            holds_vip=address.held(values.vip),
            quorum=None if members is None else members.quorate,
            nodes_online=None if members is None else len(members.members),
            nodes=len(values.nodes),
            galera_state=galera.get("wsrep_local_state_comment"),
            galera_size=int(size) if size.isdigit() else None,
            galera_flow_control_paused=self._pause(galera.get("wsrep_flow_control_paused_ns", "")),
            volume_mounted=looks.mounted(values.root, Path("/proc/mounts").read_text(errors="replace")),
            bricks_up=None if bricks is None else bricks[0],
            bricks=len(values.nodes) if bricks is None else bricks[1],
            files_to_heal=self.heal.found(),
            restore_point_age=_age(points, "last", "when", now),
            drill_age=_age(points, "drill", "at", now),
            certificate_expires=self.expiry.found(),
            disk_free=self.disks.found() or {},
            overloaded=looks.is_overloaded(now),
        )
        away = () if members is None else tuple(one for one in values.nodes if one not in members.members)
        self.departures.read()
        return Facts(
            seen=seen,
            volume=values.volume,
            away=away,
            departed=frozenset(self.departures.names),
            served=None if members is None else self._served(seen, findings, members.members),
            findings=findings,
            failed=self.units.found(),
            points=points,
            point_age=values.point_age * 3600.0,
            https=bool(values.https),
            silent=self._silent,
            failovers=self.failovers.known,
            maintenance=maintenance.on(),
            upgrades=left_out.read(),
            answering=self.answering.found(),
        )

    def _served(self, seen: Seen, findings: Findings | None, members: Collection[str]) -> bool | None:
        """Return whether a member has the virtual IP and serves; None where one that does not say so may."""
        others = self.speaker.hear(members)
        self._silent = tuple(one for one in members if one != self.values.name and one not in others)
        holders = [one.ready for one in others.values() if one.holds] + [serves(findings)] * bool(seen.holds_vip)
        if any(holders):
            return True
        return None if None in holders or len(others) + 1 < len(members) else False

    def _pause(self, told: str) -> float | None:
        """Return the part of the time since the last look that Galera's writes stood still."""
        if not told.isdigit():
            self._paused = None
            return None
        now, sum_, before = time.monotonic(), int(told) / 1e9, self._paused
        self._paused = now, sum_
        if before is None or sum_ < before[1] or now <= before[0]:
            return None
        return round(min(1.0, (sum_ - before[1]) / (now - before[0])), 4)

    def problems(self, facts: Facts, now: float) -> list[Problem]:
        """Return what is wrong; of what was so before, the words and the time of its beginning stay. What cannot be seen is as it was."""
        new = {one.key: self.known.get(one.key, replace(one, since=round(now, 1))) for one in found(facts, now)}
        dark = unseen(facts)
        self.known = {key: one for key, one in self.known.items() if one.code in dark} | new
        return [*self.known.values()]

    def tell(self, facts: Facts, problems: Iterable[Problem], now: float) -> None:
        """Tell the other nodes and people what is so, and write the status page where it is wanted."""
        values, planned, holds = self.values, maintenance.planned(), bool(facts.seen.holds_vip)
        failovers = self.failovers.see(self.speaker.reports, problems, planned, holds=holds, now=now)
        own = Report(holds=holds, ready=serves(facts.findings), failovers=failovers)
        view = self.speaker.speak(problems, own, quorate=bool(facts.seen.quorum), now=now, resting=planned)
        if values.page:
            shown = live.seen(
                view, facts, planned, failovers, cluster=values.cluster, encrypted=bool(values.https), now=now
            )
            try:
                files.replace(live.FILE, written(shown))
            except OSError as error:
                print(f"cannot write {live.FILE}: {error}", flush=True)


def go_on() -> None:
    """Tell systemd that this program does not hang (sd_notify(3))."""
    if address := os.environ.get("NOTIFY_SOCKET"):
        # What fails now is said again in the next round.
        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as there:
            there.sendto(b"WATCHDOG=1", address.replace("@", "\0", 1))


def serves(findings: Findings | None) -> bool | None:
    """Whether this node has all that makes a page; None where that is unknown. A database that gives a copy to another one answers, slowly."""
    if findings is None:
        return None
    return not any(thing in SERVES and not donates(why) for thing, why in findings.wrong.items())


def _age(points: object, which: str, field: str, now: float) -> float | None:
    one = points.get(which) if isinstance(points, dict) else None
    if not isinstance(one, dict) or (one.get("why") and which == "drill"):
        return None
    when = one.get(field)
    return round(max(0.0, now - when), 1) if isinstance(when, (int, float)) else None


def main(values: Values) -> None:
    """Look for ever."""
    watch = Watch(values)
    if not values.page:
        live.FILE.unlink(missing_ok=True)
    watch.start()
    time.sleep(2)  # most looks have ended then
    while True:
        now = time.time()
        facts = watch.facts(now)
        problems = watch.problems(facts, now)
        try:
            content = state.text(values.name, now, problems, facts.seen)
            state.write(content)
            metrics.publish(json.loads(content))
        except OSError as error:
            print(f"cannot write {error.filename or state.PATH}: {error}", flush=True)
        watch.tell(facts, problems, now)
        go_on()
        time.sleep(ROUND)
