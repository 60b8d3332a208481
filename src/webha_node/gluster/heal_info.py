"""Parsers for the pending heals that ``gluster volume heal`` reports."""

import re
from dataclasses import dataclass

# The total also counts files that are being healed right now, which are not "in heal pending" (glfs-heal.c).
_SUMMARY_KEYS = "Total Number of entries", "Number of entries in split-brain"


@dataclass(frozen=True)
class BrickHealCounts:
    """The heal counts of one brick. Both are None if the brick did not answer."""

    pending: int | None  # entries that other bricks lack, including those being healed right now
    split: int | None  # entries in split-brain


DISCONNECTED_BRICK = BrickHealCounts(None, None)


def parse_heal_summary(text: str) -> dict[str, BrickHealCounts]:
    """Parse ``gluster volume heal VOLUME info summary`` into heal counts by HOST:PATH."""
    counts_by_brick = {}
    for block in re.split(r"^Brick ", text, flags=re.MULTILINE)[1:]:
        name, *lines = block.splitlines()
        fields = dict(line.partition(": ")[::2] for line in lines)
        connected = fields.get("Status") == "Connected"
        counts_by_brick[name.strip()] = BrickHealCounts(
            *(_parse_count(fields.get(key, "")) if connected else None for key in _SUMMARY_KEYS)
        )
    return counts_by_brick


def parse_heal_counts(text: str) -> dict[str, int | None]:
    """Parse ``gluster volume heal VOLUME statistics heal-count`` into pending heals per brick.

    The count is None for a brick that did not answer.
    """
    matches = re.findall(r"^Brick (\S+)\n(?:Number of entries: (\d+))?", text, re.MULTILINE)
    return {name: _parse_count(number) for name, number in matches}


def _parse_count(text: str) -> int | None:
    return int(text) if text.isdigit() else None
