"""The guard's loop that evicts a faulty node, lets it in again, and expires a readiness score (decision 0037)."""

import random
import time
from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from typing import NoReturn

from webha_node.failover import eviction, eviction_rules, reaper, vitals
from webha_node.failover.eviction import FaultyNode
from webha_node.failover.eviction_rules import FAULTS, Eviction, Report
from webha_node.failover.own_report import OwnReporter
from webha_node.failover.peer_reports import ReportExchange
from webha_node.gluster import heal_pause
from webha_node.system import attributes
from webha_node.system.commands import start_detached

QUIET_ROUND_SECONDS, ALERT_ROUND_SECONDS = 1.0, 0.2
READMIT_SECONDS = 15.0  # for which a reason to let a faulty node in must last; an eviction itself unsettles the others
FORGET_SECONDS = 86400.0  # without an eviction, after which the next one counts as the first
LOG_INTERVAL_SECONDS = 600.0
EXPIRY_INTERVAL_SECONDS, SUSPECT_INTERVAL_SECONDS, FILTER_INTERVAL_SECONDS = 5.0, 1.0, 5.0
PAUSE_INTERVAL_SECONDS = 0.9


class Evictor:
    """One node's part in the decisions. ``nodes`` has each node's address."""

    def __init__(self, name: str, nodes: dict[str, str], *, may_evict: bool) -> None:
        self.name, self.nodes, self.may_evict = name, nodes, may_evict
        self.decision, self.vote = eviction.read_decision(), ""
        self.shut_out_since: float | None = None  # when the other nodes evicted this one
        self.is_disk_hung = False
        self._decided_at = self._needed_since = time.monotonic()
        self._healthy_since: dict[str, float] = {}  # the nodes that report no symptom
        self._troubled_at: dict[str, float] = {}
        self._done_at: dict[str, float] = {}

    def run_round(self, now: float, reports: Mapping[str, Report], members: set[str] | None) -> None:
        """Decide and act. ``reports`` includes this node's, and ``members`` is None without a majority."""
        self._troubled_at |= {name: now for name, report in reports.items() if report.symptoms}
        self._healthy_since = {
            name: self._healthy_since.get(name, now) for name, report in reports.items() if not report.symptoms
        }
        self.is_disk_hung = vitals.DISK_HANGS in reports[self.name].symptoms
        self._follow_own_eviction(now, [report for report in reports.values() if report.eviction.node == self.name])
        if (recorded := eviction.read_decision()) != self.decision:  # by webha evict or webha back
            self.decision, self._decided_at, self._needed_since = recorded, now, now
        latest = eviction_rules.select_eviction(self.name, self.decision, reports)
        if latest != self.decision:
            self._decide(latest, now, "the other nodes have decided so")
        if self.decision.node:
            self.vote = ""
            if reason := self._find_reason_to_readmit(self.decision.node, now, reports, members):
                self._decide(self.decision.end(), now, reason)
        else:
            self._judge_nodes(now, reports, members or set())
        if members is not None:
            self._expire_scores(now, reports, members)
        short_nodes = [name for name in reports if reports[name].is_short_of_space and name != self.decision.node]
        if short_nodes and self._is_due("pause", now, PAUSE_INTERVAL_SECONDS):
            heal_pause.pause_healing(short_nodes)

    def _follow_own_eviction(self, now: float, evicting_reports: Collection[Report]) -> None:
        if evicting_reports and self.shut_out_since is None:
            self.shut_out_since = now
            self._leave_cluster()
        elif not evicting_reports and self.shut_out_since is not None:
            self.shut_out_since = None
            start_detached("crm_standby", "--lifetime", "reboot", "--delete")  # webha evict moves the address with it
            start_detached("systemctl", "reset-failed", "webha-*")  # a job that the eviction ended, such as a backup
        if any(report.has_quorum for report in evicting_reports):
            eviction.SHUT_OUT_PATH.touch()

    def _leave_cluster(self) -> None:
        """End this node's half of the connections. glusterd would notice their loss only after the node's return."""
        print("the other nodes have evicted this one", flush=True)
        for address in (address for name, address in self.nodes.items() if name != self.name):
            start_detached(*reaper.build_disconnect_command(address))

    def _decide(self, decision: Eviction, now: float, reason: str) -> None:
        eviction.apply_decision(decision, self.nodes)
        eviction.SUSPECT_PATH.unlink(missing_ok=True)
        if decision.node and decision.node != self.decision.node:
            print(f"{decision.node} is evicted, because {reason}", flush=True)
        elif self.decision.node and not decision.node:
            print(f"{self.decision.node} is let in again, because {reason}", flush=True)
        self.decision, self._decided_at, self._needed_since = decision, now, now

    def _judge_nodes(self, now: float, reports: Mapping[str, Report], members: set[str]) -> None:
        """Name a faulty node, vote on it, and evict it once all other nodes have cast the same vote."""
        self.vote = ""
        faults = {name: kind for name in reports if (kind := eviction_rules.find_fault(name, reports))}
        if not faults or self.shut_out_since is not None:
            eviction.SUSPECT_PATH.unlink(missing_ok=True)
            return
        node = next(name for name in self.nodes if name in faults)
        others = [name for name in self.nodes if name != node]
        obstacle = eviction_rules.find_obstacle(node, self.nodes, members, reports)
        if self._is_due("suspect", now, SUSPECT_INTERVAL_SECONDS):
            FaultyNode(node, FAULTS[faults[node]].description, obstacle).write(eviction.SUSPECT_PATH)
        # A stall that all nodes shared does not end on all of them at the same moment.
        alone_seconds = now - max(self._troubled_at.get(name, float("-inf")) for name in others)
        kind = eviction_rules.find_fault(node, reports, alone_seconds)
        if obstacle and self._is_due(obstacle, now, LOG_INTERVAL_SECONDS):
            print(f"{node} is faulty ({FAULTS[faults[node]].description}), but stays, because {obstacle}", flush=True)
        if obstacle or not kind or not self.may_evict or node == self.name:
            return
        self.vote = node
        if all(reports[name].vote == node for name in others if name != self.name):
            count = 1 + (self.decision.count if now - self._decided_at < FORGET_SECONDS else 0)
            self._decide(Eviction(self.decision.serial + 1, node, kind, count), now, FAULTS[kind].description)

    def _find_reason_to_readmit(
        self, node: str, now: float, reports: Mapping[str, Report], members: set[str] | None
    ) -> str:
        """Return why the eviction must end now, or an empty string."""
        healthy_seconds = now - max(self._healthy_since.get(node, now), self._decided_at)
        if self.decision.fault and healthy_seconds >= self.decision.delay:
            return f"it has been healthy for {self.decision.delay:.0f} s"
        if self._is_due("filter", now, FILTER_INTERVAL_SECONDS) and eviction.is_filter_missing():
            eviction.apply_decision(self.decision, self.nodes)  # someone has flushed the rules
        need = self._describe_need(node, reports, members)
        self._needed_since = self._needed_since if need else now
        return need if now - self._needed_since >= READMIT_SECONDS else ""

    def _describe_need(self, node: str, reports: Mapping[str, Report], members: set[str] | None) -> str:
        """Return why the other nodes are better off with the evicted one, or an empty string."""
        if members is None:
            has_majority = any(report.has_quorum for name, report in reports.items() if name != node)
            return "" if has_majority else "the other nodes have lost their majority"
        for name in sorted(members & reports.keys() - {node, self.name}):
            if reports[name].eviction.node != node:  # a node that reaches only some members disturbs them all
                return f"{name} does not shut it out"
        if node not in reports or vitals.DISK_HANGS in reports[node].symptoms or not self.decision.fault:
            return ""
        return eviction_rules.find_obstacle(node, self.nodes, members, reports)

    def _expire_scores(self, now: float, reports: Mapping[str, Report], members: set[str]) -> None:
        """Withdraw the score of each member that has stopped proving its readiness. Its next proof restores it."""
        for name, report in reports.items():
            is_expired = not report.proves_readiness and name in members
            if is_expired and self._is_due(f"score of {name}", now, EXPIRY_INTERVAL_SECONDS):
                start_detached(*attributes.build_ready_score_command(0), "--node", name)

    def _is_due(self, task: str, now: float, interval: float) -> bool:
        is_due = now - self._done_at.get(task, float("-inf")) >= interval
        if is_due:
            self._done_at[task] = now
        return is_due

    def run_forever(self, reporter: OwnReporter, get_members: Callable[[], set[str] | None]) -> NoReturn:
        exchange, lateness = ReportExchange(self.name, self.nodes), 0.0
        exchange.start()
        reporter.start()
        own, last_error = Report(), ""
        while True:
            now = time.monotonic()
            peers = exchange.read_reports(now)
            has_trouble = any(report.symptoms or report.outliers for report in (own, *peers.values()))
            is_thorough, is_shut_out = has_trouble or bool(self.decision.node), self.shut_out_since is not None
            own = reporter.build_report(now, lateness, is_thorough=is_thorough, is_shut_out=is_shut_out)
            members = get_members()
            own = replace(own, has_quorum=members is not None)
            try:
                self.run_round(now, peers | {self.name: own}, members)
            except OSError as error:  # the next round tries again
                if str(error) != last_error:
                    print(last_error := str(error), flush=True)
            exchange.publish(replace(own, vote=self.vote, eviction=self.decision))
            is_alert = (has_trouble or bool(own.symptoms)) and not self.decision.node and not is_shut_out
            # With a fixed pause, the wakeups would fall into step with the periods of a CPU quota.
            pause = (ALERT_ROUND_SECONDS if is_alert else QUIET_ROUND_SECONDS) + random.uniform(-0.05, 0.05)  # noqa: S311
            due = time.monotonic() + pause
            time.sleep(pause)
            lateness = time.monotonic() - due
