"""Find where SQL statements end, the way the mariadb client does: outside strings, quoted names and comments."""

import re
from functools import cache

# Each pattern skips text, and then captures the token that follows, if any. The repetitions are bounded because the
# regex engine keeps a record of each. Possessive ones would not, but they match wrongly before Python 3.11.5
# (gh-106052), and Debian 12 has 3.11.2.
_CLOSING_PATTERNS = {
    b"'": re.compile(rb"(?:[^'\\]+|\\.?){0,999}(')?", re.DOTALL),
    b'"': re.compile(rb'(?:[^"\\]+|\\.?){0,999}(")?', re.DOTALL),
    b"`": re.compile(rb"[^`]*(`)?"),
    b"/*": re.compile(rb"(?:[^*]+|\*(?!/)){0,999}(\*/)?"),
}
_SHORT_STRING_REGEX = rb"'[^'\\]*(?:\\.[^'\\]*){0,99}'"
_SPACE_PATTERN = re.compile(rb"\s*")


class StatementLexer:
    """A scanner that remembers from line to line whether a string, a quoted name or a comment is open."""

    def __init__(self) -> None:
        self.delimiter = b";"
        self.open_token = b""  # the quote or comment that is open, if any

    def find_statement_end(self, line: bytes, position: int = 0) -> int | None:
        """Return the offset after the next delimiter and its white space, or None if the statement continues."""
        while position < len(line):
            pattern = _CLOSING_PATTERNS[self.open_token] if self.open_token else _compile_code_pattern(self.delimiter)
            match = pattern.match(line, position)
            assert match is not None  # noqa: S101  # all its parts are optional
            position, token = match.end(), match[1]
            if token is None:
                continue
            if self.open_token:
                self.open_token = b""
            elif token == self.delimiter:
                return skip_space(line, position)
            elif token in _CLOSING_PATTERNS:
                self.open_token = token
            else:
                break  # a comment up to the end of the line
        return None


def skip_space(line: bytes, position: int) -> int:
    """Return the offset after the white space at ``position``."""
    match = _SPACE_PATTERN.match(line, position)
    return match.end() if match else position


@cache
def _compile_code_pattern(delimiter: bytes) -> re.Pattern[bytes]:
    # The server runs the text of /*! and /*M! comments, so they count as code.
    token = rb"%s|['\"`#]|--(?:\s|$)|/\*(?!M?!)" % re.escape(delimiter)
    plain = rb"[^'\"`#/\-%s]+" % re.escape(delimiter[:1])
    return re.compile(rb"(?:%s|%s|(?!%s).){0,999}(%s)?" % (plain, _SHORT_STRING_REGEX, token, token), re.DOTALL)
