"""SSH access to the lab: the client key, the nodes' host keys and ssh command lines.

The keys are generated once and survive resets.
"""

import os
import subprocess
import sys
from pathlib import Path

from lab import bmc
from lab.cgroup import Cgroup
from lab.layout import CLOUD, HUB_NAMESPACE, NODES, RUN_DIR, SPARES, STATE_DIR, Node, run_command
from lab.patience import scale_timeout
from lab.variant import get_current_variant

CLIENT_KEY = STATE_DIR / "keys" / "id_ed25519"
KNOWN_HOSTS = RUN_DIR / "known_hosts"
CLOUDS_YAML = RUN_DIR / "clouds.yaml"  # exists only while the lab has a cloud
_MACHINES = (*NODES, *SPARES, CLOUD)


def prepare_keys() -> None:
    """Generate any missing keys and write a known_hosts file with the nodes' host keys."""
    CLIENT_KEY.parent.mkdir(mode=0o700, exist_ok=True)
    for key in (CLIENT_KEY, *map(get_host_key_path, _MACHINES)):
        if not key.with_suffix(".pub").exists():
            key.unlink(missing_ok=True)
            run_command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "webha-lab", "-f", str(key))
    lines = [
        f"{node.name},{node.address} {get_host_key_path(node).with_suffix('.pub').read_text().strip()}\n"
        for node in _MACHINES
    ]
    KNOWN_HOSTS.write_text("".join(lines))


def get_host_key_path(node: Node) -> Path:
    """Return the path of the node's current host key: the replacement's if any, else the original."""
    replacement_key = get_replacement_key_path(node)
    return replacement_key if replacement_key.exists() else CLIENT_KEY.with_name(replacement_key.name)


def get_replacement_key_path(node: Node) -> Path:
    """Return the path of the host key for a machine that has replaced the node."""
    return RUN_DIR / f"{node.name}_host_ed25519"


def replace_host_key(node: Node) -> None:
    """Give the node a new host key, as a replacement machine would have, until the lab is reset."""
    get_replacement_key_path(node).touch()
    get_replacement_key_path(node).with_suffix(".pub").unlink(missing_ok=True)
    prepare_keys()


def restore_host_keys() -> None:
    """Restore the original host keys of all nodes, undoing :func:`replace_host_key`."""
    for node in _MACHINES:
        for path in (get_replacement_key_path(node), get_replacement_key_path(node).with_suffix(".pub")):
            path.unlink(missing_ok=True)
    prepare_keys()


def build_ssh_command(node: Node, *command: str, user: str = "root", **extra_options: object) -> list[str]:
    """Return the ssh command line for a node. The user's own ssh configuration is ignored.

    An instance of the cloud is reached from its own network namespace, whatever its security group says.
    """
    options = {
        "IdentityFile": CLIENT_KEY,
        "IdentitiesOnly": "yes",
        "UserKnownHostsFile": KNOWN_HOSTS,
        "HostKeyAlias": node.address,
        "StrictHostKeyChecking": "yes",
        "ConnectTimeout": int(scale_timeout(5, node)) if node.vm_kind else 5,
        "KexAlgorithms": "curve25519-sha256",  # OpenSSH 9.2's default, sntrup761, takes a third of a second
        "LogLevel": "ERROR",
        "SetEnv": "WEBHA_LAB=1",
        **extra_options,
    }
    flags = [word for name, value in options.items() for word in ("-o", f"{name}={value}")]
    namespace, address = (node.name, "127.0.0.1") if node.instance else (HUB_NAMESPACE, node.address)
    return ["ip", "netns", "exec", namespace, "ssh", "-F", "none", *flags, f"{user}@{address}", *command]


def build_shared_ssh_command(node: Node, *command: str) -> list[str]:
    """Return an ssh command line that uses one shared, persistent connection to the node.

    The connection lasts until the lab stops or :func:`close_shared_connection` is called.
    """
    ssh_command = build_ssh_command(
        node, *command, ControlMaster="auto", ControlPath=get_control_socket_path(node), ControlPersist="yes",
        ServerAliveInterval=5, ServerAliveCountMax=int(scale_timeout(4, node)),
    )  # fmt: skip
    return _get_ssh_cgroup(node).wrap_command(*ssh_command)


def get_control_socket_path(node: Node) -> Path:
    """Return the path of the control socket for the node's shared SSH connection."""
    return RUN_DIR / f"{node.name}.ssh"


def close_shared_connection(node: Node) -> None:
    """Close the node's shared SSH connection, which would hang after a fault is injected."""
    _get_ssh_cgroup(node).kill()
    get_control_socket_path(node).unlink(missing_ok=True)


def _get_ssh_cgroup(node: Node) -> Cgroup:
    return Cgroup(f"ssh/{node.name}")


def try_ssh_command(node: Node, command: str, user: str = "root", timeout: float = 5) -> bool:
    """Run a command on the node over SSH and return True if it succeeds in time."""
    try:
        return (
            subprocess.run(
                build_ssh_command(node, command, user=user),
                stdin=subprocess.DEVNULL,
                capture_output=True,
                timeout=scale_timeout(timeout, node),
                check=False,
            ).returncode
            == 0
        )
    except subprocess.TimeoutExpired:
        return False


def build_environment() -> dict[str, str]:
    """Return the environment variables for a command started by ``script/lab run``."""
    user = "debian" if any(node.vm_kind == "cloud" for node in _MACHINES) else get_current_variant().login
    login_variables = {} if user == "root" else {"WEBHA_SSH_USER": user}
    cloud_variables = {"OS_CLIENT_CONFIG_FILE": str(CLOUDS_YAML)} if CLOUDS_YAML.exists() else {}
    fence_variables = {"WEBHA_FENCE_PASSWORD": bmc.PASSWORD} if bmc.DIRECTORY.exists() else {}
    return {
        **login_variables,
        **fence_variables,
        **os.environ,
        **cloud_variables,
        "PATH": f"{Path(sys.prefix) / 'bin'}:{os.environ.get('PATH', os.defpath)}",
        "WEBHA_LAB": "1",
        "WEBHA_SSH_KEY": str(CLIENT_KEY),
        "WEBHA_SSH_KNOWN_HOSTS": str(KNOWN_HOSTS),
        "PYINFRA_PROGRESS": "off",
    }
