import json
import os
import shlex
import sys
from dataclasses import replace
from functools import cache
from types import SimpleNamespace

import pytest

from webha.cloud import floating_ips as cloud_floating
from webha.cloud import neutron
from webha.cloud import operations as cloud
from webha.cloud import removal as cloud_removal
from webha.cloud import security_groups as cloud_groups
from webha.cloud.decisions import plan_address_pairs, plan_vip_port
from webha.cloud.facts import OpenStackProject
from webha.cloud.state import Cloud
from webha.ground.probe import SET_ENGLISH_LOCALE
from webha.run.current import Run
from webha.run.refusal import RunRefusedError

from ..stubs import execute, execute_operation
from .test_decisions import PAIR, VIP, build_project, instance_port, managed_port, node_ports, unmanaged_port
from .test_floating_ips import ADDRESS, floating_ip_on_other_port, floating_ip_on_vip
from .test_neutron import build_response
from .test_security_groups_and_removal import DESIRED_WITH_GROUP, build_group

FULL_DESIRED = replace(DESIRED_WITH_GROUP, floating_ip=ADDRESS)
OPERATIONS = {
    cloud.vip_port: plan_vip_port,
    cloud.address_pairs: plan_address_pairs,
    cloud.security_group: cloud_groups.plan_security_group,
    cloud.attach_security_group: cloud_groups.plan_group_attachments,
    cloud.floating_ip: cloud_floating.plan_floating_ip,
    cloud.remove_previous_vip: cloud_removal.plan_previous_vip_removal,
}
ALL_OPERATIONS = [
    pytest.param(operation, id=operation._inner.__name__) for operation in (*OPERATIONS, cloud.remove_cloud_resources)
]


@pytest.fixture(autouse=True)
def run_on_control_host_without_cache(monkeypatch):
    monkeypatch.setattr(cloud, "get_run", cache(Run))
    monkeypatch.setattr(cloud, "is_control_host", lambda: True)
    monkeypatch.setattr(cloud, "get_control_hosts", lambda: [cloud.host])


@pytest.fixture
def queries(monkeypatch):
    """The arguments of each query of the OpenStack project."""
    recorded, command = [], OpenStackProject.command

    def record(self, **arguments):
        recorded.append(arguments)
        return command(self, **arguments)

    monkeypatch.setattr(OpenStackProject, "command", record)
    return recorded


def set_stage(monkeypatch, stage):
    monkeypatch.setattr(cloud, "state", SimpleNamespace(current_stage=stage))


def empty_project():
    return build_project(floating=())


def configured_project():
    port = {"groups": ("default", "sg"), "pairs": (PAIR,)}
    rules = cloud_groups.build_group_rules(FULL_DESIRED, "sg")
    return build_project(
        managed_port(), ports=node_ports(**port), floating=(floating_ip_on_vip(),), groups=(build_group(rules=rules),)
    )


def run_operation(operation, project, desired=FULL_DESIRED):
    return execute_operation(operation, "lab", desired, facts={OpenStackProject: project})


@pytest.mark.parametrize("operation", [*OPERATIONS])
def test_openstack_operations_change_nothing_if_the_project_is_already_configured(operation):
    assert run_operation(operation, configured_project()).idle


@pytest.mark.parametrize(
    "project",
    [
        build_project(),
        build_project(unmanaged_port(), ports=node_ports(pairs=(PAIR,)), floating=(floating_ip_on_vip(),)),
    ],
)
def test_openstack_cleanup_removes_nothing_if_the_deploy_created_no_resources(project):
    assert run_operation(cloud.remove_cloud_resources, project).idle


@pytest.mark.parametrize("operation", ALL_OPERATIONS)
@pytest.mark.parametrize(
    "project", [None, empty_project(), build_project(managed_port("10.0.0.249"), groups=(build_group(),))]
)
def test_openstack_api_is_never_called_from_the_cluster_nodes(monkeypatch, queries, operation, project):
    monkeypatch.setattr(cloud, "is_control_host", lambda: False)
    assert run_operation(operation, project).idle
    assert queries == []


@pytest.mark.parametrize("operation", ALL_OPERATIONS)
def test_openstack_operations_are_refused_if_the_response_cannot_be_parsed(operation):
    assert "cannot parse OpenStack" in run_operation(operation, None).refused


@pytest.mark.parametrize("operation", ALL_OPERATIONS)
def test_openstack_operations_are_refused_with_the_connection_error_if_the_cloud_is_unreachable(operation):
    problem = "cloud 'lab' is not reached (it's down): is the service up? Then run this again"
    (command,) = run_operation(operation, Cloud(problem=problem)).commands
    result = execute(command)
    assert (result.returncode, result.stderr) == (1, f"refused: {problem}\n")


@pytest.mark.parametrize(
    ("operation", "project", "message"),
    [
        (cloud.vip_port, build_project(unmanaged_port(device="machine-9")), "machine-9"),
        (cloud.address_pairs, build_project(ports=node_ports()[:2]), "nodoha3"),
        (
            cloud.security_group,
            build_project(groups=(build_group(tags=frozenset(), description=""),)),
            "not managed here",
        ),
        (cloud.attach_security_group, build_project(), "not there yet"),
        (
            cloud.floating_ip,
            build_project(managed_port(), instance_port("db", "10.0.0.7"), floating=(floating_ip_on_other_port(),)),
            "floating_ip_takeover",
        ),
    ],
)
def test_openstack_operation_with_a_conflicting_or_missing_resource_is_refused_and_sends_no_request(
    operation, project, message
):
    result = run_operation(operation, project)
    assert message in result.refused
    assert not result.stdin


@pytest.mark.parametrize(("operation", "plan"), OPERATIONS.items())
def test_openstack_operations_pass_their_requests_on_stdin_and_not_on_the_command_line(operation, plan):
    project = replace(
        empty_project(),
        ports=(*node_ports(), managed_port(), managed_port("10.0.0.249", id="port-former")),
        groups=(build_group(rules=frozenset()),),
    )
    project = empty_project() if operation is cloud.vip_port else project
    result = run_operation(operation, project)
    (text,) = result.texts
    assert shlex.split(text) == [
        *("sh", "-euc", f'umask 022; {SET_ENGLISH_LOCALE}\nexec "$@"', "webha"),
        *(sys.executable, "-m", "webha.cloud.neutron", "apply", "--cloud", "lab"),
    ]
    assert json.loads(result.stdin) == json.loads(
        json.dumps([request.to_json() for request in plan(project, FULL_DESIRED)])
    )
    assert json.loads(result.stdin)


def test_virtual_ip_port_operation_results_in_neutron_requests_to_create_and_tag_the_port():
    sent = []

    def request(path, verb, json, headers):
        sent.append((verb, path, json, headers))
        return build_response(201, {"port": {"id": "p-1"}})

    neutron.send_requests(
        SimpleNamespace(network=SimpleNamespace(request=request)),
        json.loads(run_operation(cloud.vip_port, empty_project()).stdin),
    )
    assert [(verb, path) for verb, path, *_ in sent] == [("POST", "/ports"), ("PUT", "/ports/p-1/tags/webha-hacloud")]
    assert sent[0][2]["port"]["fixed_ips"] == [{"subnet_id": "sub-red", "ip_address": VIP}]


def test_cloud_missing_from_clouds_yaml_fails_with_a_message_and_no_traceback(tmp_path):
    (command,) = run_operation(cloud.vip_port, empty_project()).commands
    inherited = {key: value for key, value in os.environ.items() if not key.startswith("OS_")}
    result = execute(command, cwd=tmp_path, env=inherited | {"HOME": str(tmp_path), "XDG_CONFIG_HOME": str(tmp_path)})
    assert result.returncode == 1
    assert "cloud 'lab' is not in clouds.yaml" in result.stderr
    assert "Traceback" not in result.stderr
    assert result.stdout == ""


def test_openstack_is_queried_once_for_all_operations_that_change_nothing(queries):
    for operation in OPERATIONS:
        run_operation(operation, configured_project())
    assert len(queries) == 1
    assert queries[0] == {
        "cloud": "lab",
        "addresses": FULL_DESIRED.addresses,
        "tag": "webha-hacloud",
        "floating_ip": ADDRESS,
        "groups": True,
    }


def test_openstack_is_queried_again_after_a_change(queries):
    run_operation(cloud.address_pairs, replace(configured_project(), ports=(*node_ports(), managed_port())))
    assert run_operation(cloud.address_pairs, configured_project()).idle
    assert len(queries) == 2


def test_cached_openstack_state_is_not_reused_for_another_pyinfra_phase_cloud_or_floating_ip(queries, monkeypatch):
    for stage in ("prepare", "execute"):
        set_stage(monkeypatch, stage)
        run_operation(cloud.vip_port, configured_project())
    execute_operation(cloud.vip_port, "other", FULL_DESIRED, facts={OpenStackProject: configured_project()})
    run_operation(cloud.vip_port, configured_project(), replace(FULL_DESIRED, floating_ip=None))
    assert [(query["cloud"], query["floating_ip"]) for query in queries] == [
        ("lab", ADDRESS),
        ("lab", ADDRESS),
        ("other", ADDRESS),
        ("lab", None),
    ]


@pytest.mark.parametrize(
    ("operation", "security_group", "groups"),
    [(cloud.vip_port, None, False), (cloud.vip_port, "web", True), (cloud.remove_cloud_resources, None, True)],
)
def test_openstack_security_groups_are_queried_only_if_one_is_configured_or_during_cleanup(
    queries, operation, security_group, groups
):
    run_operation(operation, configured_project(), replace(FULL_DESIRED, security_group=security_group))
    assert [query["groups"] for query in queries] == [groups]


@pytest.mark.parametrize("dry", [True, False])
def test_planned_openstack_requests_are_listed_in_the_summary_only_in_a_dry_run(monkeypatch, dry):
    notes = []
    monkeypatch.setattr(cloud, "add_final_note", notes.append)
    monkeypatch.setattr(sys, "argv", ["pyinfra", *(["--dry"] if dry else [])])
    run_operation(cloud.vip_port, empty_project())
    run_operation(cloud.floating_ip, empty_project())
    expected = [
        f"cloud lab, to do: make port vip-hacloud with {VIP}",
        f"cloud lab, to do: associate {FULL_DESIRED.floating_ip} with {VIP}",
    ]
    assert notes == (expected if dry else [])


def test_dry_run_is_refused_if_the_cloud_cannot_be_set_up(monkeypatch):
    monkeypatch.setattr(sys, "argv", ["pyinfra", "--dry"])
    with pytest.raises(RunRefusedError, match="down"):
        run_operation(cloud.address_pairs, Cloud(problem="down"))
