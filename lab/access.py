"""SSH access to the lab: the client key, the nodes' host keys and ssh command lines.

The keys are generated once and survive resets.
"""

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
CLOUDS_YAML = RUN / "clouds.yaml"  # exists only while the lab has a cloud
_MACHINES = (*NODES, *SPARES, CLOUD)


def prepare() -> None:
    """Generate any missing keys and write a known_hosts file with the nodes' host keys."""
    KEY.parent.mkdir(mode=0o700, exist_ok=True)
    for key in (KEY, *map(host_key, _MACHINES)):
        if not key.with_suffix(".pub").exists():
            key.unlink(missing_ok=True)
            call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "webha-lab", "-f", str(key))
    lines = [f"{node.name},{node.address} {host_key(node).with_suffix('.pub').read_text().strip()}\n" for node in _MACHINES]
    KNOWN_HOSTS.write_text("".join(lines))


def host_key(node: Node) -> Path:
    """Return the path of the node's current host key: the replacement's if any, else the original."""
    replacement_key = renewed(node)
    return replacement_key if replacement_key.exists() else KEY.with_name(replacement_key.name)


def renewed(node: Node) -> Path:
    """Return the path of the host key for a machine that has replaced the node."""
    return RUN / f"{node.name}_host_ed25519"


def new_host_key(node: Node) -> None:
    """Give the node a new host key, as a replacement machine would have, until the lab is reset."""
    renewed(node).touch()
    renewed(node).with_suffix(".pub").unlink(missing_ok=True)
    prepare()


def former_host_keys() -> None:
    """Restore the original host keys of all nodes, undoing :func:`replace_host_key`."""
    for node in _MACHINES:
        for path in (renewed(node), renewed(node).with_suffix(".pub")):
            path.unlink(missing_ok=True)
    prepare()


def ssh(node: Node, *command: str, user: str = "root", **extra_options: object) -> list[str]:
    """Return the ssh command line for a node. The user's own ssh configuration is ignored."""
    options = {
        "IdentityFile": KEY,
        "IdentitiesOnly": "yes",
        "UserKnownHostsFile": KNOWN_HOSTS,
        "StrictHostKeyChecking": "yes",
        "ConnectTimeout": int(patient(5, node)) if node.vm_kind else 5,
        "KexAlgorithms": "curve25519-sha256",  # OpenSSH 9.2's default, sntrup761, takes a third of a second
        "LogLevel": "ERROR",
        "SetEnv": "WEBHA_LAB=1",
        **extra_options,
    }
    flags = [word for name, value in options.items() for word in ("-o", f"{name}={value}")]
    return inside("ssh", "-F", "none", *flags, f"{user}@{node.address}", *command)


def kept(node: Node, *command: str) -> list[str]:
    """Return an ssh command line that uses one shared, persistent connection to the node.

    The connection lasts until the lab stops or :func:`close_shared_connection` is called.
    """
    ssh_command = ssh(
        node, *command, ControlMaster="auto", ControlPath=socket(node), ControlPersist="yes",
        ServerAliveInterval=5, ServerAliveCountMax=int(patient(4, node)),
    )  # fmt: skip
    return _connections(node).wrap(*ssh_command)


def socket(node: Node) -> Path:
    """Return the path of the control socket for the node's shared SSH connection."""
    return RUN / f"{node.name}.ssh"


def let_go(node: Node) -> None:
    """Close the node's shared SSH connection, which would hang after a fault is injected."""
    _connections(node).kill()
    socket(node).unlink(missing_ok=True)


def _connections(node: Node) -> Group:
    return Group(f"ssh/{node.name}")


def answers(node: Node, command: str, user: str = "root", timeout: float = 5) -> bool:
    """Run a command on the node over SSH and return True if it succeeds in time."""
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
    """Return the environment variables for a command started by ``script/lab run``."""
    user = "debian" if any(node.vm_kind == "cloud" for node in _MACHINES) else chosen().login
    login_variables = {} if user == "root" else {"WEBHA_SSH_USER": user}
    cloud_variables = {"OS_CLIENT_CONFIG_FILE": str(CLOUDS_YAML)} if CLOUDS_YAML.exists() else {}
    return {
        **login_variables,
        **os.environ,
        **cloud_variables,
        "PATH": f"{Path(sys.prefix) / 'bin'}:{os.environ.get('PATH', os.defpath)}",
        "WEBHA_LAB": "1",
        "WEBHA_SSH_KEY": str(KEY),
        "WEBHA_SSH_KNOWN_HOSTS": str(KNOWN_HOSTS),
        "PYINFRA_PROGRESS": "off",
    }
