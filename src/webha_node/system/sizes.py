"""The parser for sizes in the settings of PHP and MariaDB."""

import re


def parse_size_bytes(text: str) -> int | None:
    """Return the bytes of a size such as ``128M``, as PHP and MariaDB write it, or None for another notation."""
    match = re.fullmatch(r"\s*(\d+)\s*([kmgt]?)\s*", text.lower())
    return int(match[1]) << 10 * ("", "k", "m", "g", "t").index(match[2]) if match else None
