"""The Galera keeper's interface to systemd, mariadbd, its data directory and Pacemaker attributes."""

import contextlib
import json
import os
import re
import signal
import subprocess
import time
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from webha_node.galera.decisions import LocalObservation, RecoveredPosition
from webha_node.galera.grastate import (
    NO_HISTORY_UUID,
    RECOVERY_COMMAND,
    TRANSFER_FILES,
    Grastate,
    parse_grastate,
    parse_start_position,
)
from webha_node.system import attributes, files, sql
from webha_node.system.commands import capture_stdout, parse_pairs
from webha_node.system.disk_space import describe_database_shortage
from webha_node.system.reachability import probe_tcp_port
from webha_node.web.processes import is_site_process

DATA_DIR = Path("/var/lib/mysql")
RUNTIME_DIR = Path("/run/webha")
GALERA_PORT = 4567
RECOVERY_TIMEOUT_SECONDS = 900.0
_DATABASE_PROGRAMS = (b"mariadbd", b"mysqld", b"mariadb-backup", b"mariabackup")
_UNIT_PROPERTIES = "ActiveState,Job,UnitFileState,InactiveEnterTimestampMonotonic,MainPID"
_STATUS_QUERY = "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_cluster_status', 'wsrep_cluster_state_uuid')"
_CONNECTION = sql.PersistentConnection(lifetime=300)


class Machine:
    """The local node ``name`` as the keeper observes and controls it.

    ``nodes`` maps the names of all nodes to their addresses.
    """

    def __init__(self, name: str, nodes: Mapping[str, str]) -> None:
        self.name, self.nodes = name, nodes
        self.last_reason = self.job_kind = self.instance_id = self.job_stopped_at = ""
        self.job_process: subprocess.Popen[bytes] | None = None
        self.job_deadline = 0.0
        self.observation = LocalObservation()

    def read_clock(self) -> float:
        """Return the time of the monotonic clock, in seconds."""
        return time.monotonic()

    def get_instance_id(self) -> str:
        """Return an ID that distinguishes this keeper process's values from those of earlier processes."""
        self.instance_id = self.instance_id or f"{int(time.monotonic() * 10):x}"
        return self.instance_id

    def observe_database(self) -> LocalObservation:
        """Return the current state of the local mariadbd."""
        if self._is_still_primary():
            return self.observation
        output = capture_stdout("systemctl", "show", "-p", _UNIT_PROPERTIES, "mariadb.service")
        if output is None:
            self.observation = LocalObservation(unit="active")  # systemd does not answer: the state is unknown.
            return self.observation
        unit_properties = parse_pairs(output)
        status = _query_cluster_status() if unit_properties.get("ActiveState") == "active" else {}
        cluster_status = status.get("wsrep_cluster_status")
        self.observation = LocalObservation(
            unit=unit_properties.get("ActiveState", "active"),
            queued=bool(unit_properties.get("Job", "").strip("0")),
            enabled=unit_properties.get("UnitFileState", "").startswith("enabled"),
            stopped_at=unit_properties.get("InactiveEnterTimestampMonotonic", "0"),
            status="Primary" if cluster_status == "primary" else cluster_status,
            uuid=status.get("wsrep_cluster_state_uuid", ""),
        )
        if cluster_status == "primary":
            return self.observation
        return self._observe_details(unit_properties.get("MainPID", "0"))

    def _is_still_primary(self) -> bool:
        """Return True if mariadbd is still in the same primary component as at the last check.

        In that case systemd need not be queried, which saves half of the keeper's work.
        """
        if self.observation.status != "Primary" or self.observation.queued:
            return False
        return _query_cluster_status() == {
            "wsrep_cluster_status": "primary",
            "wsrep_cluster_state_uuid": self.observation.uuid,
        }

    def _observe_details(self, pid: str) -> LocalObservation:
        grastate: Grastate | tuple[()] | None
        try:
            grastate = _read_grastate()
        except FileNotFoundError:
            grastate = ()
        except (OSError, ValueError):
            grastate = None
        tcp_tables, cmdline = [], b""
        for name in ("tcp", "tcp6"):
            with contextlib.suppress(OSError):
                tcp_tables.append(Path(f"/proc/net/{name}").read_text())
        with contextlib.suppress(OSError):
            cmdline = Path(f"/proc/{int(pid)}/cmdline").read_bytes()
        try:
            has_free_space = not describe_database_shortage(DATA_DIR)
        except OSError:
            has_free_space = False
        self.observation = replace(
            self.observation,
            listens=any(has_galera_listener(table) for table in tcp_tables),
            has_peer=not tcp_tables or any(has_peer_connection(table) for table in tcp_tables),
            new_cluster=b"wsrep-new-cluster" in cmdline.replace(b"_", b"-"),
            grastate=grastate,
            was_interrupted=_was_interrupted(),
            room=has_free_space,
            job=self.job_kind if self.job_process is not None and self.job_process.poll() is None else "",
        )
        return self.observation

    def publish_state(self, text: str) -> bool:
        """Publish this node's state to the other nodes, and return True if Pacemaker accepted it."""
        return attributes.set_private_attribute(attributes.GALERA_ATTRIBUTE, text)

    def read_members_and_states(self) -> tuple[set[str], dict[str, str]]:
        """Return the members of this Corosync partition and the value that each node has published."""
        return set((capture_stdout("crm_node", "-p") or "").split()), attributes.query_all_nodes(
            attributes.GALERA_ATTRIBUTE
        )

    def log_reason(self, reason: str) -> None:
        """Write ``reason`` to the journal and to the status file, if it differs from the previous one."""
        if self.observation.room is False:
            reason += (
                "; the data directory has less than 200 MB or 500 inodes free: the database is not started until it "
                "has more"
            )
        if reason != self.last_reason:
            self.last_reason = reason
            print(reason, flush=True)
            with contextlib.suppress(OSError):
                (RUNTIME_DIR / "galera-keeper.said").write_text(f"{reason}\n")

    def load_requested_stop(self) -> str:
        """Return the value that :meth:`save_requested_stop` last stored since boot, or an empty string."""
        try:
            return str(json.loads((RUNTIME_DIR / "galera-keeper.json").read_text())["asked"])
        except (OSError, ValueError, KeyError):
            return ""

    def save_requested_stop(self, requested_stop: str) -> None:
        """Record which downtime of mariadbd the keeper itself caused."""
        RUNTIME_DIR.mkdir(exist_ok=True)
        files.write_atomically(RUNTIME_DIR / "galera-keeper.json", json.dumps({"asked": requested_stop}))

    def stop_database(self) -> None:
        capture_stdout("systemctl", "--no-block", "stop", "mariadb.service")

    def kill_database(self) -> None:
        """Kill a mariadbd that does not shut down."""
        capture_stdout("systemctl", "kill", "-s", "KILL", "mariadb.service")

    def start_database(self, restart: bool) -> None:
        """Start or restart mariadbd without waiting for it."""
        remove_blank_transaction_log()
        capture_stdout("systemctl", "reset-failed", "mariadb.service")
        capture_stdout("systemctl", "--no-block", "restart" if restart else "start", "mariadb.service")

    def start_position_recovery(self) -> None:
        """Start galera_recovery in the background to read the position from the data directory.

        It runs as the same user as mariadb.service, and never while a mariadbd is running.
        """
        if not is_mariadb_running():
            remove_blank_transaction_log()
            self._start_background_job("recovering", *RECOVERY_COMMAND)

    def collect_recovered_position(self) -> RecoveredPosition | None:
        """Return the result of galera_recovery once, after it has finished; otherwise return None."""
        process = self.job_process
        if process is None or (
            process.poll() is None and (self.job_kind == "bootstrapping" or self.read_clock() < self.job_deadline)
        ):
            # Never kill galera_new_cluster: that would turn every later start into a bootstrap. systemd limits how long
            # it runs.
            return None
        self.job_process = None
        if process.poll() is None:
            with contextlib.suppress(OSError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        if self.job_kind != "recovering" or process.stdout is None:
            return None
        output = process.stdout.read().decode(errors="replace")
        uuid_and_seqno = parse_start_position(output) if process.returncode == 0 else None
        if uuid_and_seqno is None:
            return RecoveredPosition(self.job_stopped_at)
        return RecoveredPosition(self.job_stopped_at, *uuid_and_seqno)

    def _start_background_job(self, kind: str, *argv: str) -> None:
        self.job_kind = kind
        self.job_stopped_at = self.observation.stopped_at
        self.job_deadline = self.read_clock() + RECOVERY_TIMEOUT_SECONDS
        output = subprocess.PIPE if kind == "recovering" else None
        self.job_process = subprocess.Popen(argv, stdout=output, stdin=subprocess.DEVNULL, start_new_session=True)

    def bootstrap_cluster(self, uuid: str = NO_HISTORY_UUID) -> None:
        """Bootstrap a new primary component from this node, unless a database may be running anywhere.

        Every peer must refuse a connection to its Galera port, and no local MariaDB process may be running. ``uuid``
        is the cluster that the data belongs to, in case grastate.dat has lost it.
        """
        possibly_running = [
            name for name, address in self.nodes.items() if name != self.name and not is_galera_port_closed(address)
        ]
        if possibly_running or is_mariadb_running():
            self.log_reason(f"not bootstrapped: a database may run on {', '.join(possibly_running) or self.name}")
            return
        path = DATA_DIR / "grastate.dat"
        text = path.read_text()
        if not _read_grastate().has_history:
            # An interrupted schema change may be applied but not counted. Without a cache, all others take a full copy.
            (DATA_DIR / "galera.cache").unlink(missing_ok=True)
            text = f"# GALERA saved state\nversion: 2.1\nuuid:    {uuid}\nseqno:   -1\n"
        if "safe_to_bootstrap:" in text:
            text = re.sub(r"^safe_to_bootstrap:.*$", "safe_to_bootstrap: 1", text, flags=re.MULTILINE)
        else:
            text = f"{text.rstrip()}\nsafe_to_bootstrap: 1\n"
        files.rewrite_keeping_permissions(path, text)
        remove_blank_transaction_log()
        capture_stdout("systemctl", "reset-failed", "mariadb.service")
        self._start_background_job("bootstrapping", "galera_new_cluster")


def _read_grastate() -> Grastate:
    """Read grastate.dat. Like Galera (saved_state.cpp), take a blank file for one without a history."""
    text = (DATA_DIR / "grastate.dat").read_text()
    return Grastate(NO_HISTORY_UUID, -1, False) if files.is_blank(text) else parse_grastate(text)


def _was_interrupted() -> bool:
    """Return True if mariadbd crashed as a member of the cluster, and not while it received a full copy.

    A node that leaves, as one with inconsistent data does, removes gvwstate.dat (gcomm/src/pc.cpp, PC::close). The
    drop-in of mariadb.service renames that file.
    """
    try:
        names = {path.name for path in DATA_DIR.iterdir()}
    except OSError:
        return False
    return bool(names & {"gvwstate.dat", "wsrep_interrupted"}) and not names & TRANSFER_FILES


def remove_blank_transaction_log() -> None:
    """Remove a tc.log that contains only zeros, and therefore no transaction.

    mariadbd fills a new tc.log with zeros before it writes the header (TC_LOG_MMAP::open). If a full disk or a power
    cut interrupts that, every later start fails with "Can't init tc log".
    """
    path = DATA_DIR / "tc.log"
    with contextlib.suppress(OSError):
        if not any(path.read_bytes()) and not is_mariadb_running():
            path.unlink()
            print(f"removed {path}, which an interrupted start had left blank", flush=True)


def _query_cluster_status() -> dict[str, str]:
    """Return mariadbd's cluster status and UUID in lower case, or an empty dict if the query fails."""
    result = _CONNECTION.query(_STATUS_QUERY)
    return parse_pairs(result.stdout.lower(), "\t") if result.returncode == 0 else {}


def has_galera_listener(table: str) -> bool:
    """Return True if the text of /proc/net/tcp (or tcp6) shows a listener on the Galera port."""
    rows = (line.split() for line in table.splitlines()[1:])
    return any(row[1].endswith(f":{GALERA_PORT:04X}") and row[3] == "0A" for row in rows)


def has_peer_connection(table: str) -> bool:
    """Return True if /proc/net/tcp (or tcp6) shows an established Galera connection to another host."""
    for row in (line.split() for line in table.splitlines()[1:]):
        (local, local_port), (remote, remote_port) = row[1].split(":"), row[2].split(":")
        if row[3] == "01" and local != remote and f"{GALERA_PORT:04X}" in (local_port, remote_port):
            return True
    return False


def is_galera_port_closed(address: str) -> bool:
    """Return True if ``address`` refuses connections to the Galera port.

    Only a refusal proves that nothing is listening; a timeout does not.
    """
    return probe_tcp_port(address, GALERA_PORT, 2) is False


def _read_namespace_depth(process: Path) -> int:
    """Return the number of PID namespaces in which the process has an ID (proc_pid_status(5), NSpid)."""
    match = re.search(rb"^NSpid:(.*)$", (process / "status").read_bytes(), re.MULTILINE)
    return len(match[1].split()) if match else 1


def is_mariadb_running() -> bool:
    """Return True if a MariaDB process is running on this machine, under systemd or not.

    Processes in containers and those of a site do not count.
    """
    own_depth = _read_namespace_depth(Path("/proc/self"))
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            name = (process / "comm").read_bytes().strip()
            if (
                name in _DATABASE_PROGRAMS
                and _read_namespace_depth(process) == own_depth
                and not is_site_process(process)
            ):
                return True
    return False
