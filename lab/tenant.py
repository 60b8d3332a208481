"""The contents of the lab's cloud: two isolated projects, each with a copy of the nodes' network.

This module runs once, when the cloud image is built. It runs in the hub namespace, with OS_CLIENT_CONFIG_FILE pointing
to the output of :func:`render_clouds_yaml`. The nodes' ports have the addresses that the nodes have on the hub's
bridge, so a deployed cluster can be plugged into them.
"""

import sys
import uuid
from typing import cast

import openstack
from openstack.connection import Connection
from openstack.exceptions import HttpException, SDKException
from openstack.identity.v3._proxy import Proxy as IdentityV3

from lab.layout import CLOUD, EXTERNAL_GATEWAY, GATEWAY, NODES

PASSWORD = "lab-secret-4711"  # only the lab can reach this cloud; tests search all output for it
_AUTH_URL = f"http://{CLOUD.address}:5000/v3"
_PROJECTS = {"lab": "webha", "lab-other": "other"}

_CLOUDS_YAML_TEMPLATE = """\
clouds:
  lab-admin: {{auth_type: password, region_name: lab, auth: {{auth_url: {url}, username: admin, password: \
{password}, project_name: admin, user_domain_name: Default, project_domain_name: Default}}}}
  lab: {{auth_type: password, region_name: lab, auth: {{auth_url: {url}, username: webha, password: {password}, \
project_name: webha, user_domain_name: Default, project_domain_name: Default}}}}
  lab-other: {{auth_type: password, region_name: lab, auth: {{auth_url: {url}, username: other, password: \
{password}, project_name: other, user_domain_name: Default, project_domain_name: Default}}}}
"""


def render_clouds_yaml() -> str:
    return _CLOUDS_YAML_TEMPLATE.format(url=_AUTH_URL, password=PASSWORD)


def _connect_as_admin() -> Connection:
    """Connect to the cloud as its administrator, with retries.

    uwsgi resets connections that arrive before Keystone has loaded.
    """
    return openstack.connect(cloud="lab-admin", connect_retries=5)


def _populate_keystone(admin: Connection) -> dict[str, str]:
    """Register Neutron in Keystone, create the projects, and return the project IDs by name.

    Neutron gets a service user. Each project gets one user with the member role, who is not an administrator.
    """
    identity = cast(IdentityV3, admin.identity)
    roles = {role.name: role for role in identity.roles()}
    network = identity.create_service(name="neutron", type="network")
    for interface in ("public", "internal", "admin"):
        identity.create_endpoint(
            service_id=network.id, interface=interface, region_id="lab", url=f"http://{CLOUD.address}:9696"
        )
    service = identity.create_project(name="service", domain_id="default")
    neutron = identity.create_user(name="neutron", password=PASSWORD, domain_id="default")
    identity.assign_project_role_to_user(service, neutron, roles["admin"])
    projects = {}
    for name in _PROJECTS.values():
        project = identity.create_project(name=name, domain_id="default")
        user = identity.create_user(name=name, password=PASSWORD, domain_id="default")
        identity.assign_project_role_to_user(project, user, roles["member"])
        projects[name] = project.id
    return projects


def _create_external_network(admin: Connection) -> str:
    network = admin.network.create_network(
        name="externa", is_router_external=True, provider_network_type="flat", provider_physical_network="external"
    )
    admin.network.create_subnet(
        network_id=network.id,
        name="externa",
        ip_version=4,
        cidr="172.22.0.0/16",
        gateway_ip=EXTERNAL_GATEWAY,
        is_dhcp_enabled=False,
    )
    return str(network.id)


def _create_project_network(admin: Connection, project_id: str, external_network_id: str) -> None:
    """Create a project's network, with the three nodes' ports and a router to the external network."""
    api = admin.network
    network = api.create_network(name="red", project_id=project_id)
    subnet = api.create_subnet(
        network_id=network.id, name="red", project_id=project_id, ip_version=4, cidr="10.0.0.0/24", gateway_ip=GATEWAY
    )
    for node in NODES:
        api.create_port(
            network_id=network.id,
            project_id=project_id,
            name=node.name,
            mac_address=node.mac,
            fixed_ips=[{"subnet_id": subnet.id, "ip_address": node.address}],
            device_owner="compute:nova",
            device_id=str(uuid.uuid4()),
        )
    router = api.create_router(
        name="salida", project_id=project_id, external_gateway_info={"network_id": external_network_id}
    )
    api.add_interface_to_router(router, subnet=subnet.id)


def main() -> int:
    try:
        projects = _populate_keystone(_connect_as_admin())
        admin = _connect_as_admin()  # reconnect, so that the token's catalog lists the network service
        external_network_id = _create_external_network(admin)
        for project_id in projects.values():
            _create_project_network(admin, project_id, external_network_id)
    except (HttpException, SDKException) as error:
        print(f"the lab's cloud does not take its tenants: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
