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

from webha_node import attributes, files, sql
from webha_node.commands import said
from webha_node.galera.decisions import Position, Seen
from webha_node.grastate import Grastate, parse, position
from webha_node.reach import connects

DATA = Path("/var/lib/mysql")
NOTES = Path("/run/webha")
PORT = 4567
ROOM = 200_000_000
RECOVERY = 900.0
_DATABASE_PROGRAMS = (b"mariadbd", b"mysqld", b"mariadb-backup", b"mariabackup")
_SHOWN = "ActiveState,Job,UnitFileState,InactiveEnterTimestampMonotonic,MainPID"
_SQL = "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_cluster_status', 'wsrep_cluster_state_uuid')"
_CONNECTION = sql.Connection(lifetime=300)


class Machine:
    """The local node ``name`` as the keeper observes and controls it.

    ``nodes`` maps the names of all nodes to their addresses.
    """

    def __init__(self, name: str, nodes: Mapping[str, str]) -> None:
        self.name, self.nodes = name, nodes
        self.reason = self.kind = self.begun = self.standstill = ""
        self.work: subprocess.Popen[bytes] | None = None
        self.deadline = 0.0
        self.seen = Seen()

    def now(self) -> float:
        """Return the time of the monotonic clock, in seconds."""
        return time.monotonic()

    def boot(self) -> str:
        """Return an ID that distinguishes this keeper process's values from those of earlier processes."""
        self.begun = self.begun or f"{int(time.monotonic() * 10):x}"
        return self.begun

    def look(self) -> Seen:
        """Return the current state of the local mariadbd."""
        if self._still_primary():
            return self.seen
        output = said("systemctl", "show", "-p", _SHOWN, "mariadb.service")
        if output is None:
            self.seen = Seen(unit="active")  # systemd does not answer: the state is unknown.
            return self.seen
        unit_properties = dict(line.split("=", 1) for line in output.splitlines() if "=" in line)
        status = _status() if unit_properties.get("ActiveState") == "active" else {}
        cluster_status = status.get("wsrep_cluster_status")
        self.seen = Seen(
            unit=unit_properties.get("ActiveState", "active"),
            queued=bool(unit_properties.get("Job", "").strip("0")),
            enabled=unit_properties.get("UnitFileState", "").startswith("enabled"),
            stopped_at=unit_properties.get("InactiveEnterTimestampMonotonic", "0"),
            status="Primary" if cluster_status == "primary" else cluster_status,
            uuid=status.get("wsrep_cluster_state_uuid", ""),
        )
        return self.seen if cluster_status == "primary" else self._closer(unit_properties.get("MainPID", "0"))

    def _still_primary(self) -> bool:
        """Return True if mariadbd is still in the same primary component as at the last check.

        In that case systemd need not be queried, which saves half of the keeper's work.
        """
        if self.seen.status != "Primary" or self.seen.queued:
            return False
        return _status() == {"wsrep_cluster_status": "primary", "wsrep_cluster_state_uuid": self.seen.uuid}

    def _closer(self, pid: str) -> Seen:
        grastate: Grastate | tuple[()] | None
        try:
            grastate = parse((DATA / "grastate.dat").read_text())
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
            disk = os.statvfs(DATA)
            has_free_space = disk.f_bavail * disk.f_frsize >= ROOM and disk.f_bavail * 50 >= disk.f_blocks
        except OSError:
            has_free_space = False
        self.seen = replace(
            self.seen,
            listens=any(listens(table) for table in tcp_tables),
            has_peer=not tcp_tables or any(has_peer(table) for table in tcp_tables),
            new_cluster=b"wsrep-new-cluster" in cmdline.replace(b"_", b"-"),
            grastate=grastate,
            room=has_free_space,
            job=self.kind if self.work is not None and self.work.poll() is None else "",
        )
        return self.seen

    def tell(self, text: str) -> bool:
        """Publish this node's state to the other nodes, and return True if Pacemaker accepted it."""
        return attributes.tell(attributes.GALERA, text)

    def hear(self) -> tuple[set[str], dict[str, str]]:
        """Return the members of this Corosync partition and the value that each node has published."""
        return set((said("crm_node", "-p") or "").split()), attributes.hear(attributes.GALERA)

    def say(self, reason: str) -> None:
        """Write ``reason`` to the journal and to the status file, if it differs from the previous one."""
        if self.seen.room is False:
            reason += (
                "; the data directory has less than 200 MB or 2 % free: the database is not started until it has more"
            )
        if reason != self.reason:
            self.reason = reason
            print(reason, flush=True)
            with contextlib.suppress(OSError):
                (NOTES / "galera-keeper.said").write_text(f"{reason}\n")

    def recall(self) -> str:
        """Return the value that :meth:`save_requested_stop` last stored since boot, or an empty string."""
        try:
            return str(json.loads((NOTES / "galera-keeper.json").read_text())["asked"])
        except (OSError, ValueError, KeyError):
            return ""

    def remember(self, requested_stop: str) -> None:
        """Record which downtime of mariadbd the keeper itself caused."""
        NOTES.mkdir(exist_ok=True)
        files.replace(NOTES / "galera-keeper.json", json.dumps({"asked": requested_stop}))

    def stop(self) -> None:
        said("systemctl", "--no-block", "stop", "mariadb.service")

    def kill(self) -> None:
        """Kill a mariadbd that does not shut down."""
        said("systemctl", "kill", "-s", "KILL", "mariadb.service")

    def start(self, restart: bool) -> None:
        """Start or restart mariadbd without waiting for it."""
        said("systemctl", "reset-failed", "mariadb.service")
        said("systemctl", "--no-block", "restart" if restart else "start", "mariadb.service")

    def recover(self) -> None:
        """Start galera_recovery in the background to read the position from the data directory.

        It runs as the same user as mariadb.service, and never while a mariadbd is running.
        """
        if not alive():
            self._begin("recovering", "runuser", "-u", "mysql", "--", "/usr/bin/galera_recovery")

    def recovered(self) -> Position | None:
        """Return the result of galera_recovery once, after it has finished; otherwise return None."""
        process = self.work
        if process is None or (process.poll() is None and (self.kind == "bootstrapping" or self.now() < self.deadline)):
            # Never kill galera_new_cluster: that would turn every later start into a bootstrap. systemd limits how long
            # it runs.
            return None
        self.work = None
        if process.poll() is None:
            with contextlib.suppress(OSError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        if self.kind != "recovering" or process.stdout is None:
            return None
        output = process.stdout.read().decode(errors="replace")
        uuid_and_seqno = position(output) if process.returncode == 0 else None
        return Position(self.standstill, *uuid_and_seqno) if uuid_and_seqno else Position(self.standstill)

    def _begin(self, kind: str, *argv: str) -> None:
        self.kind, self.standstill, self.deadline = kind, self.seen.stopped_at, self.now() + RECOVERY
        output = subprocess.PIPE if kind == "recovering" else None
        self.work = subprocess.Popen(argv, stdout=output, stdin=subprocess.DEVNULL, start_new_session=True)

    def bootstrap(self) -> None:
        """Bootstrap a new primary component from this node, unless a database may be running anywhere.

        Every peer must refuse a connection to its Galera port, and no local MariaDB process may be running.
        """
        possibly_running = [name for name, address in self.nodes.items() if name != self.name and not refused(address)]
        if possibly_running or alive():
            self.say(f"not bootstrapped: a database may run on {', '.join(possibly_running) or self.name}")
            return
        path = DATA / "grastate.dat"
        text = path.read_text()
        if "safe_to_bootstrap:" in text:
            files.edit(path, re.sub(r"^safe_to_bootstrap:.*$", "safe_to_bootstrap: 1", text, flags=re.MULTILINE))
        else:
            files.edit(path, f"{text.rstrip()}\nsafe_to_bootstrap: 1\n")
        said("systemctl", "reset-failed", "mariadb.service")
        self._begin("bootstrapping", "galera_new_cluster")


def _status() -> dict[str, str]:
    """Return mariadbd's cluster status and UUID in lower case, or an empty dict if the query fails."""
    result = _CONNECTION.query(_SQL)
    lines = result.stdout.lower().splitlines() if result.returncode == 0 else []
    return dict(line.split("\t", 1) for line in lines if "\t" in line)


def listens(table: str) -> bool:
    """Return True if the text of /proc/net/tcp (or tcp6) shows a listener on the Galera port."""
    rows = (line.split() for line in table.splitlines()[1:])
    return any(row[1].endswith(f":{PORT:04X}") and row[3] == "0A" for row in rows)


def has_peer(table: str) -> bool:
    """Return True if /proc/net/tcp (or tcp6) shows an established Galera connection to another host."""
    for row in (line.split() for line in table.splitlines()[1:]):
        (local, local_port), (remote, remote_port) = row[1].split(":"), row[2].split(":")
        if row[3] == "01" and local != remote and f"{PORT:04X}" in (local_port, remote_port):
            return True
    return False


def refused(address: str) -> bool:
    """Return True if ``address`` refuses connections to the Galera port.

    Only a refusal proves that nothing is listening; a timeout does not.
    """
    return connects(address, PORT, 2) is False


def _read_namespace_depth(process: Path) -> int:
    """Return the number of PID namespaces in which the process has an ID (proc_pid_status(5), NSpid)."""
    match = re.search(rb"^NSpid:(.*)$", (process / "status").read_bytes(), re.MULTILINE)
    return len(match[1].split()) if match else 1


def alive() -> bool:
    """Return True if a MariaDB process is running on this machine, under systemd or not.

    Processes in containers do not count.
    """
    own_depth = _read_namespace_depth(Path("/proc/self"))
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            name = (process / "comm").read_bytes().strip()
            if name in _DATABASE_PROGRAMS and _read_namespace_depth(process) == own_depth:
                return True
    return False
