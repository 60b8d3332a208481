"""The systemd units of Debian's Prometheus exporters, and turning metrics off."""

import re
from types import SimpleNamespace

import pytest

from webha.galera.facts import AccountGrants, Galera
from webha.ground.exporters import CLUSTER_EXPORTER, DATABASE_EXPORTER, EXPORTERS, NODE_EXPORTER, WEB_EXPORTER
from webha.ground.manifest import get_drop_in_path
from webha.layers.lists import list_ports
from webha.machine.facts import Files
from webha.machine.state import FileState
from webha.metrics import operations
from webha.metrics.decisions import find_units_to_restart
from webha.metrics.facts import Exporters
from webha.metrics.manifest import DROP_INS
from webha.metrics.state import ExporterState
from webha.metrics.units import build_exporter_unit
from webha.programs import rights
from webha.settings.schema import Settings

from ..prepared import prepare
from ..stack_ports import list_stack_ports
from ..stubs import NAMES, execute_operation

UNITS = [exporter.unit for exporter in EXPORTERS]
RUNNING = ExporterState("active", "enabled", "abc")


def build_unit(exporter, debian=13, address="10.0.0.133"):
    return build_exporter_unit(
        exporter,
        debian=debian,
        address=address,
        health_port=8081,
        rights=rights.EXPORTER_RIGHTS[exporter.name],
        docroot="/var/www/html/drupal",
    )


@pytest.mark.parametrize("debian", [12, 13])
@pytest.mark.parametrize("exporter", EXPORTERS, ids=lambda exporter: exporter.name)
def test_prometheus_exporter_listens_only_on_the_node_address_and_has_no_capabilities(exporter, debian):
    text = build_unit(exporter, debian).file.content
    (line,) = re.findall(r"^ExecStart=(/.+)$", text, re.MULTILINE)
    assert re.findall(r"[\d.:]+:\d{4}(?=\s|$)", line) == [f"10.0.0.133:{exporter.port}"]
    assert f"{exporter.program} $ARGS " in line  # an administrator's own options stay
    assert "\nCapabilityBoundingSet=\n" in text
    assert "\nNoNewPrivileges=yes\n" in text


def test_exporter_options_match_the_exporter_versions_of_debian_12_and_13():
    assert "--telemetry.address=10.0.0.133:9117" in build_unit(WEB_EXPORTER, 12).file.content
    assert "--web.listen-address=10.0.0.133:9117" in build_unit(WEB_EXPORTER, 13).file.content
    assert (
        "DATA_SOURCE_NAME=prometheus@unix(/run/mysqld/mysqld.sock)/" in build_unit(DATABASE_EXPORTER, 12).file.content
    )
    assert "DATA_SOURCE_NAME" not in build_unit(DATABASE_EXPORTER, 13).file.content
    assert "SetCredential=my.cnf:[client]\\nuser=prometheus\\n" in build_unit(DATABASE_EXPORTER, 13).file.content


def test_exporter_unit_carries_a_config_hash_that_changes_with_the_listen_address():
    first, second = build_unit(NODE_EXPORTER), build_unit(NODE_EXPORTER, address="10.0.0.134")
    assert first.digest != second.digest
    assert f"\nEnvironment=WEBHA_CONFIGURATION={first.digest}\n" in first.file.content
    assert repr(first).count("10.0.0") == 0  # operations are identified by their arguments


@pytest.mark.parametrize(
    "state",
    [
        ExporterState("failed", "enabled", ""),
        ExporterState("active", "disabled", "abc"),
        ExporterState("active", "enabled", "of before"),
    ],
)
def test_only_a_failed_disabled_or_outdated_exporter_is_restarted(state):
    digests = dict.fromkeys(UNITS, "abc")
    states = dict.fromkeys(UNITS, RUNNING) | {CLUSTER_EXPORTER.unit: state}
    assert find_units_to_restart(states, digests) == [CLUSTER_EXPORTER.unit]
    exporters = [SimpleNamespace(unit=unit, digest="abc") for unit in UNITS]
    outcome = execute_operation(operations.exporter_services, exporters, facts={Exporters: states})
    assert CLUSTER_EXPORTER.unit in outcome.text
    assert NODE_EXPORTER.unit not in outcome.text
    assert execute_operation(
        operations.exporter_services, exporters, facts={Exporters: dict.fromkeys(UNITS, RUNNING)}
    ).idle


def test_masked_exporter_is_left_alone_and_an_unreadable_exporter_state_is_an_error():
    exporters = [SimpleNamespace(unit=NODE_EXPORTER.unit, digest="abc")]
    masked = {NODE_EXPORTER.unit: ExporterState("inactive", "masked", "")}
    assert execute_operation(operations.exporter_services, exporters, facts={Exporters: masked}).idle
    assert "cannot read" in execute_operation(operations.exporter_services, exporters, facts={Exporters: None}).refused


def disable_exporters(state, account={"USAGE"}, synced=True):  # noqa: B006 (never mutated)
    facts = {Files: dict.fromkeys(DROP_INS, state), Galera: SimpleNamespace(is_synced=synced), AccountGrants: account}
    return execute_operation(operations.disable_exporters, facts=facts)


def test_disabling_metrics_does_nothing_if_the_deploy_never_configured_the_exporters():
    assert disable_exporters(FileState(None, None, None)).idle
    assert disable_exporters(FileState("644", "root:root", "0", ours=False)).idle


def test_disabling_metrics_removes_the_exporter_drop_ins_and_the_database_account_the_deploy_created():
    managed = FileState("644", "root:root", "0", ours=True)
    text = disable_exporters(managed).text
    assert all(get_drop_in_path(unit) in text for unit in UNITS)
    assert "DROP USER" in text
    assert "DROP USER" not in disable_exporters(managed, account={"USAGE", "PROCESS"}).text  # an unmanaged account
    assert "DROP USER" not in disable_exporters(managed, synced=False).text


def test_firewall_opens_the_exporter_ports_only_to_metrics_sources():
    assert {exporter.port for exporter in EXPORTERS} == {
        port.first for port in list_ports(Settings({"metrics": True})) if port.source == "metrics_sources"
    }
    assert not [port for port in list_stack_ports() if port.source == "metrics_sources"]
    plan = prepare("tasks/firewall.py", metrics=True, metrics_sources=["192.0.2.10"])
    (rules,) = {text for _, name, _, text in plan.rendered if name == "firewall/firewall.nft.j2"}
    for exporter in EXPORTERS:
        assert re.findall(rf"^\s*(.*dport {exporter.port} .*)$", rules, re.MULTILINE) == [
            f"ip saddr {{ 192.0.2.10/32 }} tcp dport {exporter.port} accept"
        ]


def test_enabling_metrics_adds_the_exporter_steps_to_the_deploy():
    plan = prepare("deploy.py", metrics=True)
    assert [name for name in plan.operations if name.startswith("Metrics: ")] == [
        "Metrics: exporters",
        "Metrics: exporter's database account",
        "Metrics: systemd drop-ins of the exporters",
        "Metrics: exporters run with their drop-ins",
    ]
    assert plan.hosts["Metrics: exporters run with their drop-ins"] == set(NAMES)
