"""Install and run the Ansible playbook (lab/yardsticks/ansible) that ``script/bench rerun`` uses as its baseline."""

import json
import re
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from tempfile import mkdtemp

from lab import access
from lab.bench import ROOT, format_last_lines, time_command
from lab.layout import DOMAIN, NODES, VIP, LabError, Node
from lab.network import build_hub_command
from tests.lab.nodes import DOCROOT, everywhere, on

PLAYBOOK = ROOT / "lab" / "yardsticks" / "ansible" / "site.yml"
VERSION = "2.19.*"  # of ansible-core
VENV_DIR = Path("/var/cache/webha-lab") / "ansible-2.19"
# The files on each node that the playbook compares against.
COMPARED_PATHS = ("etc/apache2", "etc/corosync", "etc/mysql", "etc/php", "etc/systemd/system", "etc/webha", f"{DOCROOT[1:]}/sites/default/settings.php")  # fmt: skip  # noqa: E501
_RECAP = re.compile(r"^(\S+)\s+: ok=(\d+)\s+changed=(\d+)\s+unreachable=(\d+)\s+failed=(\d+)", re.MULTILINE)


def count_changes(output: str) -> int:
    """Return the number of changed tasks on all nodes. Raise LabError if the output has no recap."""
    recaps = _RECAP.findall(output)
    if not recaps:
        raise LabError(f"Ansible ended without a recap:\n{format_last_lines(output)}")
    return sum(int(changed) for _, _, changed, _, _ in recaps)


def list_changed_tasks(output: str) -> list[str]:
    """Return the tasks that changed something, each with its nodes."""
    nodes_by_task: dict[str, list[str]] = {}
    task = ""
    for line in output.splitlines():
        if heading := re.match(r"(?:TASK|RUNNING HANDLER) \[(.*)\] \**$", line):
            task = heading[1]
        elif node := re.match(r"changed: \[([^\]]+?)( -> [^\]]+)?\]", line):
            nodes_by_task.setdefault(task, []).append(node[1])
    return [f"{name} ({', '.join(dict.fromkeys(nodes))})" for name, nodes in nodes_by_task.items()]


def ensure_ansible() -> Path:
    """Return the path of ansible-playbook, and install it in its own virtual environment if needed.

    Raises LabError.
    """
    program = VENV_DIR / "bin" / "ansible-playbook"
    if not program.exists():
        print("bench: installing Ansible", file=sys.stderr, flush=True)
        VENV_DIR.parent.mkdir(parents=True, exist_ok=True)
        for command in (
            [sys.executable, "-m", "venv", "--clear", str(VENV_DIR)],
            [str(VENV_DIR / "bin" / "python"), "-m", "pip", "install", "-q", f"ansible-core=={VERSION}"],
        ):
            result = subprocess.run(command, capture_output=True, text=True, check=False)
            if result.returncode != 0:
                raise LabError(f"`{' '.join(command)}` failed:\n{format_last_lines(result.stderr or result.stdout)}")
    return program


def build_inventory(folder: Path, php: str) -> dict[str, object]:
    """Return the inventory: the lab's nodes, the SSH options, and the folder with each node's files."""
    options = {
        "IdentitiesOnly": "yes",
        "UserKnownHostsFile": access.KNOWN_HOSTS,
        "StrictHostKeyChecking": "yes",
        "SetEnv": "WEBHA_LAB=1",
    }
    return {
        "nodes": {
            "hosts": {node.name: {"ansible_host": node.address} for node in NODES},
            "vars": {
                "ansible_user": "root",
                "ansible_ssh_private_key_file": str(access.CLIENT_KEY),
                "ansible_ssh_common_args": "-F none "
                + " ".join(f"-o {name}={value}" for name, value in options.items()),
                "kept": f"{folder}/{{{{ inventory_hostname }}}}",
                "php": php,
                "vip": VIP,
                "domain": DOMAIN,
            },
        }
    }


@dataclass(frozen=True)
class Playbook:
    """The playbook, configured for the deployed cluster.

    ``folder`` holds copies of the nodes' secrets and is deleted after the benchmark.
    """

    program: Path
    folder: Path

    def run(self, *options: str) -> tuple[float, str]:
        """Run the playbook over new SSH connections, and return its seconds and its output."""
        environment = {
            **access.build_environment(),
            "LC_ALL": "C.UTF-8",
            "PYTHONWARNINGS": "ignore",
            "ANSIBLE_HOME": str(self.folder / "home"),
            "ANSIBLE_SSH_CONTROL_PATH_DIR": mkdtemp(prefix="cp", dir=self.folder),
        }
        command = build_hub_command(
            str(self.program), "-i", str(self.folder / "inventory.json"), PLAYBOOK.name, *options
        )
        return time_command("the Ansible playbook", command, PLAYBOOK.parent, environment)

    def unchanging(self) -> float:
        """Run it; return its seconds. Raises LabError where it changed something."""
        seconds, output = self.run()
        if count_changes(output):
            raise LabError(f"the Ansible playbook changed a converged cluster: {'; '.join(list_changed_tasks(output))}")
        return seconds


def prepare_playbook(folder: Path) -> Playbook:
    """Return the playbook for the cluster that is deployed. Raises LabError where it would change something."""
    playbook = Playbook(ensure_ansible(), folder)
    for node in NODES:
        _fetch(node, folder / node.name)
    # Ansible's apt module needs python3-apt, and does not install it in check mode.
    everywhere(
        "dpkg-query -W python3-apt >/dev/null 2>&1 || { apt-get -q update; "
        "DEBIAN_FRONTEND=noninteractive apt-get -q -y --no-install-recommends install python3-apt; }"
    )
    php = on(NODES[0].name, "ls /etc/php").split()[-1]
    (folder / "inventory.json").write_text(json.dumps(build_inventory(folder, php), indent=1))
    _, output = playbook.run("--check", "--diff")
    if count_changes(output):
        raise LabError(
            f"the Ansible playbook does not say what this cluster is, and would change: "
            f"{'; '.join(list_changed_tasks(output))}. "
            f"Mend {PLAYBOOK}. The end of what it said:\n{format_last_lines(output, 60)}"
        )
    return playbook


def _fetch(node: Node, folder: Path) -> None:
    """Copy the node's current files, keeping their paths."""
    folder.mkdir(mode=0o700)
    _pipe(access.build_ssh_command(node, f"tar -C / -cf - {' '.join(COMPARED_PATHS)}"), ["tar", "-C", str(folder), "--no-same-owner", "-xf", "-"], node)  # fmt: skip  # noqa: E501


def _pipe(source: Sequence[str], target: Sequence[str], node: Node) -> None:
    packed = subprocess.run(source, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    if packed.returncode != 0:
        raise LabError(
            f"{node.name}: the present files cannot be read: {packed.stderr.decode(errors='replace').strip()}"
        )
    subprocess.run(target, input=packed.stdout, check=True)
