"""Records the raw output of every fact on a lab node: ``python -m tests.lab.capture FOLDER [FACT…] [--node NAME]``.

FOLDER is the suite's name, then the kind if the node is a VM, then ``bare`` if nothing is deployed: ``trixie``,
``bookworm-cloud-bare``. The only secret in the output is the hash of the database password, which is replaced.
"""

import argparse
import re
import shlex
import subprocess

from lab import access
from lab.layout import NODES, RUN_DIR, SPARES, Node
from tests.unit.captured_facts import CAPTURED, CAPTURED_ON_VMS, FACTS, VM_FACTS

HASH = re.compile(r"^\|?\*[0-9A-F]{40}$", re.MULTILINE)


def capture_facts(node: Node, folder_name: str, names: list[str]) -> None:
    """Run the facts' commands as the deploy would: on a cloud VM as ``debian`` with sudo."""
    folder = (CAPTURED_ON_VMS if node.vm_kind else CAPTURED) / folder_name
    folder.mkdir(parents=True, exist_ok=True)
    # On an emulated node a login takes longer than most facts, so they share one connection.
    shared = {"ControlMaster": "auto", "ControlPath": RUN_DIR / f"{node.name}.capture", "ControlPersist": 5}
    for name in names or [name for name in VM_FACTS if node.vm_kind or name in FACTS]:
        fact, arguments = VM_FACTS[name]
        # The status allows its queries seven seconds, and then retries a slow node. Use one longer attempt instead.
        command = fact().command(**arguments, **({"seconds": 300} if name == "status" and node.vm_kind else {}))
        ssh_command = (
            access.build_ssh_command(node, f"sudo -H -n sh -c {shlex.quote(command)}", user="debian", **shared)
            if node.vm_kind == "cloud"
            else access.build_ssh_command(node, command, user="root", **shared)
        )
        output = subprocess.run(
            ssh_command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=True
        ).stdout
        (folder / f"{name}.txt").write_text(HASH.sub(lambda match: re.sub(r"\w", "0", match[0]), output))


def main() -> None:
    nodes = {node.name: node for node in (*NODES, *SPARES)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder")
    parser.add_argument("facts", nargs="*")
    parser.add_argument("--node", choices=nodes, default=NODES[0].name)
    arguments = parser.parse_args()
    capture_facts(nodes[arguments.node], arguments.folder, arguments.facts)


if __name__ == "__main__":
    main()
