"""The OpenStack step refuses an address or a floating IP that is in use, and an unavailable cloud."""

import json

import pytest

from ..captured_facts import read_capture
from .nodes import CONTROL, CONVERGED, answer, refused

PROJECT = json.loads(next(line for line in read_capture(CONVERGED, "project").splitlines() if line.startswith("{")))
for port in PROJECT["ports"]:
    port["allowed_address_pairs"] = [
        {**pair, "ip_address": pair["ip_address"].removesuffix("/32")} for pair in port["allowed_address_pairs"]
    ]


def get_refusal(project, **data):
    answers = {CONTROL: [answer("project", CONVERGED, project=json.dumps(project))]}
    return refused("tasks/cloud.py", answers, suite=CONVERGED, at="", openstack_cloud="lab", **data)


def test_cloud_step_refuses_a_virtual_ip_that_belongs_to_an_openstack_instance():
    instance_port = next(entry for entry in PROJECT["ports"] if entry["name"] == "nodoha3")
    fixed_ips = [{**instance_port["fixed_ips"][0], "ip_address": "10.0.0.66"}]
    instance_port = {**instance_port, "id": "theirs", "name": "theirs", "fixed_ips": fixed_ips}
    output = get_refusal({**PROJECT, "ports": [*PROJECT["ports"], instance_port]}, vip="10.0.0.66")
    assert "10.0.0.66 belongs to compute:nova" in output
    assert "choose another vip" in output


def test_cloud_step_refuses_a_floating_ip_that_is_associated_with_another_port():
    node_port = next(entry for entry in PROJECT["ports"] if entry["name"] == "nodoha3")
    floating = {**PROJECT["floatingips"][0], "port_id": node_port["id"], "fixed_ip_address": "10.0.0.135", "tags": []}
    output = get_refusal({**PROJECT, "floatingips": [floating]})
    assert "172.22.206.1 is associated with 10.0.0.135 (port nodoha3)" in output


@pytest.mark.parametrize("problem", ["cloud 'nowhere' is not in clouds.yaml", "cloud 'down' is not reached"])
def test_cloud_step_refuses_an_unknown_or_unreachable_openstack_cloud(problem):
    assert problem in get_refusal({"problem": problem})
