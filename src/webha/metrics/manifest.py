"""The files that the metrics step installs on every node, in addition to Debian's packages."""

from typing import Any

from webha.ground.exporters import EXPORTERS
from webha.ground.manifest import Component, get_drop_in_path
from webha.ground.ports import Port
from webha.machine.facts import INSTALLED_PACKAGES_FILE
from webha.metrics.state import EXPORTER_USER
from webha_node.monitor.metrics import EXPORTER_LINK, METRICS_PATH

# Any MariaDB account may read the server status
EXPORTER_ACCOUNT: dict[str, Any] = {
    "account_name": EXPORTER_USER,
    "grants": "USAGE",
}
DROP_INS = tuple(get_drop_in_path(exporter.unit) for exporter in EXPORTERS)

# Disable the exporters that we installed. One that was installed before keeps running with its own configuration.
_STOP_SCRIPT = f"""rm -f {" ".join(DROP_INS)} {EXPORTER_LINK} {METRICS_PATH}; systemctl daemon-reload
while read -r unit package; do
  if grep -qsx "$package" {INSTALLED_PACKAGES_FILE}; then systemctl -q disable --now "$unit" || :; \
else systemctl -q try-restart "$unit" || :; fi
done <<EXPORTERS
{chr(10).join(f"{exporter.unit} {exporter.package}" for exporter in EXPORTERS)}
EXPORTERS"""

METRICS_PART = Component(
    "exporters of metrics",
    files=(*DROP_INS, str(EXPORTER_LINK), str(METRICS_PATH)),
    stop=_STOP_SCRIPT,
    folders=(*(path.rpartition("/")[0] for path in DROP_INS), "/var/lib/prometheus", "/var/log/prometheus"),
)
PORTS = tuple(
    Port("metrics", exporter.port, exporter.port, "tcp", "metrics_sources", (exporter.process,), "set metrics to False")
    for exporter in EXPORTERS
)
