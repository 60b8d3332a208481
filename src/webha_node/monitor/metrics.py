"""Export of the node's state in the Prometheus text format, for Debian's node exporter.

The exporter reads a directory of such files. The deploy step for metrics puts a symlink into that directory; without
the symlink, nothing is written. Unknown values are omitted, never reported as 0.
"""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from webha_node.system import files

EXPORTER_LINK = Path("/var/lib/prometheus/node-exporter/webha.prom")
METRICS_PATH = Path("/run/webha-watch/metrics.prom")
_FILE_HEADER = "# Written by pyinfra-webha: what this node knows of itself and of the cluster.\n"

# Maps a key in the state's values to the metric's name and help text.
_PLAIN_METRICS = {
    "ready": ("webha_ready", "Whether this node could serve the site."),
    "overloaded": ("webha_overloaded", "Whether visitors got 503 in the last minute for lack of a PHP worker."),
    "holds_vip": ("webha_holds_virtual_ip", "Whether this node has the virtual IP."),
    "quorum": ("webha_quorum", "Whether this node is in the majority, as Corosync says."),
    "nodes_online": ("webha_nodes_online", "Members of the cluster that this node sees, itself included."),
    "nodes": ("webha_nodes", "Nodes that the cluster should have."),
    "galera_size": ("webha_galera_size", "Nodes in the component of this node's database."),
    "galera_flow_control_paused": (
        "webha_galera_flow_control_paused_ratio",
        "Part of the time in which writes waited for a slow node.",
    ),
    "volume_mounted": ("webha_volume_mounted", "Whether the volume is mounted at the docroot."),
    "bricks_up": ("webha_bricks_up", "Bricks of the volume that this node reaches."),
    "bricks": ("webha_bricks", "Bricks that the volume should have."),
    "files_to_heal": ("webha_files_to_heal", "Files of this node's brick that another brick lacks."),
    "certificate_expires": (
        "webha_certificate_expires_timestamp_seconds",
        "When the site's certificate ends.",
    ),
}
# Ages are exported as timestamps, so that they keep growing even if the state is no longer updated.
_AGE_METRICS = {
    "restore_point_age": ("webha_restore_point_timestamp_seconds", "When the newest restore point was made."),
    "drill_age": ("webha_drill_timestamp_seconds", "When a restore point was last tried with success."),
}


def render_metrics(state: Mapping[str, Any]) -> str:
    """Return the metrics file for a state in the format that webha-watch writes."""
    return _FILE_HEADER + "".join(f"{line}\n" for line in _render_metric_lines(state))


def _render_metric_lines(state: Mapping[str, Any]) -> Iterator[str]:
    timestamp, values = float(state["at"]), state["values"]
    yield from _render_gauge("webha_state_timestamp_seconds", "When this node last looked at itself.", {"": timestamp})
    for key, (name, help_text) in _PLAIN_METRICS.items():
        yield from _render_gauge(name, help_text, {"": values.get(key)})
    for key, (name, help_text) in _AGE_METRICS.items():
        age = values.get(key)
        yield from _render_gauge(name, help_text, {"": None if age is None else round(timestamp - age)})
    galera_state = values.get("galera_state")
    yield from _render_gauge(
        "webha_galera_state",
        "The state of this node's database.",
        {_format_labels(state=galera_state): 1} if galera_state else {},
    )
    disk_free = values.get("disk_free") or {}
    yield from _render_gauge(
        "webha_disk_free_ratio",
        "Free part of the file system that a folder lies on.",
        {_format_labels(path=path): ratio for path, ratio in disk_free.items()},
    )
    problems = state.get("problems", ())
    yield from _render_gauge("webha_problems", "How many problems this node sees.", {"": len(problems)})
    yield from _render_gauge(
        "webha_problem",
        "A problem that this node sees.",
        {
            _format_labels(**{key: problem.get(key, "") for key in ("code", "layer", "about")}): 1
            for problem in problems
        },
    )


def _render_gauge(name: str, help_text: str, samples: Mapping[str, float | None]) -> Iterator[str]:
    """Yield the lines of one gauge, or nothing if none of its values is known.

    ``samples`` maps formatted labels to values.
    """
    known = {labels: value for labels, value in samples.items() if value is not None}
    if known:
        yield f"# HELP {name} {help_text}"
        yield f"# TYPE {name} gauge"
        yield from (f"{name}{labels} {float(value):.15g}" for labels, value in known.items())


def _format_labels(**labels: object) -> str:
    """Format Prometheus labels, escaping backslashes, quotes and line breaks."""
    escaped = {
        key: str(value).replace("\\", r"\\").replace('"', r"\"").replace("\n", r"\n") for key, value in labels.items()
    }
    return "{" + ",".join(f'{key}="{value}"' for key, value in escaped.items()) + "}"


def publish_metrics(state: Mapping[str, Any]) -> None:
    """Write the metrics file if the node exporter's symlink exists. Raises OSError."""
    if EXPORTER_LINK.is_symlink():
        files.write_atomically(METRICS_PATH, render_metrics(state))
