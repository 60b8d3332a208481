import json
import os
import shlex
import sys
from dataclasses import replace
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

from ..stubs import execute, perform
from .test_decisions import PAIR, VIP, WANTED, foreign, instance, nodes, ours, tenant
from .test_floating_ips import ADDRESS, elsewhere, on_vip
from .test_neutron import answer
from .test_security_groups_and_removal import group

ASKS = replace(WANTED, floating_ip=ADDRESS, security_group="web")
OPERATIONS = {
    cloud.vip_port: plan_vip_port,
    cloud.address_pairs: plan_address_pairs,
    cloud.security_group: cloud_groups.plan_security_group,
    cloud.attach_security_group: cloud_groups.plan_group_attachments,
    cloud.floating_ip: cloud_floating.plan_floating_ip,
    cloud.remove_previous_vip: cloud_removal.plan_previous_vip_removal,
}
ALL = [pytest.param(one, id=one._inner.__name__) for one in (*OPERATIONS, cloud.remove_cloud_resources)]


@pytest.fixture(autouse=True)
def nothing_seen_yet(monkeypatch):
    cloud._project_cache.clear()
    monkeypatch.setattr(cloud, "is_control_host", lambda: True)
    monkeypatch.setattr(cloud, "get_control_hosts", lambda: [cloud.host])


@pytest.fixture
def asked(monkeypatch):
    """What the fact was asked, look by look."""
    looks, command = [], OpenStackProject.command

    def remember(self, **arguments):
        looks.append(arguments)
        return command(self, **arguments)

    monkeypatch.setattr(OpenStackProject, "command", remember)
    return looks


def at_stage(monkeypatch, stage):
    monkeypatch.setattr(cloud, "state", SimpleNamespace(current_stage=stage))


def bare():
    return tenant(floating=())


def converged():
    port = {"groups": ("default", "sg"), "pairs": (PAIR,)}
    rules = cloud_groups.build_group_rules(ASKS, "sg")
    return tenant(ours(), ports=nodes(**port), floating=(on_vip(),), groups=(group(rules=rules),))


def run(operation, has, asks=ASKS):
    return perform(operation, "lab", asks, facts={OpenStackProject: has})


@pytest.mark.parametrize("operation", [*OPERATIONS])
def test_openstack_operations_change_nothing_if_the_project_is_already_configured(operation):
    assert run(operation, converged()).idle


@pytest.mark.parametrize("has", [tenant(), tenant(foreign(), ports=nodes(pairs=(PAIR,)), floating=(on_vip(),))])
def test_openstack_cleanup_removes_nothing_if_the_project_has_no_managed_resources(has):
    assert run(cloud.remove_cloud_resources, has).idle


@pytest.mark.parametrize("operation", ALL)
@pytest.mark.parametrize("has", [None, bare(), tenant(ours("10.0.0.249"), groups=(group(),))])
def test_openstack_operations_send_no_query_or_change_from_cluster_nodes(monkeypatch, asked, operation, has):
    monkeypatch.setattr(cloud, "is_control_host", lambda: False)
    assert run(operation, has).idle
    assert asked == []


@pytest.mark.parametrize("operation", ALL)
def test_openstack_operations_are_refused_if_the_response_cannot_be_parsed(operation):
    assert "cannot parse OpenStack" in run(operation, None).refused


@pytest.mark.parametrize("operation", ALL)
def test_openstack_operations_are_refused_with_the_connection_error_if_the_cloud_is_unreachable(operation):
    problem = "cloud 'lab' is not reached (it's down): is the service up? Then run this again"
    (command,) = run(operation, Cloud(problem=problem)).commands
    done = execute(command)
    assert (done.returncode, done.stderr) == (1, f"refused: {problem}\n")


@pytest.mark.parametrize(
    ("operation", "has", "words"),
    [
        (cloud.vip_port, tenant(foreign(device="machine-9")), "machine-9"),
        (cloud.address_pairs, tenant(ports=nodes()[:2]), "nodoha3"),
        (cloud.security_group, tenant(groups=(group(tags=frozenset(), description=""),)), "not managed here"),
        (cloud.attach_security_group, tenant(), "not there yet"),
        (
            cloud.floating_ip,
            tenant(ours(), instance("db", "10.0.0.7"), floating=(elsewhere(),)),
            "floating_ip_takeover",
        ),
    ],
)
def test_openstack_operation_with_a_conflicting_or_missing_resource_is_refused_and_sends_no_request(
    operation, has, words
):
    done = run(operation, has)
    assert words in done.refused
    assert not done.stdin


@pytest.mark.parametrize(("operation", "decide"), OPERATIONS.items())
def test_openstack_operations_pass_their_requests_on_stdin_and_not_on_the_command_line(operation, decide):
    has = replace(
        bare(), ports=(*nodes(), ours(), ours("10.0.0.249", id="port-former")), groups=(group(rules=frozenset()),)
    )
    has = bare() if operation is cloud.vip_port else has
    done = run(operation, has)
    (text,) = done.texts
    assert shlex.split(text) == [
        *("sh", "-euc", f'umask 022; {SET_ENGLISH_LOCALE}\nexec "$@"', "webha"),
        *(sys.executable, "-m", "webha.cloud.neutron", "apply", "--cloud", "lab"),
    ]
    assert json.loads(done.stdin) == json.loads(json.dumps([one.to_json() for one in decide(has, ASKS)]))
    assert json.loads(done.stdin)


def test_virtual_ip_port_operation_results_in_neutron_requests_to_create_and_tag_the_port():
    said = []

    def request(path, verb, json, headers):
        said.append((verb, path, json, headers))
        return answer(201, {"port": {"id": "p-1"}})

    neutron.send_requests(
        SimpleNamespace(network=SimpleNamespace(request=request)), json.loads(run(cloud.vip_port, bare()).stdin)
    )
    assert [(verb, path) for verb, path, *_ in said] == [("POST", "/ports"), ("PUT", "/ports/p-1/tags/webha-hacloud")]
    assert said[0][2]["port"]["fixed_ips"] == [{"subnet_id": "sub-red", "ip_address": VIP}]


def test_cloud_missing_from_clouds_yaml_fails_with_a_message_and_no_traceback(tmp_path):
    (command,) = run(cloud.vip_port, bare()).commands
    inherited = {key: value for key, value in os.environ.items() if not key.startswith("OS_")}
    done = execute(command, cwd=tmp_path, env=inherited | {"HOME": str(tmp_path), "XDG_CONFIG_HOME": str(tmp_path)})
    assert done.returncode == 1
    assert "cloud 'lab' is not in clouds.yaml" in done.stderr
    assert "Traceback" not in done.stderr
    assert done.stdout == ""


def test_openstack_is_queried_once_for_all_operations_that_change_nothing(asked):
    for operation in OPERATIONS:
        run(operation, converged())
    assert len(asked) == 1
    assert asked[0] == {
        "cloud": "lab",
        "addresses": ASKS.addresses,
        "tag": "webha-hacloud",
        "floating_ip": ADDRESS,
        "groups": True,
    }


def test_openstack_is_queried_again_after_a_change(asked):
    run(cloud.address_pairs, replace(converged(), ports=(*nodes(), ours())))
    assert run(cloud.address_pairs, converged()).idle
    assert len(asked) == 2


def test_openstack_is_queried_again_for_another_run_stage_cloud_or_floating_ip(asked, monkeypatch):
    for stage in ("prepare", "execute"):
        at_stage(monkeypatch, stage)
        run(cloud.vip_port, converged())
    perform(cloud.vip_port, "other", ASKS, facts={OpenStackProject: converged()})
    run(cloud.vip_port, converged(), replace(ASKS, floating_ip=None))
    assert [(one["cloud"], one["floating_ip"]) for one in asked] == [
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
    asked, operation, security_group, groups
):
    run(operation, converged(), replace(ASKS, security_group=security_group))
    assert [one["groups"] for one in asked] == [groups]


@pytest.mark.parametrize("dry", [True, False])
def test_only_a_dry_run_lists_planned_openstack_requests_and_errors_in_its_final_notes(monkeypatch, dry):
    sentences = []
    monkeypatch.setattr(cloud, "add_final_note", sentences.append)
    monkeypatch.setattr(sys, "argv", ["pyinfra", *(["--dry"] if dry else [])])
    run(cloud.vip_port, bare())
    run(cloud.address_pairs, Cloud(problem="down"))
    said = [f"cloud lab, to do: make port vip-hacloud with {VIP}", "cloud lab: down"]
    assert sentences == (said if dry else [])
