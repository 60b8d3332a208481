import pytest

from webha.cluster.corosync_conf import parse_cluster_name, parse_dotted_keys
from webha.cluster.decisions import (
    classify_existing_cluster,
    decide_config_activation,
    decide_key_source,
    find_membership_problems,
)
from webha.cluster.state import ClusterNodeState, parse_crm_mon
from webha.ground.problem import list_messages
from webha_node.system.crm_mon import CrmNode, CrmStatus

NAMES = ("a", "b", "c")


def configuration(name="hacloud", token=3000, nodes=NAMES):
    listed = "".join(f"  node {{\n    name: {node}\n    nodeid: {i}\n  }}\n" for i, node in enumerate(nodes, 1))
    header = "# Written by pyinfra-webha (tasks/cluster.py)." if name == "hacloud" else "# theirs"
    return f"{header}\ntotem {{\n  cluster_name: {name}\n  token: {token}\n}}\nnodelist {{\n{listed}}}\n"


def build_peer(**changes):
    values = {
        "installed": True,
        "corosync": "active",
        "pacemaker": "active",
        "key": "k",
        "running_key": "k",
        "configuration": configuration(),
        "running_configuration": configuration(),
    }
    return ClusterNodeState(**values | changes)


STOPPED = {"corosync": "inactive", "pacemaker": "inactive", "running_key": None, "running_configuration": None}


def build_crm_mon_xml(dc='<current_dc present="true" name="b" with_quorum="true"/>', nodes="", resources=""):
    return (
        f"<pacemaker-result><summary>{dc}</summary><nodes>{nodes}</nodes><resources>{resources}</resources>"
        '<node_history><node name="ghost"/></node_history></pacemaker-result>'
    )


def test_crm_mon_parser_reads_the_nodes_and_the_designated_coordinator():
    status = parse_crm_mon(
        build_crm_mon_xml(
            nodes='<node name="a" online="true" pending="false"/><node name="b" online="true" pending="true"/>'
            '<node name="c" online="false" pending="false"/>'
        )
    )
    assert (status.dc, status.quorate) == ("b", True)
    assert status.nodes == (CrmNode("a", True), CrmNode("b", False), CrmNode("c", False))


@pytest.mark.parametrize(
    ("dc", "name", "quorate"),
    [
        ('<current_dc present="false"/>', None, False),
        ("", None, False),
        ('<current_dc present="true" name="a" with_quorum="false"/>', "a", False),
    ],
)
def test_crm_mon_parser_detects_a_missing_coordinator_or_lost_quorum(dc, name, quorate):
    status = parse_crm_mon(build_crm_mon_xml(dc))
    assert (status.dc, status.quorate) == (name, quorate)


def test_crm_mon_parser_reads_resources_at_the_top_level_and_inside_clones():
    status = parse_crm_mon(
        build_crm_mon_xml(
            resources=(
                '<resource id="VIP" role="Started" active="true" failed="false" blocked="false"><node '
                'name="a"/></resource>'
                '<clone id="cl"><resource id="Web" role="Stopped" active="false" failed="true" blocked="true"><node '
                'name="b"/></resource></clone>'
            )
        )
    )
    (vip,), (web,) = status.get_instances("VIP"), status.get_instances("Web")
    assert (vip.nodes, vip.failed, vip.blocked) == (("a",), False, False)
    assert (web.nodes, web.failed, web.blocked) == ((), True, True)
    assert status.get_instances("cl") == ()


def test_corosync_conf_is_parsed_into_dotted_keys_with_numbered_nodes():
    values = parse_dotted_keys(configuration())
    assert values["totem.cluster_name"] == "hacloud"
    assert values["nodelist.node.0.name"] == "a"
    assert values["nodelist.node.2.nodeid"] == "3"
    assert len(values) == 8


@pytest.mark.parametrize(
    ("text", "values"),
    [
        ("", {}),
        ("# totem {\n#}\n", {}),
        ("totem{\ntoken:5\n}", {"totem.token": "5"}),
        ("totem {\n\ttoken : 5\n}\nquorum {\n}\n", {"totem.token": "5"}),
        ("logging {\n logger_subsys {\n  debug: off\n }\n}", {"logging.logger_subsys.debug": "off"}),
        ("totem {\n bindnetaddr: fe80::1\n}", {"totem.bindnetaddr": "fe80::1"}),
        ("}\ntotem {\n token: 5\n}\n}\n", {"totem.token": "5"}),
        ("totem {\n token: 5\n", {"totem.token": "5"}),
    ],
)
def test_corosync_conf_parser_returns_the_values_despite_odd_spacing_comments_or_unbalanced_braces(text, values):
    assert parse_dotted_keys(text) == values


@pytest.mark.parametrize(("text", "name"), [(None, None), ("", None), ("totem {\n}", None), (configuration("x"), "x")])
def test_cluster_name_is_read_from_corosync_conf_or_is_none_if_missing(text, name):
    assert parse_cluster_name(text) == name


@pytest.mark.parametrize(
    "decision", [lambda: classify_existing_cluster(None, "hacloud"), lambda: decide_config_activation(None)]
)
def test_cluster_setup_is_refused_if_a_nodes_corosync_state_cannot_be_read(decision):
    assert decision().action == "refuse"
    assert "cannot read" in decision().reason


BARE = ClusterNodeState(True, "inactive", "inactive")


def by_node_name(*peers):
    return dict(zip(NAMES, peers, strict=True))


def test_corosync_key_is_generated_if_no_node_has_one():
    assert decide_key_source(by_node_name(BARE, BARE, BARE)).action == "make"


def test_existing_corosync_key_is_copied_from_the_first_node_that_has_it():
    verdict = decide_key_source(by_node_name(BARE, build_peer(key="k"), build_peer(key="k")))
    assert (verdict.action, verdict.source) == ("carry", "b")


@pytest.mark.parametrize("others", [(BARE, BARE), (build_peer(), build_peer()), (build_peer(), BARE)])
def test_corosync_key_is_neither_generated_nor_copied_while_a_nodes_state_is_unknown(others):
    verdict = decide_key_source(by_node_name(others[0], others[1], None))
    assert (verdict.action, verdict.source) == ("refuse", None)
    assert "cannot tell whether c has a Corosync key" in verdict.reason


def test_deploy_is_refused_if_two_nodes_have_different_corosync_keys():
    verdict = decide_key_source(by_node_name(build_peer(key="k"), BARE, build_peer(key="other")))
    assert verdict.action == "refuse"
    assert verdict.reason.startswith("a, c have different Corosync keys")


@pytest.mark.parametrize(
    ("state", "action"),
    [
        (build_peer(), "nothing"),
        (build_peer(configuration="# another comment\n" + configuration()), "nothing"),
        (BARE, "start"),
        (build_peer(corosync="failed"), "start"),
        (build_peer(running_configuration=None), "restart"),
        (build_peer(configuration=configuration(token=5000)), "reload"),
        (build_peer(configuration=configuration() + "logging {\n debug: on\n}\n"), "reload"),
        (build_peer(configuration=configuration() + "totem {\n interface {\n knet_ping_timeout: 9\n}\n}\n"), "reload"),
        (build_peer(configuration=configuration() + "totem {\n interface {\n mcastport: 9\n}\n}\n"), "refuse"),
        (build_peer(configuration=configuration() + "quorum {\n expected_votes: 5\n}\n"), "reload"),
        (build_peer(configuration=configuration(nodes=("a", "b"))), "reload"),
        (build_peer(configuration=configuration(token=5000, name="shop")), "refuse"),
        (build_peer(running_key="old"), "restart"),
        (build_peer(running_key=None), "restart"),
        (build_peer(configuration=None), "refuse"),
    ],
)
def test_corosync_conf_change_causes_a_reload_a_restart_or_a_refusal_depending_on_the_setting(state, action):
    assert decide_config_activation(state).action == action


def test_refusal_of_a_corosync_conf_change_names_the_changed_settings():
    verdict = decide_config_activation(build_peer(configuration=configuration(token=5000, name="shop")))
    assert verdict.differing == ("totem.cluster_name", "totem.token")
    assert "totem.cluster_name, totem.token changed" in verdict.reason


def test_only_the_corosync_key_is_reported_as_changed_if_both_the_key_and_corosync_conf_changed():
    assert decide_config_activation(build_peer(running_key="old", configuration=configuration(token=5))).differing == (
        "authkey",
    )


def build_status(online=NAMES, known=NAMES, dc="a", quorate=True):
    return CrmStatus(dc, quorate, tuple(CrmNode(name, name in online) for name in known))


def test_membership_check_passes_when_all_nodes_are_online_with_quorum():
    assert list_messages(find_membership_problems(build_status(), NAMES)) == []


@pytest.mark.parametrize(
    ("crm_status", "problems"),
    [
        (None, ["Pacemaker does not answer"]),
        (build_status(online=("a", "b")), ["c is not online"]),
        (build_status(known=("a", "c")), ["b is not online"]),
        (build_status(known=(*NAMES, "debian")), ["debian is not in the inventory"]),
        (build_status(quorate=False), ["no quorum"]),
        (build_status(dc=None), ["Pacemaker has no coordinator (DC) yet"]),
        (
            build_status(online=(), quorate=False, dc=None),
            [
                "a is not online",
                "b is not online",
                "c is not online",
                "no quorum",
                "Pacemaker has no coordinator (DC) yet",
            ],
        ),
    ],
)
def test_membership_check_reports_offline_or_unknown_nodes_lost_quorum_and_no_coordinator(crm_status, problems):
    assert list_messages(find_membership_problems(crm_status, NAMES)) == problems
