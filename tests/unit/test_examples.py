"""The deploy files in examples/, planned as a user's project that contains none of the package's tasks."""

import subprocess
import sys

from .prepared import get_cached_plan, prepare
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


def test_every_example_deploy_is_covered_by_a_test() -> None:
    assert {path.parent.name for path in EXAMPLES.glob("*/deploy.py")} == {"galera", "whole-stack"}


def test_galera_example_plans_the_same_operations_as_the_galera_task() -> None:
    plan = prepare("deploy.py", root=EXAMPLES / "galera")
    assert plan.operations == get_cached_plan("tasks/galera.py").operations
    assert set().union(*plan.hosts.values()) == {"db1", "db2", "db3"}
    (galera_cnf,) = {
        text
        for host, name, values, text in plan.rendered
        if name == "galera/galera.cnf.j2" and host == "db1" and values["encryption"] == "on"
    }
    assert 'wsrep_cluster_name = "shop"' in galera_cnf
    assert "gcomm://10.0.0.11,10.0.0.12,10.0.0.13" in galera_cnf


def test_full_stack_example_is_the_standard_deploy_plus_one_custom_operation() -> None:
    plan = prepare("deploy.py", root=EXAMPLES / "whole-stack")
    standard_plan = get_cached_plan("deploy.py")
    custom_index = plan.operations.index("Somewhere for our own reports")
    assert plan.operations[custom_index + 1].startswith("Fencing: ")
    assert plan.operations[:custom_index] + plan.operations[custom_index + 1 :] == standard_plan.operations


def test_full_stack_example_ends_with_the_openstack_step_if_a_cloud_is_configured() -> None:
    plan = prepare("deploy.py", root=EXAMPLES / "whole-stack", openstack_cloud="lab")
    assert plan.operations[-2].startswith("Cloud: ")
    assert plan.operations[-1] == "VIP: site is reachable from outside"


def test_each_component_package_has_a_deploy_function_and_importing_it_does_not_load_pyinfra() -> None:
    program = (
        f"import sys, webha\nfor one in {LAYERS}: __import__(f'webha.{{one}}'); assert callable(getattr(webha, "
        "one).deploy)\n"
    )
    result = subprocess.run(
        [sys.executable, "-c", f"{program}assert 'pyinfra' not in sys.modules"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == 0, result.stderr
