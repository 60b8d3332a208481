"""Control groups that hold the lab's processes.

The lab uses cgroups to find and stop exactly the processes it started. The kernel tracks membership and children
inherit it, so there are no stale PIDs, no names to match and no escaped children. This includes the processes inside
the nodes.
"""

import contextlib
import os
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from lab.layout import LabError
from lab.patience import wait_for_condition

LAB_CGROUP_NAME = "webha-lab"


def list_mount_points(fs_type: str) -> list[Path]:
    """Return the mount points of all file systems of the given type."""
    lines = (line.split() for line in Path("/proc/self/mounts").read_text().splitlines())
    return [Path(fields[1]) for fields in lines if fields[2] == fs_type]


def find_cgroup2_mount() -> Path:
    """Return the mount point of cgroup2, the only hierarchy that the lab itself uses."""
    mount_points = list_mount_points("cgroup2")
    if not mount_points:
        raise LabError(
            "cgroup2 is not mounted: mount -t cgroup2 none /sys/fs/cgroup (Debian's systemd does it at boot)"
        )
    return mount_points[0]


@dataclass(frozen=True)
class Cgroup:
    name: str  # relative path, such as "nodoha/machine"; "" is the cgroup of the whole lab

    @property
    def path(self) -> Path:
        return find_cgroup2_mount() / LAB_CGROUP_NAME / self.name

    def is_populated(self) -> bool:
        try:
            return "populated 1" in (self.path / "cgroup.events").read_text()
        except FileNotFoundError:
            return False

    def wrap_command(self, *command: str) -> list[str]:
        """Return a command line that joins this cgroup and then executes ``command``."""
        self.path.mkdir(parents=True, exist_ok=True)
        return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(self.path / "cgroup.procs"), *command]

    def start(self, *command: str, log: Path) -> None:
        """Start a background process in this cgroup, detached from the caller's terminal and pipes."""
        with log.open("ab") as log_file:
            subprocess.Popen(  # never waited for; the cgroup shows when it has exited
                self.wrap_command(*command),
                stdin=subprocess.DEVNULL,
                stdout=log_file,
                stderr=log_file,
                start_new_session=True,
                cwd="/",
            )

    def list_pids(self) -> list[int]:
        """Return the PIDs of all processes in this cgroup and its descendants."""
        pids: list[int] = []
        for folder, _, _ in os.walk(self.path):  # os.walk skips cgroups that disappear during the walk
            with contextlib.suppress(OSError):
                pids += map(int, (Path(folder) / "cgroup.procs").read_text().split())
        return pids

    def freeze(self, timeout: float = 1) -> None:
        """Freeze all processes in this cgroup.

        Returns after ``timeout`` seconds even if the kernel does not report the cgroup as frozen. A process that waits
        for a frozen file system never counts as frozen, but it does not run either.
        """
        (self.path / "cgroup.freeze").write_text("1")
        deadline = time.monotonic() + timeout
        while "frozen 1" not in (self.path / "cgroup.events").read_text() and time.monotonic() < deadline:
            time.sleep(0.005)

    def thaw(self) -> None:
        """Unfreeze the processes in this cgroup."""
        with contextlib.suppress(FileNotFoundError):
            (self.path / "cgroup.freeze").write_text("0")

    def is_frozen(self) -> bool:
        """Return True if this cgroup has been ordered to freeze."""
        try:
            return (self.path / "cgroup.freeze").read_text().strip() == "1"
        except FileNotFoundError:
            return False

    def kill(self) -> None:
        """Kill all processes in this cgroup with SIGKILL, wait until they are gone, and remove it."""

        def kill_remaining() -> bool:
            # Repeated, because a process such as a new SSH client may join the cgroup after the first signal.
            with contextlib.suppress(FileNotFoundError):
                (self.path / "cgroup.kill").write_text("1")
            return not self.is_populated()

        error_message = f"processes in {self.path} survive SIGKILL: see its cgroup.procs and /proc/PID/stack"
        wait_for_condition(kill_remaining, 15, error_message, poll_interval=0.01)
        self.remove()

    def remove(self) -> None:
        """Remove this empty cgroup from every hierarchy.

        On a host with both cgroup versions, systemd-nspawn leaves groups of the same name in cgroup v1.
        """
        for mount_point in [*list_mount_points("cgroup2"), *list_mount_points("cgroup")]:
            for folder, _, _ in os.walk(mount_point / LAB_CGROUP_NAME / self.name, topdown=False):
                with contextlib.suppress(OSError):
                    Path(folder).rmdir()
