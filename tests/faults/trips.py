"""How many commands each node is asked to run over ssh, as its own sshd counts them: each is a round trip and a
process or more.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager

from tests.lab.nodes import everywhere, on

DROP_IN = "/etc/ssh/sshd_config.d/00-webha-bench.conf"
# sshd says it for each command, shell and subsystem of a connection, at VERBOSE (OpenSSH, session.c, do_exec).
_SESSION = re.compile(r"^Starting session: .* from \S+ port (\d+) id \d+$", re.MULTILINE)


def requests(log: str, own_port: str) -> int:
    """Return how many sessions a node's sshd began, but for those of the bench's own connection."""
    return sum(port != own_port for port in _SESSION.findall(log))


@contextmanager
def counting() -> Iterator[None]:
    """Have every sshd say what it is asked for, meanwhile."""
    everywhere(f"echo 'LogLevel VERBOSE' > {DROP_IN} && systemctl reload ssh.service")
    try:
        yield
    finally:
        everywhere(f"rm -f {DROP_IN} && systemctl reload ssh.service")


@contextmanager
def counted(found: dict[str, int]) -> Iterator[None]:
    """Count what is asked meanwhile; ``found`` gets each node's number."""
    begin = everywhere("journalctl -n 1 --show-cursor -o cat | sed -n 's/^-- cursor: //p'")
    yield
    for name, cursor in begin.items():
        port = on(name, "echo $SSH_CONNECTION").split()[1]
        log = on(
            name, f"journalctl --sync; journalctl --after-cursor='{cursor}' -t sshd -t sshd-session -o cat --no-pager"
        )
        found[name] = requests(log, port)
