"""What programs of a node say to the status, as values. Each raises one of MALFORMED for what it does not know."""

import re
from collections.abc import Callable
from typing import TypeVar
from xml.etree import ElementTree as ET

from webha.cluster.state import Page, parse_page
from webha.ground import probe
from webha.ground.fact import MALFORMED

T = TypeVar("T")


def read(parse: Callable[[str], T], answer: probe.Answer) -> T | None:
    """Return what ``parse`` makes of a program's words; None where it did not come to its end, or said something else."""
    try:
        return parse(f"{answer.text}\n") if answer.ok else None
    except MALFORMED:
        return None


def hardware(text: str, of: str) -> tuple[str, ...]:
    """Return the addresses behind the word ``of``."""
    lines = [line.rpartition(" ") for line in text.split("\n") if line]
    return tuple(one.lower() for word, space, one in lines if word + space == of)


def bricks(text: str) -> dict[str, bool]:
    """Read ``gluster volume status``: the nodes' bricks, without the self-heal daemons."""
    return {
        f"{node.findtext('hostname')}:{node.findtext('path')}": node.findtext("status") == "1"
        for node in ET.fromstring(text.strip()).iter("node")  # noqa: S314 (from our own node's root-only command)
        if (node.findtext("path") or "").startswith("/")
    }


def heal(text: str) -> int:
    """Read the heal count: the largest number that a brick owes. Unknown where one of them did not say."""
    counts = re.findall(r"^Number of entries: (\S+)$", text, re.MULTILINE)
    if len(counts) != len(re.findall(r"^Brick ", text, re.MULTILINE)):
        raise ValueError("a brick did not say")
    return max(map(int, counts))


def page(text: str) -> Page:
    """Read curl's three digits, and the site's name."""
    if not text[:3].isdigit():
        raise ValueError(text)
    return parse_page(text)


def disks(text: str) -> dict[str, int]:
    """Read per cent by file system, of those that have any."""
    lines = (line.rsplit(" ", 1) for line in text.strip().split("\n"))
    return {path: int(used.rstrip("%")) for path, used in lines if used[:-1].isdigit()}


def refused(answer: probe.Answer) -> str | None:
    """Read ``apache2ctl -t``: what it refuses, empty where it takes all; None where it did not come to a judgement."""
    if answer.ok:
        return ""
    words = [line for line in answer.lines if "Syntax error" in line or not (line.startswith("AH") or ":warn]" in line)]
    return " ".join(words[:2]) if answer.status == 1 and words else None
