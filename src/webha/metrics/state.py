"""The state of a Prometheus exporter on a node."""

from dataclasses import dataclass

from webha.ground.conversions import JsonSerializable

EXPORTER_USER = "prometheus"  # the user that Debian runs all exporters as
DIGEST_VARIABLE = (
    "WEBHA_CONFIGURATION"  # environment variable with the digest of the drop-in that a process was started with
)


@dataclass(frozen=True)
class ExporterState(JsonSerializable):
    """The systemd state of one exporter.

    + active: the unit's ActiveState
    + enabled: the unit's UnitFileState
    + started_with: the digest of the drop-in that the process was started with; empty if there is none
    """

    active: str
    enabled: str
    started_with: str
