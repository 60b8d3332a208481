"""Recognise the .htaccess files that guard a writable folder with rules that Apache does not apply there.

Rewrite and handler directives could execute an upload, so they are ignored in writable folders. A file that relies on
them to keep visitors out closes its folder instead. Apache matches :data:`HARMLESS_PATTERN` at each request, so a new
guard works at once. The status uses the same pattern, which must therefore be valid for both PCRE and Python, and free
of spaces, quotes and "#". An unknown directive may be a misspelt guard, and closes its folder too
(:mod:`webha_node.site.htaccess_syntax`).
"""

import re
from collections.abc import Mapping

from webha_node.site import htaccess, htaccess_syntax

_GAP, _INDENT, _REST_OF_LINE = r"[^\S\n]+", r"[^\S\n]*", r"[^\n]*\n?"
_CONDITION, _RULE = rf"{_INDENT}RewriteCond{_GAP}", rf"{_INDENT}RewriteRule{_GAP}"
_OR_FLAG = r"[^\n]*[\[,](?:OR|ornext)[,\]]"
# A pattern that matches only PHP files, such as "\.(php|phtml)$". Those are denied anyway.
_PHP_FILES = r"[^\s|!]*\\\.(?:ph[^\s|]*|\((?:\?:)?ph[^\s|]*(?:\|ph[^\s|]*)*)(?!\S)"
# A rule with one of these conditions guards nothing: it needs a header that visitors may omit, or a missing file.
_HARMLESS_CONDITION = (
    rf"{_CONDITION}(?!{_OR_FLAG})\x22?%\{{(?:HTTP[_:]ACCEPT(?:.Encoding)?\}}\x22?{_GAP}\x22?[^!\s]*?(?:webp|avif|jxl|gzip|br|zstd)"
    rf"|REQUEST_FILENAME\}}\x22?{_GAP}!-[fs]\b|REQUEST_(?:URI|FILENAME)\}}\x22?{_GAP}{_PHP_FILES})"
)
_HARMLESS_FLAGS = r"\[(?:(?:L|END|NC|NS|QSA|[EST]=[^,\]\s]*),?)*\]"
# Apache refuses a file with a byte order mark, but here it would skip just the first directive.
_GUARD = (
    rf"{_INDENT}(?:RewriteRule|Redirect|Action|Script|\xef\xbb\xbf|<RequireNone"
    rf"|(?:Deny|Require{_GAP}not)\s[^\n]*\benv\b|Allow\s[^\n]*env=!)"
)
_HARMLESS_PARTS = (
    # A condition that is only one of several alternatives proves nothing.
    rf"(?:{_CONDITION}(?={_OR_FLAG})[^\n]*\n(?:(?!{_CONDITION}|{_GUARD})[^\n]*\n)*)+{_CONDITION}{_REST_OF_LINE}",
    rf"{_HARMLESS_CONDITION}{_REST_OF_LINE}(?:(?!{_GUARD})[^\n]*\n)*{_RULE}{_REST_OF_LINE}",
    rf"{_INDENT}(?:RewriteRule|RedirectMatch{_GAP}\w+){_GAP}{_PHP_FILES}{_REST_OF_LINE}",
    rf"{_RULE}\S+{_GAP}-(?:{_GAP}{_HARMLESS_FLAGS})?{_INDENT}(?:\n|\Z)",
    rf"(?!{_GUARD})(?:[^\n]+\n?|\n)",
)
# The lookahead prevents backtracking.
HARMLESS_PATTERN = rf"(?i)\A(?=((?:{'|'.join(_HARMLESS_PARTS)})*))\1\Z"
# A much cheaper test. A file without a match, such as Drupal's own, is harmless.
SUSPECT_PATTERN = rf"(?im)^{_GUARD}"
_MAX_LISTED = 10


def closes_folder(content: bytes) -> bool:
    """Return True if a .htaccess file with this content closes its writable folder."""
    content = content.partition(b"\0")[0]  # as much as file() returns in Apache
    return not all(re.match(pattern.encode(), content) for pattern in (HARMLESS_PATTERN, htaccess_syntax.VALID_PATTERN))


def describe_closed_folders(files: Mapping[str, bytes]) -> str:
    """Name the writable folders that are closed, given the content of each folder's .htaccess."""
    folders = [folder for folder, content in files.items() if closes_folder(content)]
    cause = "an unknown directive, or a guard that cannot be applied here"
    return _format_list(f"closed to visitors, because their .htaccess has {cause}", folders)


def describe_restricted_folders(files: Mapping[str, bytes]) -> str:
    """Name the folders whose .htaccess has access rules, which Apache applies."""
    folders = [folder for folder, content in files.items() if htaccess.has_access_rules(content.decode("latin-1"))]
    return _format_list("restricted by the access rules in their .htaccess", folders)


def describe_harmless_rules(files: Mapping[str, bytes]) -> str:
    """Name the writable folders that stay open although some of their rules are ignored."""
    folders = [
        f"{folder} ({', '.join(ignored)})"
        for folder, content in files.items()
        if not closes_folder(content) and (ignored := htaccess.list_ignored_in_writable(content.decode("latin-1")))
    ]
    return _format_list("harmless .htaccess rules are ignored in", folders)


def _format_list(heading: str, folders: list[str]) -> str:
    more = f" and {len(folders) - _MAX_LISTED} more" if len(folders) > _MAX_LISTED else ""
    return f"{heading}: {', '.join(sorted(folders)[:_MAX_LISTED])}{more}" if folders else ""
