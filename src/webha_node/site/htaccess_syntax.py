"""Find the lines of a .htaccess file that a single Debian server answers with 500, but that Apache skips here.

Apache's Nonfatal=Override would find them too, but would also fail for php_value, which only mod_php knows. Apache
matches :data:`VALID_PATTERN` in writable folders, so it has the restrictions of webha.apache.folder_guards.
"""

import re
from codecs import BOM_UTF16_BE, BOM_UTF16_LE
from collections.abc import Iterator

from webha_node.site.htaccess import has_access_rules

# The directives that can keep a visitor from a file.
_GUARDS = (
    *("require", "order", "allow", "deny", "satisfy", "sslrequire", "sslrequiressl"),
    *("authtype", "authname", "authuserfile", "authgroupfile", "authmerging"),
    *("rewriteengine", "rewriteoptions", "rewritebase", "rewritecond", "rewriterule", "redirect", "redirectmatch"),
    *("setenvif", "setenvifnocase", "setenvifexpr", "browsermatch", "browsermatchnocase"),
)
_SECTIONS = (
    *("files", "filesmatch", "limit", "limitexcept", "requireall", "requireany", "requirenone", "if", "elseif", "else"),
    *("ifmodule", "ifdefine", "ifversion", "iffile", "ifdirective", "ifsection"),
)
_OTHER_DIRECTIVES = (
    # What else Debian's common modules allow in a .htaccess file (apache2 -L).
    r"options|(?:add|remove|expires|index|directory|header|filter|deflate|enable|r?limit|cgi|default|force)\w*",
    r"set(?:env|handler|\w+filter)|(?:unset|pass)env|redirect(?:temp|permanent|relative)|requestheader|action",
    r"auth(?:basic|digest|form|dbm|ldap|n|z)\w+|ssl(?!req)\w+|error(?:document)?|fileetag|acceptpathinfo|xbithack",
    r"(?:server|check|charset|cookie|session|substitute|ssi|h2|proxyfcgi|multiviews|language|content|alias)\w*",
    r"fallbackresource|readmename|fancyindexing|qualifyredirecturl",
    # Other hosts' tuning, which closes nothing.
    r"(?:php|suphp|lsapi|fcgid|passenger|modpagespeed|mod_gzip|cache|brotli|xsendfile|keepalive|rewritelog)\w*",
    r"sec(?:filter(?:engine|scanpost)|rule(?:engine|remove\w+))|allowoverride|traceenable",
)
# The modules that a node loads.
_MODULES = (
    r"core|version|access_compat|auth_basic|authn_(?:core|file)|authz_(?:core|host|user)|alias|autoindex|deflate|dir"
    r"|env|expires|filter|headers|mime|negotiation|proxy|proxy_fcgi|rewrite|setenvif|ssl"
)
_BLANK, _REST_OF_LINE = r"[^\S\n]*", r"(?>(?:[^\n]*\\\r?\n)*[^\n]*\n?)"
_LOADED = rf"(?:(?:mod_)?(?:{_MODULES})\.c|(?:{_MODULES})_module)\b"
_NAME = rf"(?:{'|'.join((*_GUARDS, *_OTHER_DIRECTIVES))}|</?(?:{'|'.join(_SECTIONS)}))(?![^\s>\\])"


def _build_block_pattern(condition: str, depth: int) -> str:
    """Return a pattern for an IfModule section in which others are nested up to ``depth`` levels."""
    inner = f"|{_build_block_pattern('', depth - 1)}" if depth else ""
    body = rf"(?>(?:(?!{_BLANK}</?IfModule){_REST_OF_LINE}{inner})*)"
    return rf"{_BLANK}<IfModule{condition}{_REST_OF_LINE}{body}{_BLANK}</IfModule{_REST_OF_LINE}"


_UNUSED_BLOCK = _build_block_pattern(rf"(?=\s+\x22?(?:!{_LOADED}|(?!{_LOADED})\w))", depth=3)
_VALID_LINES = rf"(?>(?:{_UNUSED_BLOCK}|{_BLANK}(?=\x23|\n|\Z|{_NAME}){_REST_OF_LINE})*)"
VALID_PATTERN = rf"(?i)\A{_VALID_LINES}\Z"
# A section's bracket, the first word and the rest. An editor may have put no-break spaces around the word.
_INVALID_LINE = re.compile(rf"[^!-~\n]*(</?)?([\w-]{{0,40}})[^!-~\n]*({_REST_OF_LINE})", re.ASCII)
_DENIAL_WORDS = re.compile(r"all denied|from all|valid-user", re.IGNORECASE)


def _iter_invalid_lines(text: str) -> Iterator[re.Match[str]]:
    valid_lines, position = re.compile(_VALID_LINES, re.ASCII | re.IGNORECASE), 0
    while (valid := valid_lines.match(text, position)) and valid.end() < len(text):
        if line := _INVALID_LINE.match(text, valid.end()):
            position = line.end()
            yield line


def find_invalid_line(text: str) -> tuple[int, str] | None:
    """Return the number and the first word of the first line with an unknown directive."""
    for line in _iter_invalid_lines(text):
        return text.count("\n", 0, line.start()) + 1, re.findall(r"\S+", line[0], re.ASCII)[0]
    return None


def has_unclear_denial(text: str) -> bool:
    """Return True if a denial may be in a skipped section, such as Directory, or is misspelt beyond correction."""
    return any(
        has_access_rules(text) if line[1] == "<" else not _correct_line(line) and _DENIAL_WORDS.search(line[0])
        for line in _iter_invalid_lines(text)
    )


def list_corrections(text: str) -> list[str]:
    """Return the misspelt access rules and sections as they were meant."""
    return [corrected for line in _iter_invalid_lines(text) if (corrected := _correct_line(line))]


def correct_guards(text: str) -> str:
    """Return the text with its misspelt access rules and sections corrected."""
    for line in reversed(list(_iter_invalid_lines(text))):
        text = text[: line.start()] + (_correct_line(line) or line[0]) + text[line.end() :]
    return text


def _correct_line(line: re.Match[str]) -> str | None:
    bracket, word, rest = line.groups("")
    names = [name for name in (_SECTIONS if bracket else _GUARDS) if _drop_letter(name) & _drop_letter(word.lower())]
    gap = "" if rest.startswith(">") else " "
    return f"{bracket}{names[0]}{gap}{rest}".replace("\xa0", " ") if names else None


def _drop_letter(word: str) -> set[str]:
    """Return the word with up to one letter dropped. Words that differ by one typing error share such a form."""
    return {word[:index] + word[index + 1 :] for index in range(len(word) + 1)}


def convert_to_utf8(text: str) -> str:
    """Return a file that was read as UTF-8 with surrogate escapes, without a byte-order mark or UTF-16."""
    content = text.encode(errors="surrogateescape")
    if content.startswith((BOM_UTF16_LE, BOM_UTF16_BE)):
        return content.decode("utf-16", "replace")
    return text.removeprefix("\ufeff").replace("\0", "")  # PowerShell's >> appends UTF-16 without a mark
