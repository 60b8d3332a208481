"""Read a text file that the owner has written."""

import re
from pathlib import Path
from shlex import quote


def read_user_text(path: Path, encoding: str = "utf-8-sig") -> str:
    """Return the file's text. Raises OSError, or ValueError with the line and the remedy if it is not UTF-8."""
    text = path.read_text(encoding=encoding, errors="surrogateescape")
    # PowerShell's >> appends UTF-16 without a mark, in which only the null bytes are out of place.
    if invalid := re.search(r"[\0\udc80-\udcff]", text):
        line = text.count("\n", 0, invalid.start()) + 1
        raise ValueError(
            f"{path}, line {line}: this is not UTF-8 text. Save the file as UTF-8, or convert it with "
            f"iconv -f ENCODING -t UTF-8 {quote(str(path))} > NEW. Windows uses UTF-16 or WINDOWS-1252"
        )
    return text
