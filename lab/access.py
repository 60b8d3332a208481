"""Who may log in where: the lab's one client key and the nodes' host keys, made once and kept across resets."""

import os
import subprocess
import sys
from pathlib import Path

from lab.group import Group
from lab.layout import CLOUD, NODES, RUN, SPARES, STATE, Node, call
from lab.network import inside
from lab.patience import patient
from lab.variant import chosen

KEY = STATE / "keys" / "id_ed25519"
KNOWN_HOSTS = RUN / "known_hosts"
CLOUDS_YAML = RUN / "clouds.yaml"  # there while the lab has a cloud
_MACHINES = (*NODES, *SPARES, CLOUD)


def prepare() -> None:
    """Make the keys that are missing, and write the known_hosts that tells what the nodes' keys are."""
    KEY.parent.mkdir(mode=0o700, exist_ok=True)
    for key in (KEY, *map(host_key, _MACHINES)):
        if not key.with_suffix(".pub").exists():
            key.unlink(missing_ok=True)
            call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "webha-lab", "-f", str(key))
    lines = [f"{n.name},{n.address} {host_key(n).with_suffix('.pub').read_text().strip()}\n" for n in _MACHINES]
    KNOWN_HOSTS.write_text("".join(lines))


def host_key(node: Node) -> Path:
    """The key that the node has on its disk: its own of always, or that of the machine that took its place."""
    new = renewed(node)
    return new if new.exists() else KEY.with_name(new.name)


def renewed(node: Node) -> Path:
    """Where the key of a machine is that took the node's place."""
    return RUN / f"{node.name}_host_ed25519"


def new_host_key(node: Node) -> None:
    """Give the node a key that nobody has seen, as another machine has it, until the lab is reset."""
    renewed(node).touch()
    renewed(node).with_suffix(".pub").unlink(missing_ok=True)
    prepare()


def former_host_keys() -> None:
    """Take back what :func:`new_host_key` gave."""
    for node in _MACHINES:
        for path in (renewed(node), renewed(node).with_suffix(".pub")):
            path.unlink(missing_ok=True)
    prepare()


def ssh(node: Node, *command: str, user: str = "root", **more: object) -> list[str]:
    """The command line of an ssh to NODE, with further options; the user's own ssh configuration has no say in it."""
    options = {
        "IdentityFile": KEY,
        "IdentitiesOnly": "yes",
        "UserKnownHostsFile": KNOWN_HOSTS,
        "StrictHostKeyChecking": "yes",
        "ConnectTimeout": int(patient(5, node)) if node.vm_kind else 5,
        "KexAlgorithms": "curve25519-sha256",  # the default of OpenSSH 9.2, sntrup761, takes a third of a second
        "LogLevel": "ERROR",
        "SetEnv": "WEBHA_LAB=1",
        **more,
    }
    flags = [word for name, value in options.items() for word in ("-o", f"{name}={value}")]
    return inside("ssh", "-F", "none", *flags, f"{user}@{node.address}", *command)


def kept(node: Node, *command: str) -> list[str]:
    """The same over one connection, which the next command finds. It ends with the lab, and with `let_go`."""
    line = ssh(
        node, *command, ControlMaster="auto", ControlPath=socket(node), ControlPersist="yes",
        ServerAliveInterval=5, ServerAliveCountMax=int(patient(4, node)),
    )  # fmt: skip
    return _connections(node).wrap(*line)


def socket(node: Node) -> Path:
    """Where the node's kept connection is."""
    return RUN / f"{node.name}.ssh"


def let_go(node: Node) -> None:
    """End the kept connection: what happens to the node next would leave it hanging."""
    _connections(node).kill()
    socket(node).unlink(missing_ok=True)


def _connections(node: Node) -> Group:
    return Group(f"ssh/{node.name}")


def answers(node: Node, command: str, user: str = "root", timeout: float = 5) -> bool:
    """Whether COMMAND succeeds on the node, over ssh."""
    try:
        return (
            subprocess.run(
                ssh(node, command, user=user),
                stdin=subprocess.DEVNULL,
                capture_output=True,
                timeout=patient(timeout, node),
                check=False,
            ).returncode
            == 0
        )
    except subprocess.TimeoutExpired:
        return False


def environment() -> dict[str, str]:
    """What a command of `run` finds in its environment."""
    user = "debian" if any(node.vm_kind == "cloud" for node in _MACHINES) else chosen().login
    login = {} if user == "root" else {"WEBHA_SSH_USER": user}
    cloud = {"OS_CLIENT_CONFIG_FILE": str(CLOUDS_YAML)} if CLOUDS_YAML.exists() else {}
    return {
        **login,
        **os.environ,
        **cloud,
        "PATH": f"{Path(sys.prefix) / 'bin'}:{os.environ.get('PATH', os.defpath)}",
        "WEBHA_LAB": "1",
        "WEBHA_SSH_KEY": str(KEY),
        "WEBHA_SSH_KNOWN_HOSTS": str(KNOWN_HOSTS),
        "PYINFRA_PROGRESS": "off",
    }
