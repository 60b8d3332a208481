"""Every fact's parser, run on the raw output of virtual machines, bare and deployed."""

import re

import pytest
from pyinfra.api.exceptions import FactProcessError

from webha.firewall.decisions import find_firewall_problems
from webha.ground.problem import list_messages

from .captured_facts import CAPTURED_ON_VMS, VM_FACTS

MACHINES = sorted(folder.name for folder in CAPTURED_ON_VMS.iterdir())  # SUITE-KIND, or SUITE-KIND-bare
BARE = [machine for machine in MACHINES if machine.endswith("-bare")]
DEPLOYED = [machine for machine in MACHINES if machine not in BARE]
# These facts run a program that a bare machine does not have.
NEED_A_DEPLOY = {"account", "cib", "debts", "http", "pool", "release", "work"}


def read_output(machine, name):
    return (CAPTURED_ON_VMS / machine / f"{name}.txt").read_text()


def parse(machine, name):
    return VM_FACTS[name][0]().process(read_output(machine, name).splitlines())


@pytest.mark.parametrize("name", VM_FACTS)
@pytest.mark.parametrize("machine", MACHINES)
def test_every_pyinfra_fact_parses_command_output_recorded_on_virtual_machines(machine, name):
    fact, arguments = VM_FACTS[name]
    sections = re.findall(r"(?<!\")'@@webha-begin ([^']+)'", fact().command(**arguments))
    assert re.findall(r"^@@webha-begin (.+)$", read_output(machine, name), re.MULTILINE) == sections, "capture it again"
    if machine in BARE and name in NEED_A_DEPLOY:
        with pytest.raises(FactProcessError, match=r"^cannot read "):
            parse(machine, name)
    else:
        assert parse(machine, name) is not None


@pytest.mark.parametrize("machine", MACHINES)
def test_netplan_file_and_hosts_template_are_found_on_cloud_image_vms_but_not_debian_installer_vms(machine):
    is_cloud = "cloud" in machine
    state = parse(machine, "machine")
    assert (state.release, state.root, state.vip_link.device) == (13 if "trixie" in machine else 12, True, "ens3")
    assert (state.vip_link.file is not None) == is_cloud, "netplan's file for systemd-networkd"
    assert (parse(machine, "hosts").template is not None) == is_cloud
    firewall = parse(machine, "firewall")
    assert firewall.ssh == (22,)
    assert ("udp", 68) in {(listener.protocol, listener.port) for listener in firewall.listeners}, "the DHCP client"


@pytest.mark.parametrize("machine", DEPLOYED)
def test_status_output_recorded_on_a_deployed_vm_is_parsed_as_a_healthy_cluster_member(machine):
    status = parse(machine, "status")
    assert status.galera.is_synced
    assert status.cluster.status.quorate
    assert status.gluster.mounted == "fuse.glusterfs"
    assert status.apache.health == "ready"
    assert status.system.failed == ()
    assert list_messages(find_firewall_problems(status.firewall, enabled=True)) == []
    assert not status.machine.vip_link.can_drop_address
