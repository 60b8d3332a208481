"""The Ansible playbook beside which ``script/bench again`` measures (lab/yardsticks/ansible): its own Ansible, its
inventory, its runs.
"""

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
PLACE = Path("/var/cache/webha-lab") / "ansible-2.19"
# Of each node: all that the playbook compares with.
KEPT = ("etc/apache2", "etc/corosync", "etc/mysql", "etc/php", "etc/systemd/system", "etc/webha", f"{DOCROOT[1:]}/sites/default/settings.php")  # fmt: skip  # noqa: E501
_RECAP = re.compile(r"^(\S+)\s+: ok=(\d+)\s+changed=(\d+)\s+unreachable=(\d+)\s+failed=(\d+)", re.MULTILINE)


def changes(said: str) -> int:
    """Return how many tasks changed something, all nodes together, by the recap at the end.

    Raises LabError where there is none.
    """
    found = _RECAP.findall(said)
    if not found:
        raise LabError(f"Ansible ended without a recap:\n{format_last_lines(said)}")
    return sum(int(changed) for _, _, changed, _, _ in found)


def changing(said: str) -> list[str]:
    """Return the tasks that changed something, each with its nodes."""
    found: dict[str, list[str]] = {}
    task = ""
    for line in said.splitlines():
        if heading := re.match(r"(?:TASK|RUNNING HANDLER) \[(.*)\] \**$", line):
            task = heading[1]
        elif node := re.match(r"changed: \[([^\]]+?)( -> [^\]]+)?\]", line):
            found.setdefault(task, []).append(node[1])
    return [f"{name} ({', '.join(dict.fromkeys(nodes))})" for name, nodes in found.items()]


def installed() -> Path:
    """Return ansible-playbook, in a virtual environment of its own that is made where it is missing.

    Raises LabError.
    """
    program = PLACE / "bin" / "ansible-playbook"
    if not program.exists():
        print("bench: installing Ansible", file=sys.stderr, flush=True)
        PLACE.parent.mkdir(parents=True, exist_ok=True)
        for command in (
            [sys.executable, "-m", "venv", "--clear", str(PLACE)],
            [str(PLACE / "bin" / "python"), "-m", "pip", "install", "-q", f"ansible-core=={VERSION}"],
        ):
            done = subprocess.run(command, capture_output=True, text=True, check=False)
            if done.returncode != 0:
                raise LabError(f"`{' '.join(command)}` failed:\n{format_last_lines(done.stderr or done.stdout)}")
    return program


def inventory(folder: Path, php: str) -> dict[str, object]:
    """Return the inventory: the lab's nodes, how to log in, and where the files of each are kept."""
    options = {
        "IdentitiesOnly": "yes",
        "UserKnownHostsFile": access.KNOWN_HOSTS,
        "StrictHostKeyChecking": "yes",
        "SetEnv": "WEBHA_LAB=1",
    }
    return {
        "nodes": {
            "hosts": {one.name: {"ansible_host": one.address} for one in NODES},
            "vars": {
                "ansible_user": "root",
                "ansible_ssh_private_key_file": str(access.CLIENT_KEY),
                (
"ansible_ssh_common_args"
): "-F none " + " ".join(f"-o {name}={value}" for name, value in options.items()),
                "kept": f"{folder}/{{{{ inventory_hostname }}}}",
                "php": php,
                "vip": VIP,
                "domain": DOMAIN,
            },
        }
    }  # fmt: skip


@dataclass(frozen=True)
class Playbook:
    """The playbook, ready for the cluster that is deployed now.

    ``folder`` has copies of the nodes' secrets, and goes with the bench.
    """

    program: Path
    folder: Path

    def run(self, *more: str) -> tuple[float, str]:
        """Run it; return its seconds and what it said.

        Its connections are new ones, as those of somebody who comes back later.
        """
        known = {
            **access.build_environment(),
            "LC_ALL": "C.UTF-8",
            "PYTHONWARNINGS": "ignore",
            "ANSIBLE_HOME": str(self.folder / "home"),
            "ANSIBLE_SSH_CONTROL_PATH_DIR": mkdtemp(prefix="cp", dir=self.folder),
        }
        command = build_hub_command(str(self.program), "-i", str(self.folder / "inventory.json"), PLAYBOOK.name, *more)
        return time_command("the Ansible playbook", command, PLAYBOOK.parent, known)

    def unchanging(self) -> float:
        """Run it; return its seconds. Raises LabError where it changed something."""
        seconds, said = self.run()
        if changes(said):
            raise LabError(f"the Ansible playbook changed a converged cluster: {'; '.join(changing(said))}")
        return seconds


def prepared(folder: Path) -> Playbook:
    """Return the playbook for the cluster that is deployed. Raises LabError where it would change something."""
    book = Playbook(installed(), folder)
    for one in NODES:
        _fetch(one, folder / one.name)
    # Ansible's apt needs it, and installs it by itself where it is missing, but not when it only looks.
    everywhere(
        "dpkg-query -W python3-apt >/dev/null 2>&1 || { apt-get -q update; "
        "DEBIAN_FRONTEND=noninteractive apt-get -q -y --no-install-recommends install python3-apt; }"
    )
    php = on(NODES[0].name, "ls /etc/php").split()[-1]
    (folder / "inventory.json").write_text(json.dumps(inventory(folder, php), indent=1))
    _, said = book.run("--check", "--diff")
    if changes(said):
        raise LabError(
            f"the Ansible playbook does not say what this cluster is, and would change: {'; '.join(changing(said))}. "
            f"Mend {PLAYBOOK}. The end of what it said:\n{format_last_lines(said, 60)}"
        )
    return book


def _fetch(node: Node, folder: Path) -> None:
    """Copy the node's present files, by the names that they have there."""
    folder.mkdir(mode=0o700)
    _piped(access.build_ssh_command(node, f"tar -C / -cf - {' '.join(KEPT)}"), ["tar", "-C", str(folder), "--no-same-owner", "-xf", "-"], node)  # fmt: skip  # noqa: E501


def _piped(source: Sequence[str], target: Sequence[str], node: Node) -> None:
    packed = subprocess.run(source, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    if packed.returncode != 0:
        raise LabError(
            f"{node.name}: the present files cannot be read: {packed.stderr.decode(errors='replace').strip()}"
        )
    subprocess.run(target, input=packed.stdout, check=True)
