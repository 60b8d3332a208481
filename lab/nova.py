"""The lab's stand-in for Nova, which binds a Neutron port to the cloud's only host.

Run ``python -m lab.nova PORT`` in the hub's namespace. It prints the port as an :class:`Instance` in JSON.
"""

import json
import sys
import uuid
from dataclasses import asdict

import openstack

from lab.layout import CLOUD, Instance


def bind_port(name_or_id: str) -> Instance:
    api = openstack.connect(cloud="lab-admin").network
    port = openstack.connect(cloud="lab").network.find_port(name_or_id, ignore_missing=False)
    api.update_port(port, device_owner="compute:nova", device_id=str(uuid.uuid4()), binding_host_id=CLOUD.name)
    subnet = api.get_subnet(port.fixed_ips[0]["subnet_id"])
    address = f"{port.fixed_ips[0]['ip_address']}/{subnet.cidr.partition('/')[2]}"
    return Instance(port.id, port.mac_address, address, subnet.gateway_ip, api.get_network(port.network_id).mtu)


if __name__ == "__main__":
    print(json.dumps(asdict(bind_port(sys.argv[1]))))
