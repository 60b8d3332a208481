"""The table of layers, and what is derived from it."""

import re
from dataclasses import replace

import pytest

from webha.ground.ports import Port
from webha.layers import lists, table
from webha.layers.record import Layer
from webha.settings.schema import Settings
from webha.status import decisions as status
from webha.status.html_page import build_status_page
from webha.status.state import UnitStatus
from webha_node.monitor.page.markup import render_status_page

from .prepared import prepare
from .status.healthy_stack import EXPECTED, NOW, build_expected_stack, build_healthy_nodes
from .stubs import NAMES, ROOT

EXAMPLE = Layer(
    name="example",
    task="example",
    is_enabled=lambda data: not data.metrics,
    packages=lambda _: ("example-daemon",),
    ports=lambda _: (Port("the example", 7777, 7777, "tcp", "nodes"),),
    daemons=("example.service",),
)


@pytest.fixture
def example_layer(monkeypatch):
    monkeypatch.setitem(table.LAYERS, EXAMPLE.name, EXAMPLE)
    monkeypatch.setattr(status, "LAYERS", (*status.LAYERS, EXAMPLE.name))


def build_nodes_with_example(stopped_on):
    return {
        name: replace(
            node,
            system=replace(
                node.system,
                daemons={**node.system.daemons, "example.service": UnitStatus(name != stopped_on, "enabled")},
            ),
        )
        for name, node in build_healthy_nodes().items()
    }


def test_deploy_py_includes_the_tasks_in_the_same_order_as_the_table_of_cluster_components():
    included = re.findall(r'include\("tasks/(\w+)\.py"\)', (ROOT / "deploy.py").read_text())
    assert included == [step.task for step in table.TABLE if step.task]


def test_full_reset_has_a_removal_step_for_everything_that_each_component_installs():
    operations = prepare("tasks/reset.py", confirm="hacloud").operations
    expected = [f"Reset {name}: {part.name}" for name, layer in table.LAYERS.items() for part in layer.list_parts(13)]
    assert {"Reset backup: binary logs", "Reset apache: PHP proxy"} <= set(expected)
    assert set(expected) <= set(operations)


@pytest.mark.usefixtures("example_layer")
@pytest.mark.parametrize("is_enabled", [True, False])
def test_newly_added_component_gets_its_package_and_firewall_port_only_while_it_is_enabled(is_enabled):
    data = Settings({"metrics": not is_enabled})
    assert ("example-daemon" in lists.list_deploy_packages(data)) is is_enabled
    assert (7777 in [port.first for port in lists.list_ports(data)]) is is_enabled
    assert lists.get_packages_by_layer(data)["example"] == ("example-daemon",)


@pytest.mark.usefixtures("example_layer")
def test_status_text_and_html_page_report_the_stopped_daemon_of_a_newly_added_component():
    nodes = build_nodes_with_example(stopped_on=NAMES[1])
    report = status.build_report(nodes, EXPECTED)
    assert {name: layer.problems for name, layer in report.layers.items() if not layer.healthy} == {
        "example": (f"{NAMES[1]}: example.service does not run: systemctl start example.service",)
    }
    assert report.layers["example"].state == "runs on 2 of 3 nodes"
    assert "example.service" in report.diagnosis.cause
    assert '<th scope="row">Example</th>' in render_status_page(
        build_status_page(report, nodes, EXPECTED, NOW.timestamp())
    )


@pytest.mark.usefixtures("example_layer")
def test_status_ignores_the_stopped_daemon_of_a_disabled_component():
    report = status.build_report(build_nodes_with_example(stopped_on=NAMES[1]), build_expected_stack(metrics=True))
    assert (report.healthy, report.layers["example"].state) == (True, "off")


def test_index_of_tasks_names_every_task_once_and_the_steps_in_their_order():
    rows = [line for line in (ROOT / "tasks/README.md").read_text().splitlines() if line.startswith("|")]
    indexed = re.findall(r"`(\w+)\.py`", "\n".join(rows))
    assert sorted(indexed) == sorted(path.stem for path in (ROOT / "tasks").glob("*.py"))
    steps = [step.task for step in table.TABLE if step.task]
    assert [name for name in indexed if name in steps] == steps
