"""Changes that a cluster which runs does not take: refused before any node is changed."""

import pytest

from ..stubs import ROOT
from .nodes import CLUSTER, CONVERGED, answer, everywhere, refused

SAME = "nodes with different values do not see each other"
CLEAR = {"galera_tls": False, "gluster_tls": False, "galera_cluster_name": "warner"}


def deployed(file, told=None, **data):
    return refused(file, told, suite=CONVERGED, **data)


@pytest.mark.parametrize("task", ["tasks/galera.py", "deploy.py"])
def test_changing_the_galera_cluster_name_of_a_running_cluster_is_refused(task):
    said = deployed(task, **CLEAR | {"galera_cluster_name": "acme"})
    assert "nothing was changed on any node:" in said
    assert "galera_cluster_name" in said


@pytest.mark.parametrize("task", ["tasks/cluster.py", "deploy.py"])
def test_changing_the_corosync_port_of_a_running_cluster_is_refused(task):
    said = deployed(task, corosync_port=5407, **CLEAR)
    assert "nothing was changed on any node:" in said
    assert SAME in said


@pytest.mark.parametrize("task", ["tasks/galera.py", "tasks/cluster.py"])
def test_changing_a_nodes_address_in_a_running_cluster_is_refused_with_a_hint_to_the_nodes_task(task, tmp_path):
    for name in ("tasks", "group_data", "templates"):
        (tmp_path / name).symlink_to(ROOT / name)
    text = (ROOT / "inventory.py").read_text()
    (tmp_path / "inventory.py").write_text(f"{text}\nnodes[2][1]['ssh_hostname'] = '10.0.0.200'\n")
    said = deployed(task, root=tmp_path)
    assert "nothing was changed on any node:" in said
    assert "the inventory has nodoha (10.0.0.133), nodoha2 (10.0.0.134), nodoha3 (10.0.0.200)" in said
    assert "'pyinfra inventory.py tasks/nodes.py'" in said


def test_galera_step_reports_a_denied_mariadb_root_login_and_does_not_suggest_bootstrapping():
    shut = ("ERROR 1045 (28000): Access denied for user 'root'@'localhost' (using password: NO)", 1)
    told = everywhere(answer("galera", CONVERGED, status=shut))
    said = deployed("tasks/galera.py", told, at="Galera: a primary component exists", **CLEAR)
    assert "root cannot log in to MariaDB through the socket on nodoha" in said
    assert "galera_new_cluster" not in said


def test_virtual_ip_step_is_refused_if_the_firewall_does_not_allow_the_new_address():
    said = deployed("tasks/vip.py", at="VIP: firewall", vip="10.0.0.251")
    assert "port 80 and 443: run tasks/firewall.py with the same data first" in said


def test_virtual_ip_step_is_refused_if_the_firewall_does_not_allow_port_443():
    rules = answer("firewall", CONVERGED)
    without = "\n".join(line for line in rules.splitlines() if "dport 443 accept" not in line)
    said = deployed("tasks/vip.py", everywhere(without), at="VIP: firewall")
    assert "port 443: run tasks/firewall.py with the same data first" in said


def test_secret_rotation_is_refused_without_the_part_to_rotate():
    assert "say what to rotate with --data part=" in deployed("tasks/rotate.py")


def test_acme_certificate_rotation_is_refused_if_acme_is_not_configured():
    assert "so the nodes order no certificate" in deployed("tasks/rotate.py", part="acme")


def test_node_replacement_is_refused_without_a_node_name_or_with_an_unknown_one():
    assert "say which node's machine is new with --data node=NAME" in deployed("tasks/replace.py")
    assert "node is 'other', but must be one of nodoha, nodoha2, nodoha3" in deployed("tasks/replace.py", node="other")


def belonging(drupal, gluster):
    """Return what all nodes have, with other answers to questions about the site and about the brick."""
    found = answer("belongings", CONVERGED, within="drupal", **drupal)
    return everywhere(answer("belongings", within="gluster", instead=found, **gluster))


@pytest.mark.parametrize("layer", ["drupal", "gluster"])
def test_reset_is_refused_if_the_site_has_an_unmanaged_settings_php(layer):
    own = belonging({"settings": "foreign\napp drupal"}, {"brick_site": "release\nown-settings"})
    assert "settings.php" in deployed("tasks/reset.py", own, **CLUSTER, layer=layer)


@pytest.mark.parametrize("layer", ["drupal", "gluster"])
def test_reset_is_refused_if_the_volume_has_site_files_that_webha_did_not_deploy(layer):
    unmarked = belonging({"release": ""}, {"brick_site": "settings"})
    assert "did not put there" in deployed("tasks/reset.py", unmarked, **CLUSTER, layer=layer)
