"""Daemon that publishes this node's readiness to serve the site as a Pacemaker node attribute.

It repeatedly checks the volume (a stat, a read and a write), MariaDB, MariaDB's disk, Apache and the public link. Each
check has its own thread, because a process that waits for a dead file system cannot be killed. The virtual IP prefers
the node with the highest score. It therefore moves away from a node that is not ready, and if no node is ready, the
least broken one keeps serving. The guards withdraw the score if this daemon stops reporting.

It also serves the page cache (its stall probe and its background work), looks for a slow node, tells Apache whether it
may read the brick, and adapts the node when it becomes active or passive.
"""

import errno
import http.client
import math
import os
import re
import stat
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path, PurePosixPath

from webha_node.failover import hangs, role, slow_node, stall_probe
from webha_node.failover.public_link import describe_link_problem
from webha_node.gluster import freshness, verification
from webha_node.site import layout, page_store, webroot
from webha_node.system import attributes, behind, readiness, sql
from webha_node.system.commands import run
from webha_node.system.disk_space import describe_database_shortage
from webha_node.system.reachability import fetch_http
from webha_node.system.threads import start_isolated_thread
from webha_node.system.vip import is_handover_requested, is_vip_local
from webha_node.web import account

MYSQL_DATA_DIR = "/var/lib/mysql"
READY_SCORE = attributes.MAX_READY_SCORE
SCORE_PER_SERVICE = 250  # On a node that is not ready, each working service adds this much to the score.
# Without its public link, a node ranks below every node that has one. If all lose it, the order among them stays.
NO_LINK_DIVISOR = 10
CONFIRMATION_COUNT = 2  # Consecutive failed or successful checks needed to change a status.
WRITE_TEST_INTERVAL_SECONDS = 5.0
REPUBLISH_SECONDS = 10.0
MAX_RESPONSE_BYTES = 4096
SHARED_STALL_FACTOR = 6  # Multiplies the timeout. It is finite, because a third node may be healthy.
PROCESSES_BY_CHECK = {"database": hangs.DATABASE_PROCESSES, "web server": ("apache2", "php-fpm", "haproxy")}
GALERA_STATUS_QUERY = (
    "SHOW GLOBAL STATUS WHERE Variable_name IN "
    "('wsrep_cluster_status','wsrep_local_state_comment','wsrep_ready','wsrep_cluster_size',"
    "'wsrep_flow_control_paused_ns','wsrep_flow_control_requested','wsrep_last_committed')"
)


@dataclass(frozen=True)
class Values:
    """Settings of the readiness daemon."""

    name: str
    nodes: int  # The number of nodes in the cluster.
    root: str
    health_port: int
    interval: float  # Seconds between two runs of the same check.
    patience: float  # Timeout of a check in seconds; longer than the cluster stalls when it loses a node.
    interface: str | None = None  # The virtual IP's own interface, if it has one.
    gateway: str | None = None
    hang_timeout: float = math.inf  # Timeout in seconds of a check whose service does no work meanwhile.
    vip: str | None = None
    peers: dict[str, str] = field(default_factory=dict)  # Node name to address, including this node.
    volume: str = ""
    brick: str = ""


class CheckFailedError(Exception):
    """A readiness check completed and found a problem."""


class CheckStatus:
    """The debounced status of one readiness check.

    The status is unknown (None) until ``confirm`` consecutive results agree, or until a check times out.
    """

    def __init__(self, timeout: float, confirm: int = CONFIRMATION_COUNT) -> None:
        self.timeout, self.confirm = timeout, confirm
        self.started_at: float | None = None  # When the check that is now running began.
        self.problem: str | None = None
        self._successes = self._failures = 0
        self._healthy: bool | None = None

    def record_start(self, now: float) -> None:
        self.started_at = now

    def record_result(self, now: float, problem: str | None) -> None:
        """Record that a check has finished; ``problem`` is None if it succeeded."""
        timed_out = self.started_at is not None and now - self.started_at > self.timeout
        self.started_at = None
        if problem is None and not timed_out:
            self._successes, self._failures = self._successes + 1, 0
            if self._successes >= self.confirm:
                self._healthy, self.problem = True, None
        elif problem is not None:
            self._successes, self._failures = 0, self._failures + 1
            if self._failures >= self.confirm:
                self._healthy, self.problem = False, problem

    def is_healthy(self, now: float) -> bool | None:
        """Return True if the check passes, False if it fails or hangs, and None if that is not known yet."""
        if self.started_at is not None and now - self.started_at > self.timeout:
            self._successes, self._healthy = 0, False
            self.problem = f"no answer since {now - self.started_at:.0f} s"
        return self._healthy


def compute_score(
    service_results: list[bool | None], can_accept_writes: bool | None, has_link: bool | None = True
) -> int | None:
    """Return the readiness score, or None while any result is still unknown.

    ``can_accept_writes`` is True if the database has enough disk space and is not in a minority component.
    """
    if None in (*service_results, can_accept_writes, has_link):
        return None
    score = (
        READY_SCORE
        if can_accept_writes and all(service_results)
        else SCORE_PER_SERVICE * sum(map(bool, service_results))
    )
    return score if has_link else score // NO_LINK_DIVISOR


class ReadinessChecks:
    """The individual readiness checks, each of which raises an exception if it finds a problem."""

    def __init__(self, values: Values) -> None:
        self.values, self.last_write_at = values, float("-inf")
        self.write_seconds = 0.0  # The duration of the last heartbeat write.
        self.connection = sql.PersistentConnection(lifetime=20)
        self.is_minority: tuple[float, int] | None = None  # Start time and size, while Galera is in a minority.
        self.galera_status: dict[str, str] = {}  # Status variables from the last query; empty if it failed.
        self.applier_stalled_at: float | None = None

    def check_volume(self) -> None:
        """Check that the docroot is mounted, readable and writable."""
        root = self.values.root
        parent_stat = os.stat(os.path.dirname(root))  # noqa: PTH116, PTH120 (few system calls: each may hang)
        if os.stat(root).st_dev == parent_stat.st_dev:  # noqa: PTH116
            raise CheckFailedError(f"the volume is not mounted at {root}")
        try:
            with open(f"{root}/.webha-release", "rb") as file:  # noqa: PTH123
                file.read(64)
        except FileNotFoundError:
            return  # There is no site yet. Write nothing, because the file would be mistaken for foreign content.
        _check_current_release(f"{root}/.webha-current")
        if (started_at := time.monotonic()) - self.last_write_at >= WRITE_TEST_INTERVAL_SECONDS:
            heartbeat = f"{root}/{verification.HEARTBEAT_PREFIX}{self.values.name}"
            _write_heartbeat(heartbeat)
            self.last_write_at = time.monotonic()
            self.write_seconds = self.last_write_at - started_at
            if not os.path.exists(f"{root}/.webha-release"):  # noqa: PTH110 (a reset has just erased the site)
                os.unlink(heartbeat)  # noqa: PTH108 (few system calls)

    def check_database(self) -> None:
        """Check that MariaDB is a synced member of the primary component.

        A server that rejects the login passes: it does answer, and nothing more can be learned about it.
        """
        result = self.connection.query(GALERA_STATUS_QUERY, seconds=self.values.patience + 5)
        if result.returncode != 0:
            self.is_minority, self.galera_status, self.applier_stalled_at = None, {}, None
            if sql.find_login_error(result.stderr):
                return
            raise CheckFailedError((result.stderr.strip().splitlines() or ["mariadbd does not answer"])[-1])
        state = dict(line.split("\t", 1) for line in result.stdout.splitlines())
        is_stalled = hangs.is_applier_stalled(self.galera_status, state)
        self.galera_status = state
        self.applier_stalled_at = (self.applier_stalled_at or time.monotonic()) if is_stalled else None
        size = state.get("wsrep_cluster_size", "")
        expected = {"wsrep_cluster_status": "Primary", "wsrep_local_state_comment": "Synced", "wsrep_ready": "ON"}
        state = {name: value for name, value in state.items() if name in expected}
        is_minority = state == expected and size.isdigit() and 2 * int(size) <= self.values.nodes
        self.is_minority = ((self.is_minority or (time.monotonic(),))[0], int(size)) if is_minority else None
        if state != expected:
            raise CheckFailedError("galera: " + ", ".join(state.values()))

    def describe_galera_minority(self, now: float) -> str | None:
        """Return a message if Galera's component has lacked a majority of the nodes for some time.

        Another component may then have the majority and accept writes as well. The condition must persist, for two
        reasons. When members stop one after another, the last one keeps serving, and the readiness checks of the
        stopped nodes must detect their failure first. Also, a returning node shows up in the component here before it
        is Synced.
        """
        component, values = self.is_minority, self.values
        if component is None or now - component[0] <= values.patience + CONFIRMATION_COUNT * values.interval:
            return None
        return f"{component[1]} of {values.nodes} nodes in its component"

    def check_free_space(self) -> None:
        """Check that the database's disk has enough free space."""
        if shortage := describe_database_shortage(MYSQL_DATA_DIR):
            raise CheckFailedError(shortage)

    def check_public_link(self) -> None:
        """Check the virtual IP's own interface and its gateway, if it has them."""
        if self.values.interface and (problem := describe_link_problem(self.values.interface, self.values.gateway)):
            raise CheckFailedError(problem)

    def check_web_server(self) -> None:
        """Check that Apache answers and that it executes PHP.

        Without its PHP module, Apache returns the source code of a page with status 200.
        """
        seconds = self.values.patience + 5
        status, body = fetch_http("127.0.0.1", self.values.health_port, "/?alive", seconds, MAX_RESPONSE_BYTES)
        if status == http.client.SERVICE_UNAVAILABLE:
            raise CheckFailedError("Apache answers 503: it cannot reach PHP-FPM")
        if status != http.client.OK:
            raise CheckFailedError(f"Apache answers {status}")
        if body.strip() != b"alive":
            raise CheckFailedError(
                "Apache answers without PHP" if b"<?php" in body else "the health page is not from pyinfra-webha"
            )


def _write_heartbeat(path: str) -> None:
    try:
        # Truncate last, so that a node that dies here leaves a heartbeat behind. pathlib would add system calls.
        with open(path, "r+" if os.path.exists(path) else "w") as file:  # noqa: PTH110, PTH123
            file.write(verification.format_heartbeat(time.time()))
            file.truncate()
            os.fsync(file.fileno())
    except OSError as error:
        if error.errno != errno.ENOSPC:  # the volume is full for all nodes, so a failover would not help
            raise


def _check_current_release(link: str) -> None:
    """Check that the current release exists, that Apache serves it, and that Apache can read it.

    A release that is stored on this node's own disk may be missing. Apache neither owns the files nor is in their
    group, so it relies on the permissions for other users. It owns only the folder that keeps other sites out.
    """
    try:
        target = os.readlink(link)  # noqa: PTH115 (few system calls: each may hang)
    except FileNotFoundError:
        target = ""  # The code is at the top level of the volume.
    local_dir = str(layout.LOCAL_RELEASES_DIR)
    release = target.removeprefix(f"{local_dir}/").partition("/")[0] if target.startswith("/") else ""
    webroot_target = os.readlink(webroot.get_document_root())  # noqa: PTH115
    if (
        webroot_target.startswith(f"{local_dir}/{webroot.LINK_DIRS_NAME}/")
        and webroot_target != f"{local_dir}/{webroot.LINK_DIRS_NAME}/{release}"
    ):
        raise CheckFailedError(
            f"Apache still serves the release {webroot_target.rpartition('/')[2]}, not the site's current one"
        )
    if not release:
        return
    for path in (target, *map(str, PurePosixPath(target).parents)):
        try:
            mode = os.stat(path).st_mode  # noqa: PTH116
        except FileNotFoundError:
            raise CheckFailedError("the site's current release is not on this node's disk") from None
        if not mode & stat.S_IXOTH and not (path == local_dir and stat.S_IMODE(mode) == account.FENCE_MODE):
            raise CheckFailedError(
                f"Apache cannot read the current release: {path} has mode {mode & 0o7777:o} (chmod o+x fixes it)"
            )


class TimeoutPolicy:
    """The choice of each running check's timeout.

    A service that does no work gets the short timeout. The active node waits out a stall that other nodes have too,
    because moving the virtual IP would only break its connections.
    """

    def __init__(self, values: Values, statuses: dict[str, CheckStatus]) -> None:
        self.values, self.statuses = values, statuses
        self.shared = hangs.SharedStallMonitor(values.name, self.list_overdue_checks, values.patience)
        self.samplers = {
            check: hangs.ActivitySampler(partial(hangs.is_working, processes))
            for check, processes in PROCESSES_BY_CHECK.items()
            if values.hang_timeout < values.patience
        }

    def list_overdue_checks(self) -> dict[str, float]:
        """Return the start time of each overdue check of a service that the nodes share."""
        limit = time.monotonic() - hangs.OVERDUE_SECONDS
        starts = {check: self.statuses[check].started_at for check in ("volume", "database")}
        return {check: started_at for check, started_at in starts.items() if started_at and started_at < limit}

    def _has_free_web_workers(self) -> bool:
        """Return False if the health check may be queued behind visitors' requests that are merely waiting."""
        return "volume" not in self.list_overdue_checks()

    def update_timeouts(self, now: float) -> None:
        for check, status in self.statuses.items():
            cause = "volume" if check == "web server" else check  # Apache's threads may all be waiting for the volume
            is_idle = check in self.samplers and self.samplers[check].is_mostly_idle(status.started_at, now)
            if self.shared.is_shared(cause, now) and self.values.vip and is_vip_local(self.values.vip):
                status.timeout = SHARED_STALL_FACTOR * self.values.patience
            elif is_idle and (check != "web server" or self._has_free_web_workers()):
                status.timeout = self.values.hang_timeout
            else:
                status.timeout = self.values.patience


def run_check_forever(check: Callable[[], None], status: CheckStatus, interval: float) -> None:
    while True:
        status.record_start(time.monotonic())
        try:
            check()
            problem = None
        except (CheckFailedError, OSError, http.client.HTTPException, ValueError) as error:
            problem = str(error) or type(error).__name__
        status.record_result(time.monotonic(), problem)
        time.sleep(interval)


def publish_score(score_value: int) -> bool:
    """Publish the readiness score, and return False if Pacemaker is not running; the caller retries."""
    return run(*attributes.build_ready_score_command(score_value)).returncode == 0


def main(values: Values) -> None:
    """Run the readiness checks forever, and publish the score to Pacemaker whenever it changes."""
    checks = ReadinessChecks(values)
    checks_by_name = {
        "volume": checks.check_volume,
        "database": checks.check_database,
        "web server": checks.check_web_server,
        "disk": checks.check_free_space,
        "public link": checks.check_public_link,
    }
    statuses = {name: CheckStatus(values.patience) for name in checks_by_name}
    policy = TimeoutPolicy(values, statuses)
    heartbeat_seconds = WRITE_TEST_INTERVAL_SECONDS + values.interval
    brick_watcher = freshness.BrickWatcher(
        values.name, values.peers, values.volume, Path(values.brick), Path(values.root), heartbeat_seconds
    )

    def is_volume_slow() -> bool:
        return checks.write_seconds > slow_node.SLOW_WRITE_SECONDS or "volume" in policy.list_overdue_checks()

    tracker = slow_node.SlowNodeTracker()
    tasks: list[Callable[[], None]] = [
        *(partial(run_check_forever, check, statuses[name], values.interval) for name, check in checks_by_name.items()),
        policy.shared.exchange_forever,
        brick_watcher.mark_forever,
        brick_watcher.probe_forever,
        partial(tracker.watch_forever, values.root, values.peers, is_volume_slow),
        partial(stall_probe.serve_forever, stall_probe.build_storage_probe(values.root)),
        *(
            [partial(role.follow_forever, values.vip), partial(page_store.work_forever, values.vip)]
            if values.vip
            else []
        ),
    ]
    for task in tasks:
        start_isolated_thread(task)
    published_score, published_at, last_summary, report_written_at = None, 0.0, "", 0.0
    last_evidence = None
    while True:
        now = time.monotonic()
        policy.update_timeouts(now)
        *service_results, has_free_space, has_link = [status.is_healthy(now) for status in statuses.values()]
        minority_problem = checks.describe_galera_minority(now)
        current_score = (
            0
            if is_handover_requested()
            else compute_score(
                service_results, None if has_free_space is None else has_free_space and not minority_problem, has_link
            )
        )
        if current_score is not None:
            problems = {name: status.problem for name, status in statuses.items() if status.problem}
            problems |= {"database": minority_problem} if minority_problem else {}
            message = (
                f"not ready ({current_score}): " + "; ".join(map(": ".join, problems.items())) if problems else "ready"
            )
            summary = re.sub(r"since \d+ s|\d+ MB free", "", message)
            if summary != last_summary:
                last_summary, report_written_at = summary, 0.0
                print(message, flush=True)
            evidence = is_volume_slow(), tracker.outliers, checks.applier_stalled_at
            if now - report_written_at > readiness.WRITE_INTERVAL_SECONDS or evidence != last_evidence:
                is_behind = bool(behind.read_bans(values.name))
                report = readiness.ReadinessReport(current_score, problems, checks.galera_status, *evidence, is_behind)
                readiness.write_report(report)
                report_written_at, last_evidence = now, evidence
            if (current_score != published_score or now - published_at > REPUBLISH_SECONDS) and publish_score(
                current_score
            ):
                published_score, published_at = current_score, now
        time.sleep(values.interval / 4)
