"""The start options of each Prometheus exporter, and the decision to restart one (pure functions)."""

from collections.abc import Mapping

from webha.ground.exporters import CLUSTER_EXPORTER, DATABASE_EXPORTER, NODE_EXPORTER, WEB_EXPORTER, Exporter
from webha.metrics.state import EXPORTER_USER, ExporterState
from webha_node.monitor.metrics import EXPORTER_LINK, METRICS_PATH
from webha_node.system.sql import SOCKET_PATH

_DEBIAN_BOOKWORM = 12  # its exporters take different options
# These collectors need privileges that the account lacks, and their metrics are irrelevant for Galera.
_DISABLED_MYSQL_COLLECTORS = (
    "slave_status",
    "info_schema.innodb_cmp",
    "info_schema.innodb_cmpmem",
    "info_schema.query_response_time",
)


def build_exporter_options(exporter: Exporter, debian: int, address: str, health_port: int) -> tuple[str, ...]:
    """Return an exporter's command-line options for a Debian release, listening only on ``address``."""
    # prometheus-apache-exporter 0.12 in Debian 12 has a different name for this option.
    if exporter is WEB_EXPORTER and debian == _DEBIAN_BOOKWORM:
        listen_option = "telemetry.address"
    else:
        listen_option = "web.listen-address"
    arguments = [f"--{listen_option}={address}:{exporter.port}"]
    if exporter is WEB_EXPORTER:
        arguments.append(f"--scrape_uri=http://127.0.0.1:{health_port}/server-status?auto")
    if exporter is DATABASE_EXPORTER:
        arguments += [f"--no-collect.{collector}" for collector in _DISABLED_MYSQL_COLLECTORS]
        # %d: systemd's credentials directory
        if debian != _DEBIAN_BOOKWORM:
            arguments.append("--config.my-cnf=%d/my.cnf")
    return tuple(arguments)


def build_service_directives(exporter: Exporter, debian: int) -> tuple[str, ...]:
    """Return the systemd ``[Service]`` directives that are specific to this exporter."""
    # mysqld_exporter 0.14; version 0.15 removed this variable
    if exporter is DATABASE_EXPORTER and debian == _DEBIAN_BOOKWORM:
        return (f"Environment=DATA_SOURCE_NAME={EXPORTER_USER}@unix({SOCKET_PATH})/",)
    if exporter is DATABASE_EXPORTER:
        return (f"SetCredential=my.cnf:[client]\\nuser={EXPORTER_USER}\\nsocket={SOCKET_PATH}\\n",)
    if exporter is NODE_EXPORTER:  # webha-watch writes its metrics to that file
        return (f"ExecStartPre=+/usr/bin/ln -sfn {METRICS_PATH} {EXPORTER_LINK}",)
    if exporter is CLUSTER_EXPORTER:
        # Corosync accepts the user root and the group root (cs_ipcs_connection_accept); Pacemaker accepts the group
        # haclient.
        return (f"User={EXPORTER_USER}", "Group=root", "SupplementaryGroups=haclient")
    return ()


def find_units_to_restart(states: Mapping[str, ExporterState], desired_digests: Mapping[str, str]) -> list[str]:
    """Return the units that are inactive, not enabled, or running with an outdated drop-in.

    ``desired_digests`` maps each unit to the digest of its current drop-in.
    """
    units = []
    for unit, digest in desired_digests.items():
        state = states[unit]
        if state.active != "active" or state.enabled != "enabled" or state.started_with != digest:
            units.append(unit)
    return units
