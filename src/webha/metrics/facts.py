"""The fact that reports the state of a node's Prometheus exporters."""

from shlex import quote

from webha.ground import probe
from webha.ground.conversions import to_tuple
from webha.ground.fact import Probe
from webha.machine.state import parse_properties
from webha.metrics.state import DIGEST_VARIABLE, ExporterState


class Exporters(Probe[dict[str, ExporterState]]):
    """The systemd state of each exporter and the digest of the drop-in that it was started with.

    Needs root.

    + units: the name of an exporter's systemd unit, or a tuple of such names
    """

    unreadable = "cannot read the state of the exporters from systemd: check systemctl status 'prometheus-*'"

    def command(self, units: str | tuple[str, ...]) -> str:
        """Return the script that queries systemd and reads each exporter process's environment."""
        quoted_units = " ".join(map(quote, to_tuple(units)))
        return probe.build_script(
            {
                "units": f"systemctl show -p Id,ActiveState,UnitFileState,MainPID -- {quoted_units}",
                "marks": f"for p in $(systemctl show -p MainPID --value -- {quoted_units}); do "
                f"[ ! -r /proc/$p/environ ] || tr '\\0' '\\n' < /proc/$p/environ | sed -n \"s/^{DIGEST_VARIABLE}=/$p "
                '/p"; done',
            }
        )

    def answer(self, answers: probe.Answers) -> dict[str, ExporterState]:
        """Parse the output of ``systemctl show``, which has one block per unit."""
        digests_by_pid = dict(line.split() for line in answers["marks"].lines if line[0].isdigit())
        return {
            block["Id"]: ExporterState(
                block["ActiveState"], block["UnitFileState"], digests_by_pid.get(block["MainPID"], "")
            )
            for block in parse_properties(answers["units"])
        }
