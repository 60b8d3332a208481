"""What a node knows of itself, as Prometheus' text format: for Debian's node exporter, which reads a folder of such files.

The metrics' step puts a link into that folder; where there is none, nothing is written. What is unknown is left out, never 0.
"""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from webha_node import files

LINK = Path("/var/lib/prometheus/node-exporter/webha.prom")
FILE = Path("/run/webha-watch/metrics.prom")
_HEAD = "# Written by pyinfra-webha: what this node knows of itself and of the cluster.\n"

# Name in the state's values: name of the metric, and what it says.
_PLAIN = {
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
# Ages: as the time itself, which goes on to age where the state does not.
_AGES = {
    "restore_point_age": ("webha_restore_point_timestamp_seconds", "When the newest restore point was made."),
    "drill_age": ("webha_drill_timestamp_seconds", "When a restore point was last tried with success."),
}


def text(state: Mapping[str, Any]) -> str:
    """Return the metrics of a state, as webha-watch writes it."""
    return _HEAD + "".join(f"{line}\n" for line in _lines(state))


def _lines(state: Mapping[str, Any]) -> Iterator[str]:
    at, values = float(state["at"]), state["values"]
    yield from _metric("webha_state_timestamp_seconds", "When this node last looked at itself.", {"": at})
    for key, (name, words) in _PLAIN.items():
        yield from _metric(name, words, {"": values.get(key)})
    for key, (name, words) in _AGES.items():
        age = values.get(key)
        yield from _metric(name, words, {"": None if age is None else round(at - age)})
    galera = values.get("galera_state")
    yield from _metric(
        "webha_galera_state", "The state of this node's database.", {_labels(state=galera): 1} if galera else {}
    )
    free = values.get("disk_free") or {}
    yield from _metric(
        "webha_disk_free_ratio",
        "Free part of the file system that a folder lies on.",
        {_labels(path=path): part for path, part in free.items()},
    )
    problems = state.get("problems", ())
    yield from _metric("webha_problems", "How many problems this node sees.", {"": len(problems)})
    yield from _metric(
        "webha_problem",
        "A problem that this node sees.",
        {_labels(**{key: one.get(key, "") for key in ("code", "layer", "about")}): 1 for one in problems},
    )


def _metric(name: str, words: str, samples: Mapping[str, float | None]) -> Iterator[str]:
    """Yield a gauge, ``samples``: labels to value; nothing where no value is known."""
    known = {labels: value for labels, value in samples.items() if value is not None}
    if known:
        yield f"# HELP {name} {words}"
        yield f"# TYPE {name} gauge"
        yield from (f"{name}{labels} {float(value):.15g}" for labels, value in known.items())


def _labels(**given: object) -> str:
    """Return labels as the format takes them: backslash, quote and line break escaped."""
    escaped = {
        key: str(value).replace("\\", r"\\").replace('"', r"\"").replace("\n", r"\n") for key, value in given.items()
    }
    return "{" + ",".join(f'{key}="{value}"' for key, value in escaped.items()) + "}"


def publish(state: Mapping[str, Any]) -> None:
    """Write the metrics where somebody reads them. Raises OSError."""
    if LINK.is_symlink():
        files.replace(FILE, text(state))
