"""The deploy files of examples/, prepared as somebody's own: their folders have none of the package's tasks."""

import subprocess
import sys

from .prepared import planned, prepare
from .stubs import ROOT

EXAMPLES = ROOT / "examples"
LAYERS = (
    "alerts",
    "apache",
    "backup",
    "cloud",
    "cluster",
    "firewall",
    "galera",
    "gluster",
    "hosts",
    "metrics",
    "site",
    "vip",
)


def test_every_example_is_tried_here() -> None:
    assert {path.parent.name for path in EXAMPLES.glob("*/deploy.py")} == {"galera", "whole-stack"}


def test_galera_alone_does_what_the_package_does_for_galera() -> None:
    plan = prepare("deploy.py", root=EXAMPLES / "galera")
    assert plan.operations == planned("tasks/galera.py").operations
    assert set().union(*plan.hosts.values()) == {"db1", "db2", "db3"}
    (shown,) = {
        text
        for host, name, values, text in plan.rendered
        if name == "galera/galera.cnf.j2" and host == "db1" and values["encryption"] == "on"
    }
    assert 'wsrep_cluster_name = "shop"' in shown
    assert "gcomm://10.0.0.11,10.0.0.12,10.0.0.13" in shown


def test_the_whole_stack_is_the_packages_deploy_with_an_operation_of_ones_own() -> None:
    plan = prepare("deploy.py", root=EXAMPLES / "whole-stack")
    own = plan.operations.index("Somewhere for our own reports")
    assert plan.operations[own + 1].startswith("Fencing: ")
    assert plan.operations[:own] + plan.operations[own + 1 :] == planned("deploy.py").operations


def test_the_cloud_comes_with_the_virtual_ip_from_the_package() -> None:
    plan = prepare("deploy.py", root=EXAMPLES / "whole-stack", openstack_cloud="lab")
    assert plan.operations[-1].startswith("Cloud: ")


def test_a_layer_is_imported_without_pyinfra_and_has_a_deploy() -> None:
    program = (
        f"import sys, webha\nfor one in {LAYERS}: __import__(f'webha.{{one}}'); assert callable(getattr(webha, "
        "one).deploy)\n"
    )
    done = subprocess.run(
        [sys.executable, "-c", f"{program}assert 'pyinfra' not in sys.modules"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
