"""Daemon that publishes this node's readiness to serve the site as a Pacemaker node attribute.

It repeatedly checks the volume (a stat, a read and a write), MariaDB, MariaDB's disk and Apache. Each check has its own
thread, because a process that waits for a dead file system cannot be killed. The virtual IP prefers the node with the
highest score. It therefore moves away from a node that is not ready, and if no node is ready, the least broken one
keeps serving.
"""

import http.client
import os
import re
import stat
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import PurePosixPath

from webha_node import attributes, readiness, sql
from webha_node.address import leaving
from webha_node.commands import run
from webha_node.site import layout, webroot

DATA = "/var/lib/mysql"
LITTLE = 200  # On the database's disk. The virtual IP moves to a node with more space before the disk is full.
READY = attributes.BEST
PART = 250  # On a node that is not ready, each working service adds this much to the score.
CONFIRM = 2  # Consecutive failed or successful checks needed to change a status.
WRITE_EVERY = 5.0
PUBLISH_EVERY = 10.0
MUCH = 4096
SQL = (
    "SHOW GLOBAL STATUS WHERE Variable_name IN "
    "('wsrep_cluster_status','wsrep_local_state_comment','wsrep_ready','wsrep_cluster_size','wsrep_flow_control_paused_ns')"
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


class BrokenError(Exception):
    """A readiness check completed and found a problem."""


class Opinion:
    """The debounced status of one readiness check.

    The status is unknown (None) until ``confirm`` consecutive results agree, or until a check times out.
    """

    def __init__(self, patience: float, confirm: int = CONFIRM) -> None:
        self.patience, self.confirm = patience, confirm
        self.since: float | None = None  # When the check that is now running began.
        self.problem: str | None = None
        self._good = self._bad = 0
        self._good_now: bool | None = None

    def begins(self, now: float) -> None:
        self.since = now

    def ends(self, now: float, problem: str | None) -> None:
        """Record that a check has finished; ``problem`` is None if it succeeded."""
        timed_out = self.since is not None and now - self.since > self.patience
        self.since = None
        if problem is None and not timed_out:
            self._good, self._bad = self._good + 1, 0
            if self._good >= self.confirm:
                self._good_now, self.problem = True, None
        elif problem is not None:
            self._good, self._bad = 0, self._bad + 1
            if self._bad >= self.confirm:
                self._good_now, self.problem = False, problem

    def good(self, now: float) -> bool | None:
        """Return True if the check passes, False if it fails or hangs, and None if that is not known yet."""
        if self.since is not None and now - self.since > self.patience:
            self._good, self._good_now = 0, False
            self.problem = f"no answer since {now - self.since:.0f} s"
        return self._good_now


def score(service_results: list[bool | None], can_accept_writes: bool | None) -> int | None:
    """Return the readiness score, or None while any result is still unknown.

    ``can_accept_writes`` is True if the database has enough disk space and is not in a minority component.
    """
    if None in (*service_results, can_accept_writes):
        return None
    return READY if can_accept_writes and all(service_results) else PART * sum(map(bool, service_results))


class Looks:
    """The individual readiness checks, each of which raises an exception if it finds a problem."""

    def __init__(self, values: Values) -> None:
        self.values, self.written = values, float("-inf")
        self.connection = sql.Connection(lifetime=20)
        self.few: tuple[float, int] | None = None  # Start time and size, while Galera is in a minority.
        self.galera: dict[str, str] = {}  # Status variables from the last query; empty if it failed.

    def volume(self) -> None:
        """Check that the docroot is mounted, readable and writable."""
        root = self.values.root
        parent_stat = os.stat(os.path.dirname(root))  # noqa: PTH116, PTH120 (few system calls: each may hang)
        if os.stat(root).st_dev == parent_stat.st_dev:  # noqa: PTH116
            raise BrokenError(f"the volume is not mounted at {root}")
        try:
            with open(f"{root}/.webha-release", "rb") as file:  # noqa: PTH123
                file.read(64)
        except FileNotFoundError:
            return  # There is no site yet. Write nothing, because the file would be mistaken for foreign content.
        _code(f"{root}/.webha-current")
        if time.monotonic() - self.written >= WRITE_EVERY:
            with open(f"{root}/.webha-ready.{self.values.name}", "w") as file:  # noqa: PTH123
                file.write(f"{time.time():.0f}\n")
                file.flush()
                os.fsync(file.fileno())
            self.written = time.monotonic()
            if not os.path.exists(f"{root}/.webha-release"):  # noqa: PTH110 (a reset has just erased the site)
                os.unlink(f"{root}/.webha-ready.{self.values.name}")  # noqa: PTH108 (few system calls)

    def database(self) -> None:
        """Check that MariaDB is a synced member of the primary component.

        A server that rejects the login passes: it does answer, and nothing more can be learned about it.
        """
        result = self.connection.query(SQL, seconds=self.values.patience + 5)
        if result.returncode != 0:
            self.few, self.galera = None, {}
            if sql.shut_out(result.stderr):
                return
            raise BrokenError((result.stderr.strip().splitlines() or ["mariadbd does not answer"])[-1])
        state = dict(line.split("\t", 1) for line in result.stdout.splitlines())
        self.galera = dict(state)
        state.pop("wsrep_flow_control_paused_ns", None)
        size = state.pop("wsrep_cluster_size", "")
        expected = {"wsrep_cluster_status": "Primary", "wsrep_local_state_comment": "Synced", "wsrep_ready": "ON"}
        is_minority = state == expected and size.isdigit() and 2 * int(size) <= self.values.nodes
        self.few = ((self.few or (time.monotonic(),))[0], int(size)) if is_minority else None
        if state != expected:
            raise BrokenError("galera: " + ", ".join(state.values()))

    def minority(self, now: float) -> str | None:
        """Return a message if Galera's component has lacked a majority of the nodes for some time.

        Another component may then have the majority and accept writes as well. The condition must persist, for two
        reasons. When members stop one after another, the last one keeps serving, and the readiness checks of the
        stopped nodes must detect their failure first. Also, a returning node shows up in the component here before it
        is Synced.
        """
        component, values = self.few, self.values
        if component is None or now - component[0] <= values.patience + CONFIRM * values.interval:
            return None
        return f"{component[1]} of {values.nodes} nodes in its component"

    def room(self) -> None:
        """Check that the database's disk has enough free space."""
        disk = os.statvfs(DATA)
        free_mb = disk.f_bavail * disk.f_frsize // 1_000_000
        if free_mb < LITTLE:
            raise BrokenError(f"{free_mb} MB free in {DATA}, but {LITTLE} are needed")

    def web(self) -> None:
        """Check that Apache answers and that it executes PHP.

        Without its PHP module, Apache returns the source code of a page with status 200.
        """
        connection = http.client.HTTPConnection("127.0.0.1", self.values.health_port, timeout=self.values.patience + 5)
        try:
            connection.request("GET", "/?alive")
            response = connection.getresponse()
            body = response.read(MUCH)
        finally:
            connection.close()
        if response.status == http.client.SERVICE_UNAVAILABLE:
            raise BrokenError("Apache answers 503: it cannot reach PHP-FPM")
        if response.status != http.client.OK:
            raise BrokenError(f"Apache answers {response.status}")
        if body.strip() != b"alive":
            raise BrokenError(
                "Apache answers without PHP" if b"<?php" in body else "the health page is not from pyinfra-webha"
            )


def _code(link: str) -> None:
    """Check that the current release exists, that Apache serves it, and that Apache can read it.

    A release that is stored on this node's own disk may be missing. Apache neither owns the files nor is in their
    group, so it relies on the permissions for other users.
    """
    try:
        target = os.readlink(link)  # noqa: PTH115 (few system calls: each may hang)
    except FileNotFoundError:
        target = ""  # The code is at the top level of the volume.
    local_dir = str(layout.LOCAL)
    release = target.removeprefix(f"{local_dir}/").partition("/")[0] if target.startswith("/") else ""
    webroot_target = os.readlink(webroot.link())  # noqa: PTH115
    if webroot_target.startswith(f"{local_dir}/{webroot.FOLDERS}/") and webroot_target != f"{local_dir}/{webroot.FOLDERS}/{release}":
        raise BrokenError(f"Apache still serves the release {webroot_target.rpartition('/')[2]}")
    if not release:
        return
    for path in (target, *map(str, PurePosixPath(target).parents)):
        try:
            mode = os.stat(path).st_mode  # noqa: PTH116
        except FileNotFoundError:
            raise BrokenError("the current release is not on this node's disk") from None
        if not mode & stat.S_IXOTH:
            raise BrokenError(f"Apache cannot read the current release: {path} has mode {mode & 0o7777:o}")


def watch(check: Callable[[], None], status: Opinion, interval: float) -> None:
    while True:
        status.begins(time.monotonic())
        try:
            check()
            problem = None
        except (BrokenError, OSError, http.client.HTTPException, ValueError) as error:
            problem = str(error) or type(error).__name__
        status.ends(time.monotonic(), problem)
        time.sleep(interval)


def publish(score_value: int) -> bool:
    """Publish the readiness score, and return False if Pacemaker is not running; the caller retries."""
    return run(*attributes.telling(score_value)).returncode == 0


def main(values: Values) -> None:
    """Run the readiness checks forever, and publish the score to Pacemaker whenever it changes."""
    checks = Looks(values)
    checks_by_name = {"volume": checks.volume, "database": checks.database, "web server": checks.web, "disk": checks.room}
    statuses = {name: Opinion(values.patience) for name in checks_by_name}
    for name, check in checks_by_name.items():
        threading.Thread(target=watch, args=(check, statuses[name], values.interval), daemon=True).start()
    published_score, published_at, last_summary, report_written_at = None, 0.0, "", 0.0
    while True:
        now = time.monotonic()
        *service_results, has_free_space = [status.good(now) for status in statuses.values()]
        minority_problem = checks.minority(now)
        current_score = 0 if leaving() else score(service_results, None if has_free_space is None else has_free_space and not minority_problem)
        if current_score is not None:
            problems = {name: status.problem for name, status in statuses.items() if status.problem}
            problems |= {"database": minority_problem} if minority_problem else {}
            message = f"not ready ({current_score}): " + "; ".join(map(": ".join, problems.items())) if problems else "ready"
            summary = re.sub(r"since \d+ s|\d+ MB free", "", message)
            if summary != last_summary:
                last_summary, report_written_at = summary, 0.0
                print(message, flush=True)
            if now - report_written_at > readiness.EVERY:
                readiness.note(readiness.Findings(current_score, problems, checks.galera))
                report_written_at = now
            if (current_score != published_score or now - published_at > PUBLISH_EVERY) and publish(current_score):
                published_score, published_at = current_score, now
        time.sleep(values.interval / 4)
