"""The status report of the whole stack: typed state and health checks, independent of pyinfra."""

from webha.status.decisions import LAYERS, Nodes, report
from webha.status.hosts import FULL
from webha.status.state import Expected, Layer, Report, Seen

__all__ = ["FULL", "LAYERS", "Expected", "Layer", "Nodes", "Report", "Seen", "report"]
