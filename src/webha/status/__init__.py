"""The status report of the whole stack: typed state and health checks, independent of pyinfra."""

from webha.status.decisions import LAYERS, StatusByNode, build_report
from webha.status.hosts import DISK_FULL_PERCENT
from webha.status.state import ExpectedStack, LayerStatus, NodeStatus, Report

__all__ = [
    "DISK_FULL_PERCENT",
    "LAYERS",
    "ExpectedStack",
    "LayerStatus",
    "NodeStatus",
    "Report",
    "StatusByNode",
    "build_report",
]
