"""Whenever sshd starts or reads its configuration again, the firewall lets people in at the port that it has now.

``webha-ssh.service`` runs this, so that nobody is locked out who gives sshd another port.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from webha_node import files
from webha_node.commands import run, said

SERVERS = frozenset({"sshd", "dropbear"})
# sshd's own answer, and the socket by which systemd may listen in its place: ListenStream wins over sshd's configuration (ssh.socket).
CONFIGURED = "$(command -v sshd || echo /usr/sbin/sshd) -T; said=$?; systemctl show -p ActiveState,Listen ssh.socket 2>/dev/null; exit $said"
_RULES = re.compile(r"(?:\t\t# ssh\n(?:\t\t.*tcp dport \d+ accept\n)+)+")
_ONE = re.compile(r"\t\t# ssh\n(?:\t\t.*tcp dport \d+ accept\n)+")
# Not on the loopback interface: there sshd also listens for X11 and port forwarding.
_SOCKET = re.compile(r"(?:tcp\s+)?LISTEN\s+\d+\s+\d+\s+(?!127\.|\[::1\])\S+:(\d+)\s.*users:\((.*)\)")


@dataclass(frozen=True)
class Values:
    """The file with the firewall's rules."""

    rules: str


def ports(configured: Iterable[str], sockets: Iterable[str]) -> tuple[int, ...]:
    """Return where ssh answers, or will when sshd starts again; by what :data:`CONFIGURED` and ``ss -Hltnp`` print."""
    lines = list(configured)
    # sshd -T always names a port; one of ListenAddress wins over it.
    found = {int(line.rpartition(":")[2]) for line in lines if re.fullmatch(r"listenaddress \S+:\d+", line)}
    found = found or {int(line.split()[1]) for line in lines if re.fullmatch(r"port \d+", line)}
    if "ActiveState=active" in lines:
        found |= {int(one) for line in lines for one in re.findall(r"^Listen=\S*?:?(\d+) \(Stream\)", line)}
    for line in sockets:
        read = _SOCKET.match(line)
        if read and SERVERS & set(re.findall(r'"([^"]+)"', read[2])):
            found.add(int(read[1]))
    return tuple(sorted(found))


def opened(rules: str, wanted: Iterable[int]) -> str:
    """Return the firewall's ``rules`` with those of ssh for the ``wanted`` ports, for whom they were; unchanged without any."""
    there, one = _RULES.search(rules), _ONE.search(rules)
    each = [re.sub(r"dport \d+ accept", f"dport {port} accept", one[0]) for port in sorted(set(wanted)) if one]
    return rules[: there.start()] + "".join(each) + rules[there.end() :] if there and each else rules


def main(values: Values) -> None:
    """Change the rules on disk, and load them where some are loaded."""
    path = Path(values.rules)
    now = ports(run("sh", "-c", CONFIGURED).stdout.splitlines(), (said("ss", "-Hltnp") or "").splitlines())
    before = path.read_text(encoding="utf-8")
    after = opened(before, now)
    if after == before:
        return
    files.replace(path, after)
    print(f"ssh answers at port {', '.join(map(str, now))}: the firewall lets in there")
    if run("nft", "list", "table", "inet", "webha").returncode == 0:
        loaded = run("nft", "-f", str(path))
        if loaded.returncode != 0:
            raise SystemExit(f"the rules could not be loaded: {loaded.stderr}")
