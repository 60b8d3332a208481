"""Find where SQL statements end, the way the mariadb client does: outside strings, quoted names and comments."""

import re
from functools import cache

_CLOSING_PATTERNS = {
    b"'": re.compile(rb"\\.|'", re.DOTALL),
    b'"': re.compile(rb'\\.|"', re.DOTALL),
    b"`": re.compile(rb"`"),
    b"/*": re.compile(rb"\*/"),
}
_UNUSUAL_IN_ROWS = re.compile(rb'[";#\\]|--|/\*')


class StatementLexer:
    """A scanner that remembers from line to line whether a string, a quoted name or a comment is open."""

    def __init__(self) -> None:
        self.delimiter = b";"
        self.open_token = b""  # the quote or comment that is open, if any

    def find_statement_end(self, line: bytes) -> int | None:
        """Return the offset after the first delimiter in ``line``, or None if the statement continues."""
        if (is_complete := self._scan_plain_rows(line)) is not None:
            return len(line) if is_complete else None
        position = 0
        while True:
            pattern = (
                _CLOSING_PATTERNS[self.open_token] if self.open_token else _compile_opening_pattern(self.delimiter)
            )
            if (match := pattern.search(line, position)) is None:
                return None
            position = match.end()
            if self.open_token:
                self.open_token = self.open_token if match[0].startswith(b"\\") else b""
            elif match[0] == self.delimiter:
                return position
            elif match[0] in _CLOSING_PATTERNS:
                self.open_token = match[0]
            else:
                return None  # a comment up to the end of the line

    def _scan_plain_rows(self, line: bytes) -> bool | None:
        """Return whether a line with only closed single-quoted strings ends its statement; None for any other line.

        Almost every line of a large dump is like that, and this is many times faster than a scan by tokens.
        """
        if self.open_token or self.delimiter != b";":
            return None
        pieces = line.replace(b"\\\\", b"").replace(b"\\'", b"").split(b"'")
        code = b"0".join(pieces[::2]).rstrip()
        backticks = pieces[0].count(b"`")  # a quote may also be part of a quoted name
        has_plain_names = backticks % 2 == 0 and backticks == code.count(b"`")
        if len(pieces) % 2 == 0 or not has_plain_names or _UNUSUAL_IN_ROWS.search(code.removesuffix(b";")):
            return None
        return code.endswith(b";")


@cache
def _compile_opening_pattern(delimiter: bytes) -> re.Pattern[bytes]:
    # The server runs the text of /*! and /*M! comments, so they count as code.
    return re.compile(rb"%s|['\"`#]|--(?:\s|$)|/\*(?!M?!)" % re.escape(delimiter))
