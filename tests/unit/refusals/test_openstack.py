"""What the cloud's step refuses: an address or a floating IP of somebody's, and a cloud that says no."""

import json

import pytest

from ..captured_facts import text
from .nodes import CONTROL, CONVERGED, answer, refused

SEEN = json.loads(next(line for line in text(CONVERGED, "project").splitlines() if line.startswith("{")))
for port in SEEN["ports"]:
    port["allowed_address_pairs"] = [
        {**pair, "ip_address": pair["ip_address"].removesuffix("/32")} for pair in port["allowed_address_pairs"]
    ]


def run(project, **data):
    told = {CONTROL: [answer("project", CONVERGED, project=json.dumps(project))]}
    return refused("tasks/cloud.py", told, suite=CONVERGED, at="", openstack_cloud="lab", **data)


def test_cloud_step_refuses_a_virtual_ip_that_belongs_to_an_openstack_instance():
    theirs = next(one for one in SEEN["ports"] if one["name"] == "nodoha3")
    at = [{**theirs["fixed_ips"][0], "ip_address": "10.0.0.66"}]
    theirs = {**theirs, "id": "theirs", "name": "theirs", "fixed_ips": at}
    said = run({**SEEN, "ports": [*SEEN["ports"], theirs]}, vip="10.0.0.66")
    assert "10.0.0.66 belongs to compute:nova" in said
    assert "choose another vip" in said


def test_cloud_step_refuses_a_floating_ip_that_is_associated_with_another_port():
    elsewhere = next(one for one in SEEN["ports"] if one["name"] == "nodoha3")
    floating = {**SEEN["floatingips"][0], "port_id": elsewhere["id"], "fixed_ip_address": "10.0.0.135", "tags": []}
    said = run({**SEEN, "floatingips": [floating]})
    assert "172.22.206.1 is associated with 10.0.0.135 (port nodoha3)" in said


@pytest.mark.parametrize("problem", ["cloud 'nowhere' is not in clouds.yaml", "cloud 'down' is not reached"])
def test_cloud_step_refuses_an_unknown_or_unreachable_openstack_cloud(problem):
    assert problem in run({"problem": problem})
