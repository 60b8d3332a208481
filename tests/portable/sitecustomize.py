"""Hide from Python what macOS lacks. Python imports this file at startup if its folder is in PYTHONPATH."""

import _socket
import os
import select
import signal
import socket
import sys
import time

_SOCKET_NAMES = (
    "TCP_KEEPIDLE",
    "TCP_USER_TIMEOUT",
    "TCP_CORK",
    "TCP_QUICKACK",
    "AF_NETLINK",
    "SO_BINDTODEVICE",
    "SO_PEERCRED",
)
_LINUX_ONLY = {
    _socket: _SOCKET_NAMES,
    socket: _SOCKET_NAMES,
    os: (
        *("O_TMPFILE", "O_NOATIME", "O_DIRECT", "O_PATH", "copy_file_range", "fdatasync", "getxattr", "listxattr"),
        *("memfd_create", "pidfd_open", "pipe2", "posix_fadvise", "posix_fallocate", "sched_getaffinity", "splice"),
    ),
    select: ("epoll",),
    signal: ("SIGRTMIN", "SIGPWR", "sigtimedwait"),
    time: ("CLOCK_BOOTTIME",),
}


def _hide_kernel_files(event: str, arguments: tuple[object, ...]) -> None:
    if event == "open" and str(arguments[0]).startswith(("/proc/", "/sys/")):
        raise FileNotFoundError(arguments[0])


for module, names in _LINUX_ONLY.items():
    for name in names:
        vars(module).pop(name, None)
        if name in getattr(module, "__all__", ()):
            module.__all__.remove(name)
sys.addaudithook(_hide_kernel_files)
