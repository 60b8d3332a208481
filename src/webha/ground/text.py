"""Split and escape text that a site may have chosen, such as the name of a table or a file."""

import re


def split_lines(text: str) -> list[str]:
    """Split at line feeds only. ``str.splitlines`` also splits at characters that a name may contain, such as CR."""
    return [line.removesuffix("\r") for line in text.removesuffix("\n").split("\n")] if text else []


def escape_text(text: str) -> str:
    """Replace control characters, and those that are invisible or reverse the text, by their escape sequences."""
    if text.isprintable():
        return text
    return "".join(char if char.isprintable() else char.encode("unicode_escape").decode() for char in text)


def escape_lines(text: str) -> str:
    """Apply :func:`escape_text`, but keep line breaks and tabs."""
    return re.sub(r"[^\n\t]+", lambda match: escape_text(match[0]), text.replace("\r\n", "\n"))
