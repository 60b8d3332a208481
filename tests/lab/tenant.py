"""Helpers that query and change the lab's OpenStack project."""

import json
import subprocess
from typing import Any

from tests.lab.nodes import ADDRESSES, ROOT, VIP

FLOATING_IP = "172.22.206.1"
CLOUD_OPTIONS = ("--data", "openstack_cloud=lab")
OTHER_CLOUD_OPTIONS = ("--data", "openstack_cloud=lab-other", "--data", "floating_ip=null")
PORT_OPERATION, PAIRS_OPERATION = "Cloud: port for the virtual IP", "Cloud: virtual IP allowed on every port"
FLOATING_IP_OPERATION = "Cloud: floating IP"


_QUERY_SERVER = """
import json, sys, openstack
n = openstack.connect(cloud=sys.argv[1]).network
for line in sys.stdin:
    try:
        answer = {"is": eval(json.loads(line))}
    except Exception as error:
        answer = {"error": f"{type(error).__name__}: {error}"}
    print(json.dumps(answer), flush=True)
"""


_sessions: dict[str, subprocess.Popen[str]] = {}


def _get_session(cloud: str) -> subprocess.Popen[str]:
    """Return a process that stays logged in to ``cloud``; a login for each query would take most of the time."""
    if cloud not in _sessions:
        _sessions[cloud] = subprocess.Popen(
            [str(ROOT / "script" / "lab"), "run", "python", "-c", _QUERY_SERVER, cloud],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
        )  # fmt: skip
    return _sessions[cloud]


def close_sessions() -> None:
    """End the processes that ``query_neutron`` has started."""
    while _sessions:
        _, process = _sessions.popitem()
        process.communicate()


def query_neutron(code: str, cloud: str = "lab") -> Any:
    """Evaluate the expression ``code``, in which ``n`` is the SDK's network API for ``cloud``."""
    process = _get_session(cloud)
    assert process.stdin is not None
    assert process.stdout is not None
    process.stdin.write(json.dumps(code) + "\n")
    process.stdin.flush()
    answer = json.loads(process.stdout.readline())
    assert "error" not in answer, f"{code}: {answer['error']}"
    return answer["is"]


def list_ports(cloud: str = "lab") -> dict[str, dict[str, Any]]:
    """Return the relevant fields of the project's ports, by IP address."""
    listed = query_neutron(
        "[(p.id, p.name, p.fixed_ips[0]['ip_address'], p.allowed_address_pairs, p.tags, p.security_group_ids, "
        "p.description)"
        " for p in n.ports()]",
        cloud,
    )
    keys = ("id", "name", "address", "pairs", "tags", "groups", "description")
    return {row[2]: dict(zip(keys, row, strict=True)) for row in listed}


def list_floating_ips(cloud: str = "lab") -> dict[str, Any]:
    return dict(query_neutron("{f.floating_ip_address: f.fixed_ip_address for f in n.ips()}", cloud))


def allocate_as_administrator() -> None:
    """Give the project the how-to's floating IP, which Neutron's default policy does not let a member ask for."""
    if FLOATING_IP not in list_floating_ips():
        project = query_neutron("next(iter(n.ports(name='nodoha'))).project_id")
        request = f"floating_ip_address={FLOATING_IP!r}, project_id={project!r}"
        query_neutron(f"n.create_ip(floating_network_id=n.find_network('externa').id, {request}).id", "lab-admin")


def dump_project(cloud: str) -> Any:
    """Return all of the project's Neutron resources, without the fields that change on every update."""
    kinds = "n.ports(), n.ips(), n.networks(), n.subnets(), n.routers(), n.security_groups()"
    listed = query_neutron(f"[[o.to_dict() for o in kind] for kind in ({kinds})]", cloud)
    for resource in (resource for kind in listed for resource in kind):
        for key in ("revision_number", "updated_at", "location"):
            resource.pop(key, None)
    return sorted(json.dumps(resource, sort_keys=True) for kind in listed for resource in kind)


def list_nodes_allowing_vip(cloud: str = "lab") -> set[str]:
    """Return the nodes whose port may use the virtual IP."""
    return {
        name
        for name, address in ADDRESSES.items()
        if VIP in [pair["ip_address"] for pair in list_ports(cloud)[address]["pairs"]]
    }


def create_foreign_port(address: str, *, bound: bool) -> str:
    """Create an unmanaged port at ``address`` and return its ID."""
    owner = "device_owner='compute:nova', device_id='c0ffee'," if bound else ""
    project, network, subnet = query_neutron(
        "next((p.project_id, p.network_id, p.fixed_ips[0]['subnet_id']) for p in n.ports() if p.name == 'nodoha')"
    )
    return str(
        query_neutron(
            f"n.create_port(network_id={network!r}, project_id={project!r}, {owner} name='theirs',"
            f" fixed_ips=[{{'subnet_id': {subnet!r}, 'ip_address': {address!r}}}]).id",
            "lab-admin",
        )
    )
