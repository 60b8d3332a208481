import os
from base64 import b64encode
from unittest.mock import patch

import pytest

from webha.cluster import operations as cluster
from webha.cluster.cib import DesiredCib, parse_live_cib
from webha.cluster.facts import Cluster, LiveCib, SitePage
from webha.cluster.state import ClusterNodeState, PageResponse
from webha.reset import operations as reset
from webha_node.system.crm_mon import CrmNode, CrmResource, CrmStatus

from ..captured_facts import CONVERGED, parse_capture, read_capture
from ..stubs import NAMES, execute, execute_operation, fake_program
from .test_cluster import BARE, build_peer, configuration

KEY = b64encode(b"the ring's key").decode()


def by_node_name(*peers):
    return dict(zip(NAMES, peers, strict=True))


def build_status(*resources, online=NAMES):
    return CrmStatus("nodoha", True, tuple(CrmNode(name, name in online) for name in NAMES), resources)


def build_resource(name, *nodes, failed=False, blocked=False):
    return CrmResource(name, nodes, failed, blocked)


def test_corosync_keygen_runs_only_if_no_node_has_a_key():
    assert (
        "corosync-keygen"
        in execute_operation(cluster.generate_authkey, NAMES, peers=by_node_name(BARE, BARE, BARE)).text
    )
    assert execute_operation(cluster.generate_authkey, NAMES, peers=by_node_name(BARE, build_peer(), BARE)).idle
    assert execute_operation(cluster.generate_authkey, NAMES, peers=by_node_name(BARE, None, BARE)).refused


def copy_key(peers, on="nodoha3"):
    with patch.object(cluster, "read_secret_file", side_effect=lambda _name, _path: KEY) as read:
        return execute_operation(cluster.copy_authkey, NAMES, on=on, peers=peers), read


def test_corosync_key_is_copied_on_standard_input_and_never_on_the_command_line():
    result, read = copy_key(by_node_name(BARE, build_peer(), BARE))
    assert read.call_args.args == ("nodoha2", "/etc/corosync/authkey")
    assert result.stdin == KEY
    assert KEY not in result.text
    assert "the ring" not in result.text
    assert "chmod 400" in result.text


def test_corosync_key_is_not_fetched_for_a_node_that_already_has_it():
    result, read = copy_key(by_node_name(build_peer(), build_peer(), build_peer()))
    assert result.idle
    assert not read.called


@pytest.mark.parametrize(
    "peers",
    [
        by_node_name(build_peer(), None, BARE),
        by_node_name(build_peer(), build_peer(), None),
        by_node_name(BARE, BARE, BARE),
        by_node_name(build_peer(), build_peer(key="x"), BARE),
    ],
)
def test_copying_the_corosync_key_is_refused_if_the_source_is_unknown_or_ambiguous(peers):
    result, read = copy_key(peers)
    assert result.refused
    assert not read.called


@pytest.mark.parametrize("state", [build_peer(), BARE, build_peer(corosync="failed")])
def test_corosync_is_not_reloaded_if_it_is_stopped_or_its_configuration_is_current(state):
    assert execute_operation(cluster.activate_configuration, facts={Cluster: state}).idle


def test_changing_the_token_timeout_reloads_corosync_without_a_restart_and_records_the_loaded_config():
    (command,) = execute_operation(
        cluster.activate_configuration, facts={Cluster: build_peer(configuration=configuration(token=5000))}
    ).texts
    assert (
        command.index("corosync -t") < command.index("corosync-cfgtool -R") < command.index("/run/webha/corosync.conf")
    )
    assert "systemctl" not in command


def test_deploy_restarts_corosync_and_waits_for_quorum_if_the_loaded_configuration_is_unknown():
    restart, wait = execute_operation(
        cluster.activate_configuration, on="nodoha2", facts={Cluster: build_peer(running_configuration=None)}
    ).texts
    assert restart.index("corosync -t") < restart.index("systemctl stop pacemaker corosync")
    assert "nodoha2 to be online with quorum" in wait


@pytest.mark.parametrize("state", [None, build_peer(running_key="old")])
def test_corosync_restart_is_refused_if_the_nodes_state_is_unknown_or_the_key_changed(state):
    assert execute_operation(cluster.activate_configuration, facts={Cluster: state}).refused


def test_deploy_waits_for_pacemaker_nodes_only_if_they_are_not_all_online():
    assert execute_operation(
        cluster.wait_for_nodes_online, NAMES, facts={Cluster: build_peer(status=build_status())}
    ).idle
    for state in (None, build_peer(), build_peer(status=build_status(online=("nodoha",)))):
        (wait,) = execute_operation(cluster.wait_for_nodes_online, NAMES, facts={Cluster: state}).texts
        assert "nodoha, nodoha2, nodoha3 to be online with quorum" in wait


def test_waiting_for_nodes_is_refused_if_pacemaker_has_a_node_that_is_not_in_the_inventory():
    refused = execute_operation(
        cluster.wait_for_nodes_online, NAMES[:2], facts={Cluster: build_peer(status=build_status())}
    ).refused
    assert "nodoha3 is not in the inventory" in refused
    assert "crm_node -R" in refused


LIVE = parse_live_cib('<cib admin_epoch="0" epoch="7"><configuration><crm_config/></configuration></cib>')


def test_cib_is_updated_in_one_command_and_only_if_it_differs():
    result = execute_operation(
        cluster.cib_objects, DesiredCib(properties={"stonith-enabled": "false"}), facts={LiveCib: LIVE}
    )
    assert len(result.commands) == 1
    assert result.text.endswith("webha 0.7")
    assert 'name="stonith-enabled" value="false"' in result.stdin
    assert execute_operation(cluster.cib_objects, DesiredCib(), facts={LiveCib: LIVE}).idle
    assert "cannot be read" in execute_operation(cluster.cib_objects, DesiredCib(), facts={LiveCib: None}).refused


@pytest.mark.parametrize("suite", CONVERGED)
@pytest.mark.parametrize(
    ("old", "new", "code"),
    [
        ("", "", 0),
        ('pending="false"', 'pending="true"', 1),
        ('with_quorum="true"', 'with_quorum="false"', 1),
        ('name="nodoha2" id="2" online="true"', 'name="nodoha2" id="2" online="false"', 1),
    ],
)
def test_wait_for_nodes_succeeds_only_if_crm_mon_shows_all_nodes_online_with_quorum(tmp_path, suite, old, new, code):
    output = read_capture(suite, "cluster").split("@@webha-begin status\n")[1].rsplit("@@webha-end", 1)[0]
    assert old in output
    (tmp_path / "shown").write_text(output.replace(old, new) if old else output)
    fake_program(tmp_path, "crm_mon", f"cat {tmp_path}/shown")
    fake_program(tmp_path, "journalctl", ":")
    result = execute(cluster.build_online_wait_command(NAMES, 0), env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    assert result.returncode == code


RESOURCES = ("WebServer", "HA_VIP")
EVERYWHERE = tuple(build_resource("WebServer", name) for name in NAMES)
ON_ONE = build_resource("HA_VIP", "nodoha")


def wait_for_resources(*resources, **options):
    facts = {Cluster: build_peer(status=build_status(*resources))}
    return execute_operation(cluster.wait_for_resources, *RESOURCES, NAMES, facts=facts, **options)


def test_deploy_leaves_pacemaker_resources_alone_if_apache_runs_on_all_nodes_and_the_virtual_ip_on_one():
    result = wait_for_resources(*EVERYWHERE, ON_ONE)
    assert result.idle
    assert result.noops == ["WebServer runs on all nodes, HA_VIP on nodoha"]


@pytest.mark.parametrize(
    "resources",
    [
        (*EVERYWHERE[:2], ON_ONE),
        (*EVERYWHERE[:2], build_resource("WebServer"), ON_ONE),
        (*EVERYWHERE, build_resource("HA_VIP")),
        (*EVERYWHERE, build_resource("HA_VIP", "nodoha", "nodoha2")),
        (*EVERYWHERE[:2], build_resource("WebServer", "nodoha3", failed=True), ON_ONE),
        (*EVERYWHERE, build_resource("HA_VIP", "nodoha", blocked=True)),
        EVERYWHERE,
        (ON_ONE,),
        (),
    ],
    ids=["one missing", "one stopped", "nowhere", "on two", "failed", "blocked", "no address", "no server", "nothing"],
)
def test_deploy_clears_failures_and_waits_if_pacemaker_resources_failed_or_run_on_the_wrong_nodes(resources):
    first, second, wait = wait_for_resources(*resources).texts
    assert [first, second] == [f"crm_resource --cleanup --resource {name}" for name in RESOURCES]
    assert "WebServer to run on all nodes and HA_VIP on one" in wait


@pytest.mark.parametrize(("output", "code"), [("Starting nodoha", 1), ("Started nodoha (Monitoring)", 0)])
def test_wait_for_resources_does_not_succeed_while_the_virtual_ip_is_still_starting(tmp_path, output, code):
    places = f"case $2 in WebServer) set {' '.join(NAMES)};; *) set nodoha;; esac"
    fake_program(tmp_path, "crm_resource", f'{places}; printf "resource is running on: %s\\n" "$@"')
    fake_program(tmp_path, "crm_mon", f"echo '  * HA_VIP\t(ocf:heartbeat:IPaddr2):\t {output}'")
    fake_program(tmp_path, "journalctl", ":")
    *_, wait = wait_for_resources(seconds=0).commands
    assert execute(wait, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"}).returncode == code


@pytest.mark.parametrize("suite", CONVERGED)
def test_cluster_operations_change_nothing_on_a_fully_deployed_cluster(suite):
    state = parse_capture(suite, "cluster")
    assert execute_operation(cluster.wait_for_resources, *RESOURCES, NAMES, facts={Cluster: state}).idle
    assert execute_operation(cluster.wait_for_nodes_online, NAMES, facts={Cluster: state}).idle
    assert execute_operation(cluster.activate_configuration, facts={Cluster: state}).idle


@pytest.mark.parametrize("state", [None, build_peer()])
def test_waiting_for_resources_is_refused_if_pacemaker_does_not_answer(state):
    assert execute_operation(cluster.wait_for_resources, *RESOURCES, NAMES, facts={Cluster: state}).refused


@pytest.mark.parametrize(
    ("web", "address", "code"),
    [
        (NAMES, NAMES[:1], 0),
        (NAMES, NAMES[2:], 0),
        (NAMES[:2], NAMES[:1], 1),
        (NAMES, (), 1),
        (NAMES, NAMES[:2], 1),
        ((), (), 1),
    ],
)
def test_wait_for_resources_succeeds_only_with_apache_on_all_nodes_and_the_virtual_ip_on_one(
    tmp_path, web, address, code
):
    locations = {"WebServer": web, "HA_VIP": address}
    lines = "; ".join(
        f'[ "$2" != {name} ] || echo "resource {name} is running on: {place} "'
        for name, places in locations.items()
        for place in places
    )
    not_running = "; ".join(
        f'[ "$2" != {name} ] || echo "resource {name} is NOT running"'
        for name, places in locations.items()
        if not places
    )
    fake_program(tmp_path, "crm_resource", f'[ "$1 $3" = "--resource --locate" ] || exit 64\n{lines}\n{not_running}')
    fake_program(tmp_path, "journalctl", ":")
    fake_program(tmp_path, "crm_mon", "echo what crm_mon shows >&2")
    *_, wait = wait_for_resources(seconds=0).commands
    result = execute(wait, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    assert result.returncode == code
    assert ("what crm_mon shows" in result.stderr) is (code == 1)


@pytest.mark.parametrize(
    ("page", "idle"),
    [
        *((PageResponse(status, "hacloud"), status < 500) for status in (200, 302, 404, 500, 503)),
        *((page, False) for page in (PageResponse(0), PageResponse(200), PageResponse(200, "another"), None)),
    ],
)
def test_deploy_waits_for_the_site_at_the_virtual_ip_unless_it_already_answers_without_a_5xx_error(page, idle):
    reports = []
    with patch.object(cluster.summary, "report_page_served", side_effect=lambda *arguments: reports.append(arguments)):
        result = execute_operation(
            cluster.site_reachable,
            "10.0.0.250",
            "HA_VIP",
            "hacloud",
            facts={SitePage: page, Cluster: parse_capture("trixie", "cluster")},
        )
    assert reports == [("10.0.0.250", "nodoha")]
    assert result.idle is idle
    assert idle or "a page of this site at http://10.0.0.250/" in result.text
    empty_site_result = execute_operation(
        cluster.site_reachable,
        "10.0.0.250",
        "HA_VIP",
        "hacloud",
        empty=True,
        facts={SitePage: page, Cluster: parse_capture("trixie", "cluster")},
    )
    assert empty_site_result.idle is (page is not None and page.status > 0 and page.site == "hacloud")
    both = ("10.0.0.250", "HA_VIP", "hacloud", ("http", "https"))
    with patch.object(cluster.summary, "report_page_served"):
        result = execute_operation(
            cluster.site_reachable, *both, facts={SitePage: page, Cluster: parse_capture("trixie", "cluster")}
        )
    assert idle or "a page of this site at https://10.0.0.250/" in result.text


def test_cluster_reset_removes_pacemaker_resources_and_is_refused_if_the_cib_cannot_be_read():
    live = parse_live_cib(
        '<cib admin_epoch="0" epoch="7"><configuration><resources><primitive '
        'id="HA_VIP"/></resources></configuration></cib>'
    )
    result = execute_operation(reset.remove_pacemaker_objects, ["HA_VIP"], facts={Cluster: build_peer(), LiveCib: live})
    assert "HA_VIP" not in result.stdin
    assert result.texts[1] == "crm_resource --wait --timeout 120s"
    assert execute_operation(
        reset.remove_pacemaker_objects, ["other"], facts={Cluster: build_peer(), LiveCib: live}
    ).idle
    assert execute_operation(
        reset.remove_pacemaker_objects,
        ["HA_VIP"],
        facts={Cluster: ClusterNodeState(False, "inactive", "inactive"), LiveCib: None},
    ).idle
    assert execute_operation(
        reset.remove_pacemaker_objects, ["HA_VIP"], facts={Cluster: build_peer(), LiveCib: None}
    ).refused
    assert execute_operation(reset.remove_pacemaker_objects, ["HA_VIP"], facts={Cluster: None, LiveCib: live}).refused
