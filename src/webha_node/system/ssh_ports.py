"""Hook that opens sshd's current ports in the firewall whenever sshd starts or reloads.

``webha-ssh.service`` runs it, so that an administrator who changes the SSH port is not locked out.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from webha_node.system import files
from webha_node.system.commands import capture_stdout, run

SSH_SERVER_NAMES = frozenset({"sshd", "dropbear"})
# Prints sshd's effective configuration and the state of ssh.socket, through which systemd may listen on sshd's behalf.
# The socket's ListenStream takes precedence over sshd's configuration.
SHOW_SSH_CONFIG_SCRIPT = (
    "$(command -v sshd || echo /usr/sbin/sshd) -T; code=$?; systemctl show -p ActiveState,Listen ssh.socket "
    "2>/dev/null; exit $code"
)
_ALL_SSH_RULES_PATTERN = re.compile(r"(?:\t\t# ssh\n(?:\t\t.*tcp dport \d+ accept\n)+)+")
_SSH_RULE_BLOCK_PATTERN = re.compile(r"\t\t# ssh\n(?:\t\t.*tcp dport \d+ accept\n)+")
# Loopback addresses are excluded, because sshd also listens there for X11 and port forwarding.
# So are the sockets of users other than root, because any process can call itself sshd.
_LISTENING_SOCKET_PATTERN = re.compile(
    r"(?!.* uid:[1-9])(?:tcp\s+)?LISTEN\s+\d+\s+\d+\s+(?!127\.|\[::1\])\S+:(\d+)\s.*users:\((.*)\)\)"
)


@dataclass(frozen=True)
class Values:
    """Settings of the hook: the path of the firewall's rules file."""

    rules: str


def parse_ssh_ports(config_lines: Iterable[str], socket_lines: Iterable[str]) -> tuple[int, ...]:
    """Return the ports on which SSH listens now, or will listen after sshd restarts.

    The arguments are the output lines of :data:`SHOW_SSH_CONFIG_SCRIPT` and of ``ss -Hltnpe``.
    """
    lines = list(config_lines)
    # sshd -T always prints a port, but a port in ListenAddress takes precedence.
    ssh_ports = {int(line.rpartition(":")[2]) for line in lines if re.fullmatch(r"listenaddress \S+:\d+", line)}
    ssh_ports = ssh_ports or {int(line.split()[1]) for line in lines if re.fullmatch(r"port \d+", line)}
    if "ActiveState=active" in lines:
        ssh_ports |= {int(port) for line in lines for port in re.findall(r"^Listen=\S*?:?(\d+) \(Stream\)", line)}
    for line in socket_lines:
        match = _LISTENING_SOCKET_PATTERN.match(line)
        if match and SSH_SERVER_NAMES & set(re.findall(r'"([^"]+)"', match[2])):
            ssh_ports.add(int(match[1]))
    return tuple(sorted(ssh_ports))


def replace_ssh_rules(rules: str, ssh_ports: Iterable[int]) -> str:
    """Return the firewall ``rules`` with the SSH rules rewritten for ``ssh_ports``.

    The allowed sources stay the same. If there are no SSH rules or no ports, the text is returned unchanged.
    """
    all_blocks, first_block = _ALL_SSH_RULES_PATTERN.search(rules), _SSH_RULE_BLOCK_PATTERN.search(rules)
    ports = sorted(set(ssh_ports))
    if not all_blocks or not first_block or not ports:
        return rules
    new_blocks = [re.sub(r"dport \d+ accept", f"dport {port} accept", first_block[0]) for port in ports]
    return rules[: all_blocks.start()] + "".join(new_blocks) + rules[all_blocks.end() :]


def main(values: Values) -> None:
    """Update the SSH ports in the rules file, and reload it if the firewall is active."""
    path = Path(values.rules)
    ssh_ports = parse_ssh_ports(
        run("sh", "-c", SHOW_SSH_CONFIG_SCRIPT).stdout.splitlines(),
        (capture_stdout("ss", "-Hltnpe") or "").splitlines(),
    )
    old_rules = path.read_text(encoding="utf-8")
    new_rules = replace_ssh_rules(old_rules, ssh_ports)
    if new_rules == old_rules:
        return
    files.write_atomically(path, new_rules)
    print(f"ssh answers at port {', '.join(map(str, ssh_ports))}: the firewall now allows it")
    if run("nft", "list", "table", "inet", "webha").returncode == 0:
        result = run("nft", "-f", str(path))
        if result.returncode != 0:
            raise SystemExit(f"the rules could not be loaded: {result.stderr}")
