"""Count the SSH commands that each node receives, from its sshd log. Each costs a round trip and a process."""

import re
from collections.abc import Iterator
from contextlib import contextmanager

from tests.lab.nodes import everywhere, on

DROP_IN = "/etc/ssh/sshd_config.d/00-webha-bench.conf"
# At VERBOSE, sshd logs this for each command, shell and subsystem (OpenSSH, session.c, do_exec).
_SESSION = re.compile(r"^Starting session: .* from \S+ port (\d+) id \d+$", re.MULTILINE)


def count_sessions(log: str, own_port: str) -> int:
    """Return the number of sessions in an sshd log, excluding the benchmark's own connection."""
    return sum(port != own_port for port in _SESSION.findall(log))


@contextmanager
def enable_session_log() -> Iterator[None]:
    """Make every sshd log its sessions during the block."""
    everywhere(f"echo 'LogLevel VERBOSE' > {DROP_IN} && systemctl reload ssh.service")
    try:
        yield
    finally:
        everywhere(f"rm -f {DROP_IN} && systemctl reload ssh.service")


@contextmanager
def record_session_counts(counts: dict[str, int]) -> Iterator[None]:
    """Count each node's SSH sessions during the block, and store the numbers in ``counts``."""
    cursors = everywhere("journalctl -n 1 --show-cursor -o cat | sed -n 's/^-- cursor: //p'")
    yield
    for name, cursor in cursors.items():
        port = on(name, "echo $SSH_CONNECTION").split()[1]
        log = on(
            name, f"journalctl --sync; journalctl --after-cursor='{cursor}' -t sshd -t sshd-session -o cat --no-pager"
        )
        counts[name] = count_sessions(log, port)
