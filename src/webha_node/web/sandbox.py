"""The launcher of a site's code: ``node.pyz sandbox SLICE MODE COMMAND...``.

It applies the limits and restrictions that ``templates/site/sandbox.part`` gives to the site's units. Each stage
replaces the process, so the command keeps its caller's streams, terminal and signals, which a service would not.
"""

import ctypes
import errno
import os
import signal
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import NoReturn

from webha_node.system.commands import run

CONFINED, OWNER_COMMAND = "confined", "owner"  # an owner's command may make links, and shares /tmp with the owner
HIDDEN_DIRS = ("/var/spool/cron", "/run/dbus")  # cron, at and logind would start processes outside the sandbox
# A named pipe would hold the Apache thread that opens it. io_uring would bypass the filter.
DENIED_CALLS = ("mknod", "mknodat", "io_uring_setup")
LINK_CALLS = ("symlink", "symlinkat")  # Apache's check of a link's owner can be raced
_ENTERED = "-"  # in place of the slice, once the process is in it
_ALLOW, _RETURN_ERROR, _NO_NEW_PRIVILEGES_ATTRIBUTE = 0x7FFF0000, 0x00050000, 3  # seccomp.h
_COMPATIBLE_ARCHITECTURES = (b"x86", b"arm")  # some plugins bring 32-bit programs


def launch_command(slice_name: str, mode: str, command: Sequence[str]) -> NoReturn:
    """Replace this process, which runs as root, by ``command``."""
    try:
        if slice_name == _ENTERED:
            _enter_sandbox(mode)
        else:
            command = (
                *("systemd-run", "--scope", "--quiet", "--collect", f"--slice={slice_name}", *_list_verbatim_options()),
                *("--description=A site's command", "unshare", "--mount", "--ipc", "--propagation=slave"),
                *(sys.executable, "-I", sys.argv[0], "sandbox", _ENTERED, mode, *command),
            )
        for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, and the command would inherit that
            signal.signal(number, signal.SIG_DFL)
        os.execvp(command[0], list(command))  # noqa: S606 (the caller's command needs no shell)
    except OSError as error:
        sys.exit(f"the site's sandbox could not be set up: {error}")


def _list_verbatim_options() -> list[str]:
    """Return the option that keeps systemd-run from expanding "$" in arguments. Versions before 254 need none."""
    return ["--expand-environment=no"] if "--expand-env" in run("systemd-run", "--help", seconds=60).stdout else []


def _enter_sandbox(mode: str) -> None:
    for folder in filter(Path.is_dir, map(Path, HIDDEN_DIRS)):
        _mount_empty_folder(folder, "mode=0")
    if mode == CONFINED:
        _mount_empty_folder(Path("/tmp"), "mode=1777")  # noqa: S108 (it becomes private)
    deny_system_calls((*DENIED_CALLS, *(LINK_CALLS if mode == CONFINED else ())))


def deny_system_calls(names: Iterable[str]) -> None:
    """Make these calls fail with EPERM in this process and its children. Needs root. Raises OSError."""
    library = ctypes.CDLL("libseccomp.so.2")  # systemd depends on it
    library.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(library.seccomp_init(_ALLOW))
    for architecture in _COMPATIBLE_ARCHITECTURES:
        library.seccomp_arch_add(rules, library.seccomp_arch_resolve_name(architecture))
    results = [library.seccomp_attr_set(rules, _NO_NEW_PRIVILEGES_ATTRIBUTE, 0)]  # a local sendmail is setgid
    for name in names:
        number = library.seccomp_syscall_resolve_name(name.encode())
        results.append(library.seccomp_rule_add(rules, _RETURN_ERROR | errno.EPERM, number, 0))
    if code := min(*results, library.seccomp_load(rules)):
        raise OSError(-code, f"seccomp: {os.strerror(-code)}")


def _mount_empty_folder(folder: Path, options: str) -> None:
    if ctypes.CDLL(None, use_errno=True).mount(b"tmpfs", bytes(folder), b"tmpfs", ctypes.c_ulong(0), options.encode()):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(folder))
