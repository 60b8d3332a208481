"""Refusals on three freshly installed machines, before anything is changed."""

import pytest

from ..stubs import ROOT
from .nodes import CONFIRMATION, answer, on_all_nodes, refused


def create_project(folder, **addresses):
    """Create a copy of the project with an inventory of these addresses."""
    for name in ("deploy.py", "tasks", "group_data", "templates"):
        (folder / name).symlink_to(ROOT / name)
    nodes = [(name, {"ssh_hostname": address}) for name, address in addresses.items()]
    (folder / "inventory.py").write_text(f"nodes = {nodes!r}\n")
    return folder


def test_deploy_refuses_two_nodes_with_the_same_address(tmp_path):
    root = create_project(tmp_path, nodoha="10.0.0.133", nodoha2="10.0.0.134", nodoha3="10.0.0.134")
    assert "nodoha2 and nodoha3 have the same address 10.0.0.134" in refused("deploy.py", root=root)


def test_deploy_refuses_fewer_than_three_nodes(tmp_path):
    root = create_project(tmp_path, nodoha="10.0.0.133", nodoha2="10.0.0.134")
    assert "2 node(s)" in refused("deploy.py", root=root)


def test_galera_step_refuses_a_run_limited_to_one_node():
    assert "leaves out nodoha2, nodoha3. A run needs every node" in refused("tasks/galera.py", limit=["nodoha"])


def test_deploy_refuses_a_virtual_ip_outside_the_nodes_subnet():
    assert "vip 10.9.0.1 is outside the nodes' subnet" in refused("deploy.py", vip="10.9.0.1")


def test_deploy_refuses_a_virtual_ip_that_another_machine_already_uses():
    answers = on_all_nodes(answer("machine", vip="02:00:0a:00:00:01"))
    assert "vip 10.0.0.1 is already used by 02:00:0a:00:00:01" in refused("deploy.py", answers, vip="10.0.0.1")


def test_deploy_reports_low_memory_low_disk_space_and_an_occupied_port_in_one_refusal():
    listener = 'tcp LISTEN 0 1 0.0.0.0:4567 0.0.0.0:* users:(("python3",pid=700,fd=3))'
    answers = {"nodoha2": [answer("machine", listeners=listener)]}
    output = refused("deploy.py", answers, minimum_ram_mb=999999999, minimum_disk_mb=999999999)
    assert "nodoha2: the machine has" in output
    assert "MariaDB may run out of memory" in output
    assert "of free disk" in output
    assert "nodoha2: port 4567 (Galera) is in use by python3" in output


def test_reset_is_refused_without_the_cluster_name_as_confirmation_or_for_an_unknown_component():
    assert "--data confirm=hacloud" in refused("tasks/reset.py")
    assert "no layer nonsense" in refused("tasks/reset.py", **CONFIRMATION, layer="nonsense")


@pytest.mark.parametrize(("step", "first"), [("vip", "cluster"), ("drupal", "galera"), ("gluster", "hosts")])
def test_deploy_step_run_before_its_prerequisite_is_refused_and_names_the_step_to_run_first(step, first):
    assert f"run tasks/{first}.py first" in refused(f"tasks/{step}.py", at="")
