"""Repair of the local Gluster mount and brick in cases where Gluster does not recover by itself.

webha-docroot.timer runs the keeper (through :mod:`webha_node.site.docroot_service`), which does the following:

- It mounts the docroot if the mount is missing or its client has died ("Transport endpoint is not connected"). A client
  without a majority of bricks reports the same error and is left alone. So is a slow client, which may be waiting for a
  peer.
- It restarts this node's brick if the process has died. glusterd does that only when glusterd itself starts.
- It restarts the self-heal daemon if that has died, or after a pause (:mod:`webha_node.gluster.heal_pause`).
- It restarts a brick that runs but that clients cannot find. After a power cut on all nodes, glusterd was observed to
  start a brick twice at once and then never to know its port ("Online Y", "TCP Port N/A"). Clients that had already
  found the brick stay connected, but no other client finds it. `gluster volume start force` does not help until the
  process has exited.
- It restarts a glusterd that has forgotten the volume although its files are intact. Gluster 11.1 sometimes does that
  when `gluster volume start force` cannot reach the self-heal daemon.
- It restarts a glusterd that all peers reject, as they do once after :mod:`webha_node.gluster.state_repair`.
- It stops a brick whose directory has lost the volume ID, because the directory was emptied or the disk replaced.
  Otherwise the brick would keep running on a broken directory.
- It keeps a restarted brick's former port answering (:mod:`webha_node.gluster.former_port`).
- It restarts a client (the mount or the self-heal daemon) that still does not connect to a running brick. Otherwise
  every write would leave a pending heal for that brick, and nothing would heal it. The active node hands over the
  virtual IP before it remounts, because visitors must not see an empty docroot.
- It keeps the docroot unmounted while this node's brick is down and the other bricks are still being filled.
- It counts the files that the other bricks lack (:mod:`webha_node.gluster.heal_report`).
- It stops Gluster if the brick has gone back in time (:mod:`webha_node.gluster.counters`).
"""

import os
import random
import re
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from webha_node.gluster import former_port, heal_pause, heal_report
from webha_node.gluster.client import parse_connected_brick_addresses, read_socket_inodes, stat_mount
from webha_node.system import commands, maintenance, vip
from webha_node.system.hints import TaskHint
from webha_node.system.reachability import is_reachable
from webha_node.system.threads import start_isolated_thread
from webha_node.values import NODE_CONFIG_PATH

TIMER_UNIT = "webha-docroot.timer"
# Starting Python costs more than a check, so one process runs several checks. The interval is the same as the timer's.
CHECKS_PER_PROCESS, CHECK_INTERVAL_SECONDS = 90, 10.0
# The number of consecutive failed checks, ten seconds apart, that triggers a repair. A working client tries to
# reconnect every three seconds.
FAILED_CHECK_LIMIT = 2
RETRY_CHECKS = 6  # between attempts to start the self-heal daemon, which the owner may have turned off
FAILED_CLIENT_CHECK_LIMIT = 3  # leaves a returning node time to restart its brick and to relay the former port
# The limit doubles, up to this value, each time a client restart does not help. Otherwise the virtual IP would move
# from node to node forever.
MAX_FAILED_CHECK_LIMIT = 32
HANDOVER_TIMEOUT_SECONDS = 5.0  # Time allowed for the virtual IP to move.
# With --xml, the gluster command exits with 0 even when it is refused. Only its output shows the refusal.
GLUSTERD_LOCKED_PATTERN = re.compile("Another transaction|Locking failed")
MAX_GLUSTER_ATTEMPTS = 6
STATE_DIR = Path("/run/webha/gluster-clients")
# This file exists until Gluster has recorded that this node's new brick needs a full heal. If the brick started before
# that, Gluster would trust its contents.
REPLACEMENT_MARKER_PATH = Path("/var/lib/webha/gluster-replacing")
GLUSTERD_LOG_PATH = Path("/var/log/glusterfs/glusterd.log")
GLUSTERD_VOLUMES_DIR = Path("/var/lib/glusterd/vols")
# This drop-in of the mount unit exists while most bricks are still being filled from this node's.
ONLY_COPY_DROP_IN = "/etc/systemd/system/{unit}.d/webha-only-copy.conf"


@dataclass(frozen=True)
class Values:
    """Settings of the docroot keeper.

    ``unit`` is the systemd unit of the mount, ``nodes`` maps node names to addresses, and ``name`` is this node's.
    """

    volume: str
    brick: str
    root: str
    unit: str
    vip: str
    nodes: dict[str, str]
    name: str
    grace: float = 0  # seconds for a load balancer to notice a handover


class DocrootKeeper:
    """The checks and repairs for the Gluster mount, brick and self-heal daemon of one node."""

    def __init__(self, values: Values) -> None:
        self.values = values
        # Client PID to sockets, at the last healthy check.
        self._healthy_clients: dict[str, frozenset[str] | None] = {}
        self._brick_pid = ""  # The brick's process at the last healthy check.
        self._log_size = 0  # Of glusterd's log, which grows when glusterd forgets the volume.
        self.client_patterns = {
            "self-heal": heal_pause.DAEMON_PATTERN,
            "mount": f"^/usr/sbin/glusterfs .* {re.escape(values.root)}$",
        }

    def run_command(self, *argv: str, seconds: float = 30) -> subprocess.CompletedProcess[str]:
        return commands.run(*argv, seconds=seconds)

    def run_gluster(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Run a gluster command, retrying while another node holds glusterd's lock.

        Nodes that booted together run their checks at the same moment.
        """
        for _ in range(MAX_GLUSTER_ATTEMPTS):
            result = self.run_command("gluster", "--mode=script", *arguments, seconds=25)
            if not GLUSTERD_LOCKED_PATTERN.search(result.stdout + result.stderr):
                break
            time.sleep(random.uniform(0.2, 1.0))  # noqa: S311 (only jitter, to spread out the nodes' retries)
        return result

    def find_pids(self, pattern: str, *options: str) -> list[str]:
        """Return the IDs of root's processes whose command line matches ``pattern``."""
        return self.run_command("pgrep", "-U0", *options, "-f", pattern).stdout.split()

    def is_mounted(self) -> bool:
        """Return True if GlusterFS is mounted at the docroot, even if its client has died."""
        mounts = Path("/proc/mounts").read_text(errors="replace")
        expected_columns = [self.values.root, "fuse.glusterfs"]
        return any(line.split()[1:3] == expected_columns for line in mounts.split("\n"))

    def stat_docroot(self) -> subprocess.CompletedProcess[str]:
        return stat_mount(self.values.root)

    def is_mount_disconnected(self) -> bool:
        """Return True if the mount's client has died or cannot serve any files."""
        return "Transport endpoint is not connected" in self.stat_docroot().stderr

    def has_volume_id(self) -> bool | None:
        """Return True if the brick directory has a volume ID, or None if the directory does not exist."""
        try:
            os.getxattr(self.values.brick, "trusted.glusterfs.volume-id")
        except FileNotFoundError:
            return None
        except OSError:
            return False
        return True

    def unmount_docroot(self) -> None:
        while self.is_mounted():
            if self.run_command("umount", "-l", self.values.root).returncode != 0:
                break

    def remount_docroot(self, reason: str) -> None:
        print(f"the docroot is mounted again: {reason}")
        self.unmount_docroot()
        self.run_command("systemctl", "reset-failed", self.values.unit)
        sys.stderr.write(self.run_command("systemctl", "start", self.values.unit, seconds=80).stderr)

    def find_newest_client_pid(self, kind: str) -> str | None:
        """Return the PID of the newest client of this kind ("mount" or "self-heal"), or None.

        An older client keeps running for as long as a shell has its working directory in the unmounted file system.
        """
        return next(iter(self.find_pids(self.client_patterns[kind], "-n")), None)

    def list_tcp_connections(self) -> str:
        return self.run_command("ss", "-Htnp", "state", "established").stdout

    def list_brick_nodes(self) -> list[str]:
        """Return the nodes that have a brick according to glusterd's files, or all nodes if none is listed."""
        brick_files = [path.name for path in (GLUSTERD_VOLUMES_DIR / self.values.volume / "bricks").glob("*")]
        brick_nodes = [
            node for node in self.values.nodes if any(file_name.startswith(f"{node}:") for file_name in brick_files)
        ]
        return brick_nodes or list(self.values.nodes)

    def find_disconnected_bricks(self, ss_output: str, pid: str) -> list[str]:
        """Return the nodes to whose brick the client process ``pid`` is not connected."""
        connected_addresses = parse_connected_brick_addresses(ss_output, pid)
        return [name for name in self.list_brick_nodes() if self.values.nodes[name] not in connected_addresses]

    def is_client_without_quorum(self) -> bool:
        """Return True if the mount's client is running but is connected to too few bricks to serve files."""
        client = self.find_newest_client_pid("mount")
        return client is not None and 2 * len(
            self.find_disconnected_bricks(self.list_tcp_connections(), client)
        ) >= len(self.list_brick_nodes())

    def query_brick_status(self, name: str) -> str:
        """Return glusterd's status of the brick on node ``name``, as XML."""
        return self.run_gluster("volume", "status", self.values.volume, f"{name}:{self.values.brick}", "--xml").stdout

    def is_brick_online(self, name: str) -> bool:
        """Return True if glusterd reports that the brick on node ``name`` is running."""
        brick = re.escape(self.values.brick)
        return bool(re.search(rf"<path>{brick}</path>.*?<status>1</status>", self.query_brick_status(name), re.DOTALL))

    def is_brick_port_missing(self, brick_pid: str) -> bool:
        """Return True if glusterd knows no port for the local brick, so that clients cannot find it.

        Once glusterd has reported a port for the process ``brick_pid``, it is not queried again.
        """
        marker = STATE_DIR / "with-port"
        if marker.exists() and marker.read_text() == brick_pid:
            return False
        local_node = next(
            (name for name in self.values.nodes if self.find_pids(f"glusterfsd -s {re.escape(name)} ")), None
        )
        if local_node is None:
            return False
        if re.search(r"<port>\d+</port>", status_xml := self.query_brick_status(local_node)):
            marker.parent.mkdir(parents=True, exist_ok=True)
            marker.write_text(brick_pid)
        return "<port>N/A</port>" in status_xml

    def is_volume_forgotten(self) -> bool:
        """Return True if glusterd has the volume's files, but says that the volume does not exist."""
        has_files = (GLUSTERD_VOLUMES_DIR / self.values.volume / "info").exists()
        return has_files and "does not exist" in self.run_gluster("volume", "info", self.values.volume).stderr

    def reload_volume(self) -> None:
        """Restart glusterd, unless a peer is missing: the others could lose their quorum and stop their bricks."""
        if "Disconnected" in self.run_gluster("peer", "status").stdout:
            print("glusterd has forgotten the volume, and is restarted when all of its peers are connected")
            return
        print("glusterd has forgotten the volume, so it is restarted")
        update_failure_counter("volume", failed=False)
        sys.stderr.write(self.run_command("systemctl", "restart", "glusterd", seconds=80).stderr)

    def force_start_volume(self, reason: str) -> None:
        """Make glusterd start those processes of the volume that are not running on this node."""
        if REPLACEMENT_MARKER_PATH.exists():
            print(f"{reason}, but this node's replacement is unfinished: run {TaskHint('nodes')}")
            return
        result = self.run_gluster("volume", "start", self.values.volume, "force")
        output = " ".join((result.stdout + result.stderr).split())
        print(f"{reason}: {output or 'gluster did not answer in time'}")
        if "Quorum not met" in output and self.is_rejected_by_all_peers():
            print("all peers have rejected this glusterd, so it is restarted to repeat the handshake")
            sys.stderr.write(self.run_command("systemctl", "restart", "glusterd", seconds=80).stderr)

    def is_rejected_by_all_peers(self) -> bool:
        states = re.findall(r"(?m)^State: (.*)", self.run_gluster("peer", "status").stdout)
        return set(states) == {"Peer Rejected (Connected)"}

    def restart_stuck_clients(self) -> dict[str, frozenset[str] | None]:
        """Restart Gluster clients that have stopped trying to reach a brick.

        Returns the PIDs of the fully connected clients, each with its sockets.
        """
        clients = {kind: self.find_newest_client_pid(kind) for kind in self.client_patterns}
        # Read the sockets before listing the connections, so that a change in between shows at the next check.
        connected_clients = {client: read_socket_inodes(client) for client in clients.values() if client is not None}
        ss_output = self.list_tcp_connections()
        for kind, client in clients.items():
            if client is None:
                continue
            disconnected = self.find_disconnected_bricks(ss_output, client)
            if disconnected:
                del connected_clients[client]
            failure_limit = compute_failure_limit(kind, not disconnected)
            stuck = [
                name
                for name in self.values.nodes
                if update_failure_counter(f"{kind}.{name}", name in disconnected and self.is_brick_online(name))
                >= failure_limit
            ]
            if not stuck or (
                kind == "mount" and not vip.hand_over_vip(self.values.vip, HANDOVER_TIMEOUT_SECONDS, self.values.grace)
            ):
                continue
            for counter_file in STATE_DIR.glob(f"{kind}.*"):
                counter_file.unlink()
            update_failure_counter(f"{kind}-starts")
            reason = f"its client has no connection to the brick of {', '.join(stuck)}"
            if kind == "mount":
                self.remount_docroot(reason)
            else:
                self.run_command("kill", client)
                self.force_start_volume(f"the self-heal daemon is restarted, {reason}")
        return connected_clients

    def restart_self_heal_daemon(self, *, has_brick: bool) -> None:
        is_missing = has_brick and not self.find_newest_client_pid("self-heal") and not heal_pause.read_short_nodes()
        if update_failure_counter("daemon", is_missing) % RETRY_CHECKS != FAILED_CHECK_LIMIT:
            return
        # The command starts the bricks of all nodes, also one that is stopped on purpose or has been emptied.
        if all(self.is_brick_online(name) for name in self.list_brick_nodes() if is_reachable(self.values.nodes[name])):
            self.force_start_volume("the self-heal daemon does not run")

    def is_still_healthy(self) -> bool:
        """Return True if nothing has changed since a check that found no problem.

        Unlike a full check, this starts no process.
        """
        # A Gluster client closes the socket of a lost connection, so the same sockets mean the same connections.
        return (
            bool(self._healthy_clients)
            and Path("/proc", self._brick_pid).exists()
            and _read_log_size() == self._log_size
            and all(sockets and read_socket_inodes(pid) == sockets for pid, sockets in self._healthy_clients.items())
            and bool(self.has_volume_id())
            and self.is_mounted()
            and not self.is_mount_disconnected()
        )

    def check_and_repair(self) -> None:
        """Check the mount, the brick and the clients once, and repair any that are broken."""
        brick, self._healthy_clients = self.values.brick, {}
        # The pattern is anchored, because a shell that searches for the brick has the same text in its own command
        # line.
        brick_pids = self.find_pids(f"^/usr/sbin/glusterfsd .*--brick-name {re.escape(brick)}( |$)")
        is_only_copy_down = not brick_pids and Path(ONLY_COPY_DROP_IN.format(unit=self.values.unit)).exists()
        if is_only_copy_down:
            print("the docroot stays unmounted until this node's brick runs, because the other bricks lack files")
            self.unmount_docroot()
        elif self.is_mounted() and self.is_mount_disconnected() and not self.is_client_without_quorum():
            self.remount_docroot("its client has died")
        if self.run_command("systemctl", "is-active", "-q", "glusterd").returncode != 0:
            return
        is_forgotten = self.is_volume_forgotten()
        if update_failure_counter("volume", is_forgotten) >= FAILED_CHECK_LIMIT:
            self.reload_volume()
        if not is_only_copy_down and not self.is_mounted():
            self.remount_docroot("it was not")
        has_id = self.has_volume_id()
        if brick_pids and not has_id:
            self.run_command("kill", *brick_pids)
            print(
                f"{brick} has lost the volume's id, so its brick is stopped: {TaskHint('status')} says how to heal it"
            )
        lacks_port = bool(brick_pids and has_id) and self.is_brick_port_missing(brick_pids[-1])
        if update_failure_counter("port", lacks_port) >= FAILED_CHECK_LIMIT:
            self.run_command("kill", *brick_pids)
            print("glusterd knows no port of this node's brick: it is started again")
        volume_exists = (GLUSTERD_VOLUMES_DIR / self.values.volume).is_dir()
        if update_failure_counter("brick", not brick_pids and bool(has_id) and volume_exists) >= FAILED_CHECK_LIMIT:
            self.force_start_volume("this node's brick does not run")
        self.restart_self_heal_daemon(has_brick=bool(brick_pids))
        clients = self.restart_stuck_clients()
        if brick_pids and has_id and not (lacks_port or is_forgotten) and len(clients) == len(self.client_patterns):
            self._healthy_clients, self._brick_pid, self._log_size = clients, brick_pids[-1], _read_log_size()


def _read_log_size() -> int:
    with suppress(OSError):
        return GLUSTERD_LOG_PATH.stat().st_size
    return 0


def read_counter(key: str) -> int:
    counter_file = STATE_DIR / key
    return int(counter_file.read_text()) if counter_file.exists() else 0


def update_failure_counter(key: str, failed: bool = True) -> int:
    """Increment the counter ``key`` if ``failed``, otherwise reset it, and return its new value."""
    STATE_DIR.mkdir(parents=True, exist_ok=True)
    if not failed:
        (STATE_DIR / key).unlink(missing_ok=True)
        return 0
    failures = read_counter(key) + 1
    (STATE_DIR / key).write_text(str(failures))
    return failures


def compute_failure_limit(kind: str, fully_connected: bool) -> int:
    """Return the number of consecutive failed checks after which a client is restarted.

    The limit doubles with each restart, and is reset once the client is connected to all bricks.
    """
    if fully_connected:
        (STATE_DIR / f"{kind}-starts").unlink(missing_ok=True)
    return min(MAX_FAILED_CHECK_LIMIT, FAILED_CLIENT_CHECK_LIMIT << read_counter(f"{kind}-starts"))


def _read_deploy_mtimes() -> list[int]:
    """Return the modification times of the program archive and node.json, which a deploy changes."""
    return [path.stat().st_mtime_ns for path in (Path(sys.argv[0]), NODE_CONFIG_PATH) if path.exists()]


def start_background_checks(values: Values) -> None:
    arguments = values.name, Path(values.brick), GLUSTERD_VOLUMES_DIR / values.volume, values.root
    start_isolated_thread(partial(heal_report.report_forever, *arguments))
    start_isolated_thread(partial(former_port.watch_forever, values.volume, values.name, values.nodes))


def run_checks(values: Values, after_check: Callable[[DocrootKeeper], None]) -> None:
    """Run a check and ``after_check`` every ten seconds, while the timer is active and nothing new has been deployed.

    The timer starts the next process. Nothing is done in maintenance mode, because an administrator may have unmounted
    or stopped something on purpose.
    """
    keeper, initial_mtimes = DocrootKeeper(values), _read_deploy_mtimes()
    start_background_checks(values)
    for iteration in range(CHECKS_PER_PROCESS):
        if iteration:
            time.sleep(CHECK_INTERVAL_SECONDS)
        if _read_deploy_mtimes() != initial_mtimes:
            return
        if maintenance.is_enabled():
            continue
        if not keeper.is_still_healthy():
            if iteration and keeper.run_command("systemctl", "is-active", "-q", TIMER_UNIT).returncode != 0:
                return
            keeper.check_and_repair()
        after_check(keeper)
