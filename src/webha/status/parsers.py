"""Parsers for the command output that the status fact collects from a node.

A parser of plain text raises one of ``PARSE_ERRORS`` if the output has an unexpected form.
"""

import json
from collections.abc import Callable
from typing import Any
from xml.etree import ElementTree as ET

from webha.cluster.state import PageResponse, parse_page
from webha.ground import probe
from webha.ground.fact import PARSE_ERRORS
from webha.status.state import Capacity
from webha_node.gluster.heal_info import parse_heal_counts
from webha_node.monitor.codes import KINDS
from webha_node.monitor.state import Problem as NodeProblem


def parse_or_none[T](parse: Callable[[str], T], answer: probe.Answer) -> T | None:
    """Return the parsed output of a command, or None if it failed or its output is malformed."""
    try:
        return parse(f"{answer.text}\n") if answer.ok else None
    except PARSE_ERRORS:
        return None


def parse_mac_addresses(text: str, prefix: str) -> tuple[str, ...]:
    """Return the MAC addresses, in lower case, from the lines that have exactly the given prefix."""
    lines = [line.rpartition(" ") for line in text.split("\n") if line]
    return tuple(mac.lower() for label, space, mac in lines if label + space == prefix)


def parse_brick_status(text: str) -> dict[str, bool]:
    """Parse ``gluster volume status --xml`` into a mapping from each brick to whether it is online.

    The self-heal daemons, which the output also lists, are left out.
    """
    return {
        f"{node.findtext('hostname')}:{node.findtext('path')}": node.findtext("status") == "1"
        for node in ET.fromstring(text.strip()).iter("node")  # noqa: S314 (output of a root-only command on a cluster node)
        if (node.findtext("path") or "").startswith("/")
    }


def parse_heal_count(text: str) -> int:
    """Return the largest number of pending heals on any brick.

    Raise ValueError if a brick did not report its count.
    """
    counts = list(parse_heal_counts(text).values())
    if not counts or None in counts:
        raise ValueError("a Gluster brick did not report how many files need healing")
    return max(filter(None, counts), default=0)


def parse_page_response(text: str) -> PageResponse:
    """Parse curl's three-digit HTTP status code and the site name that follows it."""
    if not text[:3].isdigit():
        raise ValueError(text)
    return parse_page(text)


def parse_disk_usage(text: str) -> dict[str, int]:
    """Return the used space of each file system in percent, skipping those that report none."""
    lines = (line.rsplit(" ", 1) for line in text.strip().split("\n"))
    return {path: int(used.rstrip("%")) for path, used in lines if used[:-1].isdigit()}


def parse_apache_config_error(answer: probe.Answer) -> str | None:
    """Return the configuration error that ``apache2ctl -t`` reported.

    The result is empty if the configuration is valid, and None if the command gave no result.
    """
    if answer.ok:
        return ""
    error_lines = [
        line for line in answer.lines if "Syntax error" in line or not (line.startswith("AH") or ":warn]" in line)
    ]
    return " ".join(error_lines[:2]) if answer.status == 1 and error_lines else None


def parse_capacity(text: str) -> Capacity:
    report = json.loads(text)
    return Capacity(_convert_problems(report["shortages"]), report["users"])


def parse_node_problems(text: str) -> tuple[NodeProblem, ...]:
    return _convert_problems(json.loads(text))


def _convert_problems(entries: Any) -> tuple[NodeProblem, ...]:
    """Return a node's problems, without those that only a newer version knows."""
    return tuple(NodeProblem(**fields) for fields in entries if fields["code"] in KINDS)
