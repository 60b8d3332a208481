"""Each fact's parsed value, from output that was captured on real nodes."""

import re

import pytest
from pyinfra.api.exceptions import FactProcessError

from webha.cluster.state import PageResponse
from webha.firewall.decisions import find_firewall_problems
from webha.galera import facts as galera
from webha.ground.problem import list_messages
from webha.hosts.decisions import BEGIN_MARKER
from webha.machine import facts as node
from webha.reset.decisions import LAYERS, Leftovers, find_foreign_data_problems

from .captured_facts import BARE, CONVERGED, SUITES, parse_capture, read_capture

RELEASES = {"bookworm": 12, "trixie": 13}
on_converged = pytest.mark.parametrize("suite", CONVERGED)
on_bare = pytest.mark.parametrize("suite", BARE)


@on_converged
def test_galera_query_recognises_a_synced_member_of_a_three_node_cluster(suite):
    member = parse_capture(suite, "galera")
    assert member.installed
    assert member.is_synced
    assert not member.needs_restart
    assert member.cluster_size == 3
    assert member.unit == "active"
    assert member.databases == member.made == ("drupal",)
    assert (member.strangers, member.elsewhere, member.local_only_data) == ((), (), ())
    assert member.grastate.uuid == member.uuid
    assert (member.grastate.seqno, member.grastate.safe_to_bootstrap) == (-1, False)
    assert re.fullmatch(r"[0-9a-f]{64}", member.configured)


@on_bare
def test_galera_query_reports_not_installed_on_a_node_without_mariadb(suite):
    member = parse_capture(suite, "galera")
    assert not member.installed
    assert not member.is_running
    assert not member.is_primary
    assert (member.grastate, member.databases, member.configured, member.running) == (None, (), None, None)


@on_converged
def test_sql_grants_query_returns_the_usage_grant_for_an_account_without_privileges(suite):
    assert "USAGE" in parse_capture(suite, "account")


@on_bare
def test_sql_grants_query_fails_on_a_node_without_mariadb(suite):
    with pytest.raises(FactProcessError, match="mariadb"):
        parse_capture(suite, "account")


def test_sql_grants_query_returns_no_grants_for_a_nonexistent_database_account():
    output = (
        "ERROR 1141 (42000) at line 1: No existe permiso definido para usuario 'www-data' en el servidor 'localhost'"
    )
    assert galera.AccountGrants().process(["@@webha-begin grants", output, "", "@@webha-end grants 1"]) == set()


@on_converged
def test_pacemaker_query_reports_quorum_online_nodes_and_resources_on_a_healthy_node(suite):
    peer = parse_capture(suite, "cluster")
    assert peer.installed
    assert peer.is_running
    assert peer.has_cib
    assert peer.pacemaker == "active"
    assert peer.key == peer.running_key
    assert re.fullmatch(r"[0-9a-f]{64}", peer.key)
    assert peer.configuration == peer.running_configuration
    assert "cluster_name: hacloud" in peer.configuration
    assert peer.status.quorate
    assert peer.status.dc in ("nodoha", "nodoha2", "nodoha3")
    assert [(member.name, member.online) for member in peer.status.nodes] == [
        (name, True) for name in ("nodoha", "nodoha2", "nodoha3")
    ]
    assert {resource.id for resource in peer.status.resources} == {"HA_VIP", "WebServer"}
    assert all((resource.failed, resource.blocked) == (False, False) for resource in peer.status.resources)
    assert len(peer.status.get_active_nodes("HA_VIP")) == 1
    assert peer.status.get_active_nodes("WebServer") == {"nodoha", "nodoha2", "nodoha3"}


@on_converged
def test_daemon_query_shows_that_a_deployed_daemon_runs_the_installed_version(suite):
    daemon = parse_capture(suite, "daemon")
    assert (daemon.active, daemon.enabled) == ("active", "enabled")
    assert re.fullmatch(r"[0-9a-f]{64}", daemon.configured)
    assert daemon.running == daemon.configured


@on_bare
def test_daemon_query_reports_inactive_on_a_node_before_the_first_deploy(suite):
    assert parse_capture(suite, "daemon") == node.DaemonState("inactive", "", None, None)


@on_bare
def test_pacemaker_query_reports_not_installed_on_a_node_without_corosync_and_pacemaker(suite):
    peer = parse_capture(suite, "cluster")
    assert not peer.installed
    assert not peer.is_running
    assert not peer.has_cib
    assert (peer.key, peer.running_key, peer.configuration, peer.running_configuration, peer.status) == (None,) * 5


@on_converged
def test_cib_query_returns_pacemakers_configuration_without_the_status_section(suite):
    cib = parse_capture(suite, "cib")
    assert re.fullmatch(r"\d+\.\d+", cib.version)
    assert cib.configuration.startswith("<configuration>")
    assert "HA_VIP" in cib.configuration
    assert "lrm_resource" not in cib.configuration


@on_bare
def test_cib_query_fails_on_a_node_without_pacemaker(suite):
    with pytest.raises(FactProcessError, match="cibadmin"):
        parse_capture(suite, "cib")


@on_converged
def test_gluster_query_reports_the_peers_bricks_and_mount_of_a_deployed_volume(suite):
    gluster = parse_capture(suite, "gluster")
    assert (gluster.installed, gluster.glusterd, gluster.brick) == (True, "active", "used")
    assert (gluster.mounted, gluster.reachable, gluster.sealed) == ("fuse.glusterfs", True, True)
    assert len(gluster.pool) == 2
    assert all(peer.is_connected_member for peer in gluster.pool)
    (volume,) = gluster.volumes
    assert (volume.name, volume.status, volume.replica) == ("fs_ha", "Started", 3)
    assert volume.bricks == ("nodoha:/gluster", "nodoha2:/gluster", "nodoha3:/gluster")
    assert volume.options["network.ping-timeout"] == "10"


@on_bare
def test_gluster_query_reports_not_installed_on_a_node_without_glusterfs(suite):
    gluster = parse_capture(suite, "gluster")
    assert (gluster.installed, gluster.pool, gluster.volumes, gluster.brick) == (False, None, None, "absent")
    assert (gluster.mounted, gluster.reachable, gluster.sealed) == (None, False, None)


@on_converged
def test_apache_query_reports_a_running_server_with_its_modules_and_sites_on_a_deployed_node(suite):
    server = parse_capture(suite, "apache")
    assert server.installed
    assert server.modules >= {"rewrite", "headers", "expires", "status"}
    assert server.sites == {"webha", "webha-health"}
    assert "webha-protection" in server.confs
    assert server.handed
    assert server.running
    assert server.loaded_at > 1_600_000_000
    assert not server.needs_reload


@on_bare
def test_apache_query_reports_not_installed_on_a_node_without_apache(suite):
    server = parse_capture(suite, "apache")
    assert (server.installed, server.running, server.loaded_at, server.needs_reload) == (False, False, None, False)
    assert server.modules == server.sites == frozenset()


@on_converged
def test_site_query_reports_the_code_database_and_settings_of_an_installed_drupal(suite):
    site = parse_capture(suite, "drupal")
    assert site.mounted
    assert site.primary
    assert site.database
    assert site.privileges
    assert site.code == "complete"
    assert site.release.startswith("sha256:")
    assert site.tables == {"trixie": 69, "bookworm": 2}[suite]  # a real Drupal, the stand-in
    assert not site.installing
    assert (site.settings, site.made, site.included) == ("ours", True, False)
    assert re.fullmatch(r"\*[0-9A-F]{40}", site.password_hash)


@on_bare
def test_site_query_reports_code_and_tables_as_unknown_before_the_first_deploy(suite):
    site = parse_capture(suite, "drupal")
    assert (site.mounted, site.primary, site.database, site.installing) == (False,) * 4
    assert (site.code, site.tables, site.release, site.password_hash) == (None,) * 4


@on_converged
def test_etc_hosts_query_finds_the_block_of_cluster_entries_on_a_deployed_node(suite):
    state = parse_capture(suite, "hosts")
    assert state.hosts.endswith("\n")
    assert BEGIN_MARKER in state.hosts.splitlines()
    assert state.template is None


@on_bare
def test_etc_hosts_query_finds_no_block_of_cluster_entries_before_the_first_deploy(suite):
    assert BEGIN_MARKER not in parse_capture(suite, "hosts").hosts


@pytest.mark.parametrize(
    ("suite", "status"),
    [*((suite, PageResponse(200, "hacloud")) for suite in CONVERGED), *((suite, None) for suite in BARE)],
)
def test_front_page_query_returns_http_200_after_a_deploy_and_fails_before_it(suite, status):
    if status is None:
        with pytest.raises(FactProcessError):
            parse_capture(suite, "http")
    else:
        assert parse_capture(suite, "http") == status


@pytest.mark.parametrize("suite", SUITES)
def test_machine_query_reports_debian_release_clock_memory_addresses_and_listening_ports(suite, monkeypatch):
    clock = float(re.search(r"^(\d+\.\d{9})$", read_capture(suite, "machine"), re.MULTILINE).group(1))
    monkeypatch.setattr("time.time", lambda: clock - 2.5)
    machine = parse_capture(suite, "machine")
    assert (machine.system, machine.release, machine.root) == ("debian", RELEASES[suite.removesuffix("-bare")], True)
    assert machine.clock_offset == pytest.approx(2.5)
    assert machine.ram_mb > 900
    assert machine.disk_mb > 3000
    assert "10.0.0.133" in machine.addresses
    assert machine.vip_holder is None
    assert all(re.fullmatch("(..:){5}..", mac) for mac in machine.hardware)
    processes = {listener.port: listener.process for listener in machine.listeners}
    assert processes[22] == "sshd"
    assert processes.get(3306) == (None if suite in BARE else "mariadbd")


@pytest.mark.parametrize("suite", SUITES)
def test_file_package_and_systemd_unit_queries_report_the_right_state_before_and_after_a_deploy(suite):
    bare = suite in BARE
    files = parse_capture(suite, "files")
    assert (files["/etc/hosts"].mode, files["/etc/hosts"].owner) == ("644", "root:root")
    assert len(files["/etc/hosts"].sha256) == 64
    assert files["/nonexistent"] == node.FileState(None, None, None)
    assert parse_capture(suite, "directories") == {"/etc": "755 root:root", "/nonexistent": None}
    assert parse_capture(suite, "packages") == node.PackageState(
        frozenset() if bare else frozenset({"corosync"}), False, False
    )
    leftovers = Leftovers((), ()) if bare else Leftovers(("corosync",), ())  # the package's folder is not managed
    assert parse_capture(suite, "remains") == leftovers
    belongings = parse_capture(suite, "belongings")
    assert (
        find_foreign_data_problems(
            {"nodoha": belongings},
            LAYERS,
            database="drupal",
            volume="fs_ha",
            brick="/gluster",
            root="/r",
            cluster_name="hacloud",
        )
        == []
    )
    assert belongings.gluster.known.keys() == (set() if bare else {"fs_ha"})
    assert belongings.galera.here is not bare
    units = parse_capture(suite, "units")
    assert units["nosuch.service"] == node.UnitState(False, "inactive", "", False)
    assert units["corosync.service"].loaded is not bare
    assert units["corosync.service"].active == ("inactive" if bare else "active")
    assert units["corosync.service"].stale is False


@pytest.mark.parametrize("suite", CONVERGED)
def test_systemd_unit_is_reported_as_stale_if_its_drop_in_has_not_been_loaded(suite):
    loaded_line = "DropInPaths=/etc/systemd/system/corosync.service.d/webha.conf"
    assert loaded_line in read_capture(suite, "units")
    units = node.Units().process(read_capture(suite, "units").replace(loaded_line, "DropInPaths=").splitlines())
    assert units["corosync.service"].stale
    assert not units["apache2.service"].stale


@on_converged
def test_firewall_query_finds_the_listening_ports_and_no_problems_on_a_deployed_node(suite):
    state = parse_capture(suite, "firewall")
    assert list_messages(find_firewall_problems(state, enabled=True)) == []
    assert (state.ssh, state.others) == ((22,), ())
    assert {listener.port for listener in state.listeners} >= {22, 80, 3306, 4567, 5405, 24007}


@on_bare
def test_firewall_query_reports_no_rules_loaded_before_the_first_deploy(suite):
    state = parse_capture(suite, "firewall")
    assert (state.rules, state.loaded, state.in_force, state.unit, state.ssh) == (None, False, None, "", (22,))
    assert list_messages(find_firewall_problems(state, enabled=False)) == []
    assert [(connection.port, connection.peer) for connection in parse_capture(suite, "connections")] == [
        (22, "10.0.0.1")
    ]


@on_converged
def test_network_connections_of_a_deployed_node_show_only_cluster_peers_and_the_control_machine(suite):
    nodes = {"10.0.0.133", "10.0.0.134", "10.0.0.135"}
    connections = parse_capture(suite, "connections")
    assert {connection.peer for connection in connections} >= nodes - {"10.0.0.133"}
    assert {connection.peer for connection in connections} <= nodes | {"10.0.0.1"}
    assert {24007, 4567} & {port for connection in connections for port in (connection.port, connection.peer_port)}
