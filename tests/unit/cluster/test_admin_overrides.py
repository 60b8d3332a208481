"""Manual overrides in Pacemaker are reported, each with the command that undoes it."""

from dataclasses import replace

import pytest

from tests.unit.status.healthy_stack import build_cluster_peer, build_nodes_with, find_problems_by_layer
from webha.cluster import operations
from webha.cluster.admin_overrides import describe_blocking_overrides, describe_overrides
from webha.cluster.facts import Cluster
from webha.cluster.state import parse_cib_summary, parse_crm_mon
from webha.ground.problem import list_messages
from webha.vip.manifest import CIB_OBJECT_IDS
from webha_node.system.crm_mon import CrmNode, Placement

from ..captured_facts import CONVERGED, parse_capture, read_capture
from ..stubs import NAMES, execute_operation

PEER = parse_capture("trixie", "cluster")
XML = read_capture("trixie", "cluster").partition("@@webha-begin status\n")[2].partition("\n@@webha-end")[0]
# In the captured cluster, the virtual IP had once been stopped and started by hand.
XML = "\n".join(line.removeprefix("|") for line in XML.splitlines()).replace(' target_role="Started"', "")


def list_overrides(*changes, constraints=""):
    changed = XML
    for old, new in changes:
        assert old in changed, old
        changed = changed.replace(old, new, 1)
    cib_summary = parse_cib_summary(
        f"<cib><configuration><constraints>\n{constraints}\n</constraints></configuration></cib>"
    )
    preferences, tickets = cib_summary.preferences, cib_summary.tickets
    status = parse_crm_mon(changed)
    return list_messages(
        describe_overrides(replace(PEER, status=status, preferences=preferences, tickets=tickets), CIB_OBJECT_IDS)
    )


@pytest.mark.parametrize("suite", CONVERGED)
def test_no_manual_pacemaker_overrides_are_reported_for_an_untouched_cluster(suite):
    assert list_messages(describe_overrides(parse_capture(suite, "cluster"), CIB_OBJECT_IDS)) == []


VIP = '<resource id="HA_VIP" resource_agent="ocf:heartbeat:IPaddr2" role="Started" active="true"'
CASES = {
    "maintenance": (
        [('maintenance-mode="false"', 'maintenance-mode="true"'), ('managed="true"', 'managed="false"')],
        (
"maintenance-mode is on, so failed resources are neither restarted nor moved: "
        "crm configure property maintenance-mode=false"
),
    ),
    "all stopped": (
        [('stop-all-resources="false"', 'stop-all-resources="true"')],
        "stop-all-resources is on: crm configure property stop-all-resources=false",
    ),
    "standby": (
        [('online="true" standby="false"', 'online="true" standby="true"')],
        "nodoha is in standby: run tasks/back.py --data node=nodoha",
    ),
    "a node's maintenance": (
        [
            ('standby_onfail="false" maintenance="false"', 'standby_onfail="false" maintenance="true"'),
            ('managed="true"', 'managed="false"'),
        ],
        "nodoha is in maintenance: crm node ready nodoha",
    ),
    "unmanaged": (
        [('managed="true"', 'managed="false"')],
        "HA_VIP is unmanaged, so Pacemaker neither moves nor restarts it: crm resource manage HA_VIP",
    ),
    "stopped": (
        [(VIP, VIP.replace("role=", 'target_role="Stopped" role='))],
        "HA_VIP was stopped by an administrator: crm resource start HA_VIP",
    ),
    "banned": (
        [("<resources>", '<bans><ban id="cli-ban-WebServer-clone-on-nodoha2" resource="WebServer-clone" node="nodoha2" '
          'weight="-1000000" promoted-only="false"/></bans><resources>')],
        (
"WebServer-clone must not run on nodoha2 (cli-ban-WebServer-clone-on-nodoha2), "
        "whether that node is ready or not: crm resource clear WebServer-clone"
),
    ),
}  # fmt: skip


@pytest.mark.parametrize(("changes", "message"), CASES.values(), ids=CASES)
def test_each_manual_pacemaker_override_is_reported_once_with_the_command_that_undoes_it(changes, message):
    assert list_overrides(*changes) == [message]


def test_manual_move_of_the_virtual_ip_is_reported_because_it_pins_the_ip_even_to_an_unhealthy_node():
    moved = '<rsc_location id="cli-prefer-HA_VIP" rsc="HA_VIP" role="Started" node="nodoha2" score="INFINITY"/>'
    assert list_overrides(constraints=moved) == [
        "HA_VIP must run on nodoha2 (cli-prefer-HA_VIP), whether that node is ready or not: crm resource clear HA_VIP"
    ]


PREFERENCE_ADVICE = "which outweighs whether a node is ready: crm configure delete mine, or a score below 250"
UNAME = '<expression id="e" attribute="#uname" operation="eq" value="nodoha2"/>'


@pytest.mark.parametrize(
    ("body", "score"),
    [
        ('rsc="HA_VIP" node="nodoha2" score="INFINITY"/>', "INFINITY"),
        ('rsc="HA_VIP" node="nodoha2" score="+inFINITY"/>', "INFINITY"),
        ('rsc="HA_VIP" node="nodoha2" score="9999999"/>', "INFINITY"),
        ('rsc="HA_VIP" node="nodoha2" score="250"/>', "250"),
        (f'rsc="HA_VIP"><rule id="r" score="1000">{UNAME}</rule></rsc_location>', "1000"),
        (
            'node="nodoha2" score="500"><resource_set id="s"><resource_ref id="HA_VIP"/></resource_set></rsc_location>',
            "500",
        ),
    ],
)
def test_manual_location_constraint_is_reported_if_it_can_keep_the_virtual_ip_on_an_unhealthy_node(body, score):
    """Pacemaker adds up the scores, and a ready node leads any other by at least 250."""
    assert list_overrides(constraints=f'<rsc_location id="mine" {body}') == [
        f"HA_VIP prefers nodoha2 by {score} (mine), {PREFERENCE_ADVICE}"
    ]


@pytest.mark.parametrize(
    "body",
    [
        'rsc="HA_VIP" node="nodoha2" score="249"/>',
        'rsc="HA_VIP" node="nodoha2" score="-INFINITY"/>',
        'rsc="HA_VIP" node="nodoha2" score="lots"/>',
        'rsc="theirs" node="nodoha2" score="INFINITY"/>',
        'rsc="WebServer-clone" node="nodoha2" score="INFINITY"/>',
        (
            'rsc="HA_VIP"><rule id="r" score-attribute="webha-ready"><expression id="e" attribute="a" '
            'operation="defined"/></rule></rsc_location>'
        ),
        (
            f'rsc="HA_VIP"><rule id="r" score="1000">{UNAME}<date_expression id="d" operation="lt" '
            'end="2026-01-01"/></rule></rsc_location>'
        ),
        'rsc="HA_VIP"><rule id-ref="r"/></rsc_location>',
    ],
)
def test_location_constraints_with_a_low_score_or_for_other_resources_are_not_reported_as_problems(body):
    assert list_overrides(constraints=f'<rsc_location id="mine" {body}') == []


def test_pacemaker_ticket_that_the_virtual_ip_needs_is_reported_until_it_is_granted():
    ticket = '<rsc_ticket id="mine" rsc="HA_VIP" ticket="site-a" loss-policy="stop"/>'
    granted = ("<resources>", '<tickets><ticket id="site-a" status="{}" standby="false"/></tickets><resources>')
    message = (
        "HA_VIP needs the ticket site-a, which is not granted (mine): "
        "crm_ticket --ticket site-a --grant --force, or crm configure delete mine"
    )
    assert list_overrides(constraints=ticket) == [message]
    assert list_overrides((granted[0], granted[1].format("revoked")), constraints=ticket) == [message]
    assert list_overrides((granted[0], granted[1].format("granted")), constraints=ticket) == []
    assert list_overrides(constraints=ticket.replace("HA_VIP", "theirs")) == []


def test_disabled_symmetric_cluster_property_is_reported_with_the_command_to_enable_it():
    assert list_overrides(('symmetric-cluster="true"', 'symmetric-cluster="false"')) == [
        (
            "symmetric-cluster is off, so resources run only where a constraint allows it: "
            "crm configure property symmetric-cluster=true"
        )
    ]


BANNED = '<bans><ban id="mine" resource="{}" node="nodoha2" weight="{}" promoted-only="false"/></bans><resources>'


def test_manual_constraint_that_bans_apache_from_a_node_is_reported_unless_it_is_only_a_preference():
    """The web server must run on every node, so a deploy would wait for it."""
    banned = ("<resources>", BANNED.format("WebServer-clone", -1000000))
    assert list_overrides(banned) == [
        "WebServer-clone must not run on nodoha2 (mine), whether that node is ready or not: crm configure delete mine"
    ]
    assert list_overrides(("<resources>", BANNED.format("WebServer-clone", -50))) == []


def test_manual_stop_or_ban_of_a_pacemaker_resource_not_created_by_the_deploy_is_not_reported():
    unmanaged = replace(PEER.status.resources[0], id="theirs", managed=False, stopped=True)
    ban = Placement("cli-ban-theirs-on-nodoha", "theirs", "nodoha", ban=True)
    status = replace(PEER.status, resources=(*PEER.status.resources, unmanaged), bans=(ban,))
    assert list_messages(describe_overrides(replace(PEER, status=status), CIB_OBJECT_IDS)) == []


@pytest.mark.parametrize("active_nodes", [("nodoha",), ()])
def test_deploy_reports_pacemaker_maintenance_mode_and_fails_if_the_virtual_ip_was_stopped_manually(
    monkeypatch, active_nodes
):
    notes = []
    monkeypatch.setattr(operations.summary, "add_final_note", notes.append)
    vip = replace(PEER.status.resources[0], id="HA_VIP", nodes=active_nodes, stopped=not active_nodes)
    others = tuple(resource for resource in PEER.status.resources if resource.id != "HA_VIP")
    status = replace(PEER.status, maintenance=bool(active_nodes), resources=(vip, *others))
    result = execute_operation(
        operations.wait_for_resources, "WebServer", "HA_VIP", NAMES, facts={Cluster: replace(PEER, status=status)}
    )
    message = CASES["maintenance" if active_nodes else "stopped"][1]
    assert notes == [message]
    assert result.idle if active_nodes else message in result.refused


MOVE = Placement("cli-prefer-HA_VIP", "HA_VIP", "nodoha2", ban=False)
BAN = Placement("cli-ban-HA_VIP-on-nodoha2", "HA_VIP", "nodoha2", ban=True)


def build_failed_state(**changes):
    """Return a node's state with a failed web server and the given manual overrides."""
    web = [
        replace(resource, failed=True, nodes=()) if resource.id == "WebServer" else resource
        for resource in PEER.status.resources
    ]
    status = replace(PEER.status, resources=tuple(web), **{k: v for k, v in changes.items() if k != "preferences"})
    return replace(PEER, status=status, preferences=changes.get("preferences", ()))


@pytest.mark.parametrize("changes", [{"preferences": (MOVE,)}, {"bans": (BAN,)}], ids=["move", "ban of the address"])
def test_deploy_clears_apaches_pacemaker_failures_even_if_the_virtual_ip_was_manually_moved_or_banned(
    monkeypatch, changes
):
    notes = []
    monkeypatch.setattr(operations.summary, "add_final_note", notes.append)
    result = execute_operation(
        operations.wait_for_resources, "WebServer", "HA_VIP", NAMES, facts={Cluster: build_failed_state(**changes)}
    )
    assert result.texts[:2] == [f"crm_resource --cleanup --resource {resource}" for resource in ("WebServer", "HA_VIP")]
    assert len(notes) == 1


WEB_BAN = Placement("cli-ban-WebServer-clone-on-nodoha2", "WebServer-clone", "nodoha2", ban=True)


@pytest.mark.parametrize(
    "changes",
    [
        {"maintenance": True},
        {"stopped": True},
        {"bans": (WEB_BAN,)},
        {"bans": (replace(WEB_BAN, id="mine", score=-1_000_000),)},
        {"nodes": (CrmNode("nodoha", True, standby=True),)},
    ],
    ids=["maintenance", "all stopped", "ban of the web server", "ban by hand", "standby"],
)
def test_pacemaker_maintenance_mode_standby_or_a_ban_is_reported_as_preventing_apache_from_starting(changes):
    assert len(describe_blocking_overrides(build_failed_state(**changes), "WebServer", "HA_VIP")) == 1


def test_time_limited_manual_move_of_the_virtual_ip_is_not_reported():
    """``crm resource move X NODE PT1H`` creates a rule, which stays in the CIB after it has expired."""
    rule = (
        f'<rule id="r" score="INFINITY" boolean-op="and">{UNAME}<date_expression id="d" operation="lt" '
        'end="2026-01-01"/></rule>'
    )
    moved = f'<rsc_location id="cli-prefer-HA_VIP" rsc="HA_VIP" role="Started">{rule}</rsc_location>'
    assert list_overrides(constraints=moved) == []


def test_handwritten_constraint_that_bans_the_virtual_ip_from_one_node_is_not_treated_as_a_problem():
    assert list_overrides(("<resources>", BANNED.format("HA_VIP", -1000000))) == []


def test_status_reports_pacemaker_maintenance_mode_once_as_a_cluster_problem():
    status = replace(PEER.status, maintenance=True)
    assert find_problems_by_layer(build_nodes_with(cluster=replace(PEER, status=status))) == {
        "cluster": [CASES["maintenance"][1]]
    }
    assert find_problems_by_layer(build_nodes_with(cluster=build_cluster_peer())) == {}
