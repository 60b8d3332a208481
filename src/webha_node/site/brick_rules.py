"""Decide whether Apache rules have the same effect in the brick root as in the DocumentRoot (decision 0049).

Only the file's path differs between the two. A rule may test that path, but must not depend on its beginning. Nor may
it pass the path on, because a script could then write to the brick.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from webha_node.site.htaccess import split_lines

_FILE_PATH = r"%\{(?:REQUEST|SCRIPT)_FILENAME\}"
_ANY_FILE_PATH = r"(?:REQUEST|SCRIPT)_FILENAME"
_DOCUMENT_ROOT = r"%\{(?:CONTEXT_)?DOCUMENT_ROOT\}"
_FILE_TEST = r"!?-[dfs]"
_ROOT_NAME_PATTERN = re.compile(r"\b(www|webha|brick)\b|^!?[=^]/")
_URL_PATTERN = re.compile(r"-$|/|https?[:%]|%\{REQUEST_(URI|SCHEME)\}", re.IGNORECASE)
_WORD_PATTERN = re.compile(r""""([^"]*)"|'([^']*)'|((?:\\ |\S)+)""")


def parse_directives(text: str) -> Iterator[tuple[str, str, list[str]]]:
    """Yield each directive's line, its name in lower case, and at least two arguments, which may be empty."""
    for line in split_lines(text):
        content = line.removesuffix(">") if line.startswith("<") else line
        name, *arguments = ("".join(groups) for groups in _WORD_PATTERN.findall(content))
        yield line, name.lower(), [*arguments, "", ""]


def find_path_dependent_rule(text: str) -> str | None:
    """Return the first line whose effect could differ in the brick root, or None."""
    depth, has_captured_path = 0, False
    for line, name, (first, second, *flags) in parse_directives(text):
        path = rf"(?i){_ANY_FILE_PATH}|%\d" if has_captured_path else f"(?i){_ANY_FILE_PATH}"
        is_dependent = bool(re.search(path, line))
        if name.startswith("<") and not name.endswith(("ifmodule", "ifversion", "ifdefine")):
            depth += -1 if name.startswith("</") else 1
        elif name == "rewritecond" and re.fullmatch(_FILE_TEST, second):
            is_dependent = False
        elif name == "rewritecond" and re.fullmatch(_FILE_PATH, first, re.IGNORECASE):
            is_dependent, has_captured_path = bool(_ROOT_NAME_PATTERN.search(second)), True
        elif name == "rewriterule":
            # Inside <Files>, <Location> or <If>, mod_rewrite matches the pattern against the whole path.
            is_dependent = depth > 0 or _passes_path_on(second, "".join(flags), path)
            has_captured_path = False
        elif name == "rewriteoptions":
            is_dependent = bool(re.search("(?i)MergeBase|InheritDown", line))
        if is_dependent:
            return line
    return None


def _passes_path_on(substitution: str, flags: str, path_pattern: str) -> bool:
    """Return True unless a rule uses paths only to name a neighbouring file, as in ``%{REQUEST_FILENAME}.webp``."""
    rest = re.sub(rf"(?i)^({_FILE_PATH}|(%\d\\?\.?)+)", "", substitution)
    return bool(re.search(path_pattern, rest + flags) or re.match(rf"(?i){_DOCUMENT_ROOT}|.*/webha/site", substitution))


def find_relative_rule(text: str) -> str | None:
    """Return the first rewrite rule whose target is not a URL. Outside the DocumentRoot, it needs a RewriteBase."""
    for line, name, arguments in parse_directives(text):
        if name == "rewriterule" and not _URL_PATTERN.match(arguments[1]):
            return line
    return None


def has_rewrite_options(text: str) -> bool:
    """Return True if a .htaccess file may inherit the rewrite rules of the folders above, but not their RewriteBase."""
    return "rewriteoptions" in text.lower()


def redirect_file_tests(text: str, document_root: Path, brick_root: Path) -> str:
    """Make conditions such as ``%{DOCUMENT_ROOT}/$1.webp -f`` look in the brick root."""
    roots = rf"{_DOCUMENT_ROOT}|{re.escape(str(document_root))}(?=/)"
    condition = rf'^([ \t]*(?i:RewriteCond)[ \t]+"?)(?:{roots})(?=\S*[ \t]+"?{_FILE_TEST}\b)'
    return re.sub(condition, lambda match: f"{match[1]}{brick_root}", text, flags=re.MULTILINE)
