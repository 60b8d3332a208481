"""Operations that run or disable Debian's Prometheus exporters."""

from collections.abc import Iterable

from pyinfra.context import host

from webha.galera.facts import SQL_COMMAND, AccountGrants, Galera
from webha.ground import shell
from webha.machine.decisions import is_masked
from webha.machine.facts import Files
from webha.machine.operations import Commands
from webha.metrics.decisions import find_units_to_restart
from webha.metrics.facts import Exporters
from webha.metrics.manifest import DROP_INS, EXPORTER_ACCOUNT, METRICS_PART
from webha.metrics.units import ExporterUnit
from webha.run.fact_cache import operation, read_or_refuse

# Check again after a pause: an exporter that cannot bind its port restarts in a loop and is active only briefly.
_RESTART_SCRIPT = """
systemctl daemon-reload; systemctl -q enable "$@"; systemctl reset-failed "$@" 2>/dev/null || :; \
systemctl restart "$@"; sleep 2
for unit do systemctl is-active -q "$unit" || { journalctl -q -n 15 --no-pager -o cat -u "$unit" >&2; exit 1; }; done
"""


@operation()
def exporter_services(exporters: Iterable[ExporterUnit]) -> Commands:
    """Ensure that the exporters are enabled and running with their current drop-ins.

    An exporter that is stopped, disabled or outdated is restarted. One that an administrator has masked is left alone.

    + exporters: the desired exporters, as returned by ``webha.metrics.units.build_exporter_unit``; their drop-ins must
      be in place
    """
    desired_digests = {exporter.unit: exporter.digest for exporter in exporters}
    states = read_or_refuse(Exporters, units=tuple(desired_digests))
    outdated_units = [
        unit for unit in find_units_to_restart(states, desired_digests) if not is_masked(states[unit].enabled)
    ]
    if outdated_units:
        yield shell.build_script(_RESTART_SCRIPT, *outdated_units)
    else:
        host.noop("the exporters run as their drop-ins say")


@operation()
def disable_exporters() -> Commands:
    """Remove the exporters' drop-ins and their database account from this node.

    An exporter that this project installed is stopped but stays installed. One that was installed before keeps running
    with its own configuration. Nothing happens if there are no managed drop-ins.
    """
    states = read_or_refuse(Files, paths=DROP_INS)
    if not any(file.exists and file.ours for file in states.values()):
        host.noop("metrics is False: no exporters are set up")
        return
    yield shell.build_script(
        f'{METRICS_PART.stop_script}\nfor path do rmdir "$path" 2>/dev/null || :; done',
        *METRICS_PART.folders[: len(DROP_INS)],
    )
    member = host.get_fact(Galera)
    name = EXPORTER_ACCOUNT["account_name"]
    # An account with other grants is not managed by us. Galera replicates the statement to all nodes.
    if (
        member is not None
        and member.is_synced
        and host.get_fact(AccountGrants, account=name) == {EXPORTER_ACCOUNT["grants"]}
    ):
        yield shell.build_script(f"{SQL_COMMAND} \"DROP USER IF EXISTS '$1'@localhost\"", name)
