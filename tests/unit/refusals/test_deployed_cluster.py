"""Changes to a running cluster that are refused before any node is changed."""

import pytest

from ..stubs import ROOT
from .nodes import CONFIRMATION, CONVERGED, answer, on_all_nodes, refused

MISMATCH_MESSAGE = "nodes with different values do not see each other"
WITHOUT_TLS = {"galera_tls": False, "gluster_tls": False, "galera_cluster_name": "warner"}


def get_refusal(file, answers=None, **data):
    return refused(file, answers, suite=CONVERGED, **data)


@pytest.mark.parametrize("task", ["tasks/galera.py", "deploy.py"])
def test_changing_the_galera_cluster_name_of_a_running_cluster_is_refused(task):
    output = get_refusal(task, **WITHOUT_TLS | {"galera_cluster_name": "acme"})
    assert "nothing was changed on any node:" in output
    assert "galera_cluster_name" in output


@pytest.mark.parametrize("task", ["tasks/cluster.py", "deploy.py"])
def test_changing_the_corosync_port_of_a_running_cluster_is_refused(task):
    output = get_refusal(task, corosync_port=5407, **WITHOUT_TLS)
    assert "nothing was changed on any node:" in output
    assert MISMATCH_MESSAGE in output


@pytest.mark.parametrize("task", ["tasks/galera.py", "tasks/cluster.py"])
def test_changing_a_nodes_address_in_a_running_cluster_is_refused_and_the_error_names_the_task_to_use(task, tmp_path):
    for name in ("tasks", "group_data", "templates"):
        (tmp_path / name).symlink_to(ROOT / name)
    text = (ROOT / "inventory.py").read_text()
    (tmp_path / "inventory.py").write_text(f"{text}\nnodes[2][1]['ssh_hostname'] = '10.0.0.200'\n")
    output = get_refusal(task, root=tmp_path)
    assert "nothing was changed on any node:" in output
    assert "the inventory has nodoha (10.0.0.133), nodoha2 (10.0.0.134), nodoha3 (10.0.0.200)" in output
    assert "'pyinfra inventory.py tasks/nodes.py'" in output


def test_galera_step_reports_a_denied_mariadb_root_login_and_does_not_suggest_bootstrapping():
    access_denied = ("ERROR 1045 (28000): Access denied for user 'root'@'localhost' (using password: NO)", 1)
    answers = on_all_nodes(answer("galera", CONVERGED, status=access_denied))
    output = get_refusal("tasks/galera.py", answers, at="Galera: a primary component exists", **WITHOUT_TLS)
    assert "root cannot log in to MariaDB through the socket on nodoha" in output
    assert "galera_new_cluster" not in output


def test_virtual_ip_step_is_refused_if_the_firewall_does_not_allow_the_new_address():
    output = get_refusal("tasks/vip.py", at="VIP: firewall", vip="10.0.0.251")
    assert "port 80 and 443: run tasks/firewall.py with the same settings first" in output


def test_virtual_ip_step_is_refused_if_the_firewall_does_not_allow_port_443():
    rules = answer("firewall", CONVERGED)
    rules_without_443 = "\n".join(line for line in rules.splitlines() if "dport 443 accept" not in line)
    output = get_refusal("tasks/vip.py", on_all_nodes(rules_without_443), at="VIP: firewall")
    assert "port 443: run tasks/firewall.py with the same settings first" in output


def test_secret_rotation_is_refused_unless_the_user_says_which_secret_to_rotate():
    assert "say what to rotate with --data part=" in get_refusal("tasks/rotate.py")


def test_acme_certificate_rotation_is_refused_if_acme_is_not_configured():
    assert "so the nodes order no certificate" in get_refusal("tasks/rotate.py", part="acme")


def test_node_replacement_is_refused_without_a_node_name_or_with_an_unknown_one():
    assert "say which node's machine is new with --data node=NAME" in get_refusal("tasks/replace.py")
    assert "node is 'other', but must be one of nodoha, nodoha2, nodoha3" in get_refusal(
        "tasks/replace.py", node="other"
    )


def build_reset_answers(drupal, gluster):
    """Return all nodes' answers to a reset, with some answers about the site and the brick replaced."""
    site_answer = answer("belongings", CONVERGED, within="drupal", **drupal)
    return on_all_nodes(answer("belongings", within="gluster", instead=site_answer, **gluster))


@pytest.mark.parametrize("layer", ["drupal", "gluster"])
def test_reset_is_refused_if_the_site_has_a_settings_php_that_the_deploy_did_not_create(layer):
    foreign_settings = build_reset_answers({"settings": "foreign\napp drupal"}, {"brick_site": "release\nown-settings"})
    assert "settings.php" in get_refusal("tasks/reset.py", foreign_settings, **CONFIRMATION, layer=layer)


@pytest.mark.parametrize("layer", ["drupal", "gluster"])
def test_reset_is_refused_if_the_volume_has_site_files_that_webha_did_not_deploy(layer):
    unmarked = build_reset_answers({"release": ""}, {"brick_site": "settings"})
    assert "did not put there" in get_refusal("tasks/reset.py", unmarked, **CONFIRMATION, layer=layer)
