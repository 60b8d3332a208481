"""The files that the metrics step installs on every node, in addition to Debian's packages."""

from typing import Any

from webha.ground.exporters import EXPORTERS
from webha.ground.manifest import Part, drop_in
from webha.machine.facts import INSTALLED
from webha.metrics.state import USER
from webha_node.metrics import FILE, LINK

ACCOUNT: dict[str, Any] = {"account_name": USER, "grants": "USAGE"}  # any MariaDB account may read the server status
DROP_INS = tuple(drop_in(exporter.unit) for exporter in EXPORTERS)

# Disable the exporters that we installed. One that was installed before keeps running with its own configuration.
_STOP = f"""rm -f {" ".join(DROP_INS)} {LINK} {FILE}; systemctl daemon-reload
while read -r unit package; do
  if grep -qsx "$package" {INSTALLED}; then systemctl -q disable --now "$unit" || :; else systemctl -q try-restart "$unit" || :; fi
done <<EXPORTERS
{chr(10).join(f"{exporter.unit} {exporter.package}" for exporter in EXPORTERS)}
EXPORTERS"""

METRICS = Part(
    "exporters of metrics",
    files=(*DROP_INS, str(LINK), str(FILE)),
    stop=_STOP,
    folders=(*(path.rpartition("/")[0] for path in DROP_INS), "/var/lib/prometheus", "/var/log/prometheus"),
)
PARTS = (METRICS,)
