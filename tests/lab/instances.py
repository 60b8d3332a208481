"""A cluster on instances of the lab's cloud, set up by docs/openstack.md, and its visitors on the external network."""

import json
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from lab import access, network
from tests.lab import nodes
from tests.lab.tenant import close_sessions, query_neutron

MACHINES = {f"web{number}": name for number, name in enumerate((*nodes.ADDRESSES, "nodoha4", "nodoha5"), 1)}
_CHECKOUT = Path(os.environ.get("WEBHA_LAB_CHECKOUT", nodes.ROOT))
_VISITOR_SCRIPT = """while sleep 0.1; do for address; do
    curl -sfo /dev/null --noproxy '*' --connect-timeout 0.3 --max-time 3 "http://$address/" && echo "$EPOCHREALTIME"
done; done"""


def run_shell(script: str, folder: Path = nodes.ROOT, code: int = 0) -> str:
    """Run commands on the control machine, as a member of the project."""
    environment = access.build_environment() | {"OS_CLOUD": "lab"}
    environment["PATH"] = f"{_CHECKOUT}/.venv/bin:{environment['PATH']}"
    result = nodes.run_on_hub(["bash", "-ec", script], folder, environment, 1800)
    assert result.returncode == code, f"{script}\n{result.stdout[-4000:]}"
    return result.stdout


def find_floating_ip(fixed_address: str) -> str:
    return str(query_neutron(f"next(n.ips(fixed_ip_address={fixed_address!r})).floating_ip_address"))


def fetch_page(address: str) -> str:
    return run_shell(f"curl -sm 30 --noproxy '*' http://{address}/ || :")


@contextmanager
def watch_site(label: str, *addresses: str) -> Iterator[None]:
    """Request the front page ten times a second until it is served after the block, and print the longest gap."""
    command = network.build_hub_command("bash", "-c", _VISITOR_SCRIPT, "visitor", *addresses)
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as visitor:
        try:
            assert visitor.stdout is not None
            times = [float(visitor.stdout.readline())]
            yield
            nodes.wait_until(lambda: any("<title>" in fetch_page(address) for address in addresses), 120, "the site")
            time.sleep(1)
        finally:
            visitor.kill()
        times += map(float, visitor.stdout)
    print(json.dumps({"event": label, "gap": round(max(b - a for a, b in pairwise(times)), 1)}))


@dataclass
class Project:
    """The cluster's folder on the control machine."""

    folder: Path

    @classmethod
    def create(cls, folder: Path, *, only_ssh: bool = False) -> Project:
        """Follow the manual up to the deploy, in a new cloud. The lab's own command creates the instances."""
        close_sessions()
        nodes.lab("up", "--cloud", timeout=1800)
        nodes.lab("reset", timeout=900)
        commands = (nodes.ROOT / "docs/openstack.md").read_text().split("```sh\n")[1].partition("```")[0]
        if only_ssh:
            lines = commands.replace("22 80 443", "22").splitlines()
            commands = "\n".join(line for line in lines if "--remote-group" not in line)
        run_shell(commands.replace("EXTERNAL", "externa"))
        for name in list(MACHINES)[:3]:
            nodes.lab("plug", MACHINES[name], name)
        project = cls(folder)
        run_shell(f"webha init {folder} --ssh-user debian --vip 10.0.0.250 {project.format_nodes(1, 2, 3)}")
        nodes.disable_update_checks(folder)
        project.set_values(openstack_cloud="lab", **({"openstack_security_group": "webha"} if only_ssh else {}))
        return project

    @staticmethod
    def format_nodes(*numbers: int) -> str:
        return " ".join(f"--node web{n}=10.0.0.1{n},{find_floating_ip(f'10.0.0.1{n}')}" for n in numbers)

    def set_values(self, **values: object) -> None:
        with (self.folder / "group_data/all.py").open("a") as settings:
            settings.writelines(f"{key} = {value!r}\n" for key, value in values.items())

    def set_inventory(self, *numbers: int) -> None:
        other = self.folder.with_name("other")
        run_shell(f"webha init {other} --ssh-user debian --vip 10.0.0.250 {self.format_nodes(*numbers)}")
        shutil.copy(other / "inventory.py", self.folder)
        shutil.rmtree(other)

    def create_instance(self, number: int) -> None:
        """Start a bare machine on a new port, whose security group is that of the manual."""
        name = f"web{number}"
        nodes.lab("renew", MACHINES[name], timeout=600)
        run_shell(f"""for id in $(openstack floating ip list --fixed-ip-address 10.0.0.1{number} -f value -c ID); do
                openstack floating ip delete $id; openstack port delete {name}
            done
            openstack port create {name} --network web --fixed-ip ip-address=10.0.0.1{number} --security-group web
            openstack floating ip create externa --port {name}""")
        nodes.lab("plug", MACHINES[name], name)

    def run(self, script: str, code: int = 0) -> str:
        return run_shell(script, self.folder, code)

    def deploy(self) -> int:
        """Deploy with plain pyinfra, and return the number of changes."""
        report = self.run("pyinfra inventory.py deploy.py -y --json 2>log || { tail -n 40 log; exit 1; }")
        return int(json.loads(report)["results"]["totals"]["success"])

    def find_active_node(self, vip: str = nodes.VIP) -> str:
        query = f"ip -brief address show to {vip}/32 scope global"
        return next(name for name, machine in MACHINES.items() if nodes.lab("ssh", machine, query, check=False))

    def activate(self, name: str, vip: str) -> None:
        """Move the virtual IP to a node."""
        nodes.on(MACHINES[name], f"crm_resource -r HA_VIP --move --node {name} && crm_resource --wait || :")
        nodes.on(MACHINES[name], "crm_resource -r HA_VIP --clear")
        assert self.find_active_node(vip) == name
