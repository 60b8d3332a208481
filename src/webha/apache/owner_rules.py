"""Adapt the site owner's ``apache_rules`` so that they add to the built-in access rules, and reach the page cache.

Apache merges Location and If sections last, and a section's Require lines replace all earlier ones, including those
from .htaccess files (httpd manual, "Configuration Sections"). Unadapted, a password for the whole site would open every
denied directory.
"""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from posixpath import normpath

from webha_node.site import brick_rules, compressed_roots

_SECTION_START = re.compile(r"\s*<(\w+)\s*(.*?)\s*>\s*$", re.DOTALL)
_LOGICAL_LINE = re.compile(r"(?:.*\\\n)*.*\n?")
_PATH_SECTIONS = ("location", "locationmatch", "directory", "directorymatch", "files", "filesmatch")
_SCOPE_SECTIONS = (*_PATH_SECTIONS, "if", "elseif", "else")
# No real rule names these files, so a section that matches one of them is a general rule.
_SAMPLE_FILES = ("webha-sample/webha-sample.php", "webha-sample/webha-sample.txt")
# These directives choose files or their rules in ways that find_mount_rule cannot follow.
_OPAQUE_DIRECTIVES = (
    *("<directorymatch", "aliasmatch", "scriptaliasmatch", "aliaspreservepath", "documentroot", "virtualdocumentroot"),
    *("include", "includeoptional", "use", "accessfilename"),
)
# After this flag, the alias of the uploads would apply to the rewritten URL (translate_alias_redir in mod_alias.c).
_PASSTHROUGH_FLAG = re.compile(r"[\[,](PT|passthrough)[,\]]", re.IGNORECASE)

_GENERAL_RULE_DIRECTIVE = "    AuthMerging And\n"
# Apache merges all matching Location sections before it applies them. A later "And" therefore also restores the rule
# that denies other PHP files, even if an earlier section replaced it. This variable disables that rule
# (protected-*.part).
_SPECIFIC_RULE_DIRECTIVE = "    SetEnvIfExpr true WEBHA_OWNER_RULE\n"


@dataclass
class _Section:
    kind: str
    line_number: int
    samples: list[str]  # the sample URLs that this section and all enclosing ones match
    has_require: bool = False
    has_merging: bool = False


def add_auth_merging(rules: str, webroot: str, uploads: str) -> str:
    """Insert ``AuthMerging And`` into sections with access rules for the whole site or all uploads.

    A section for specific paths still replaces earlier rules, because that is the documented way to allow a PHP file or
    to exempt a path from a password. A section that sets AuthMerging itself is left unchanged.

    + rules: the text of the owner's file
    + webroot: the DocumentRoot
    + uploads: the URL path of the uploads, without leading or trailing slashes
    """
    lines = _LOGICAL_LINE.findall(rules)
    stack = [_Section("", -1, [f"{folder}/{name}" for folder in ("", f"/{uploads}") for name in _SAMPLE_FILES])]
    for number, line in enumerate(lines):
        directive = next(iter(line.lower().split()), "")
        if (opening := _SECTION_START.match(line)) and (kind := opening[1].lower()) in _SCOPE_SECTIONS:
            samples = [url for url in stack[-1].samples if _can_match_url(kind, opening[2], url, webroot)]
            stack.append(_Section(kind, number, samples))
        elif directive == f"</{stack[-1].kind}>" and len(stack) > 1:
            section = stack.pop()
            if section.has_require and not section.has_merging:
                lines[section.line_number] += _choose_extra_directive(section)
        elif directive == "require":
            stack[-1].has_require = True
        elif directive == "authmerging":
            stack[-1].has_merging = True
    return "".join(lines)


def translate_cache_exclusions(rules: str) -> str:
    """Replace each CacheDisable with the variable no-cache. mod_cache never sees the URL that a visitor asked for."""

    def translate(match: re.Match[str]) -> str:
        path = re.sub(r"^\w+://[^/]*", "", match[2].strip("\"'"))
        if path.lower() == "on":
            return f"{match[1]}SetEnvIfExpr true no-cache"
        return f'{match[1]}SetEnvIf Request_URI "^{re.escape(path)}" no-cache'

    return re.sub(r"(?im)^([ \t]*)CacheDisable[ \t]+(\S.*?)[ \t\r]*$", translate, rules)


def find_mount_rule(rules: str, webroot: str, writable_folders: Sequence[str]) -> str | None:
    """Return a line that might not apply to uploads in the brick root (decision 0049), or None."""
    for line, name, (first, second, *flags) in brick_rules.parse_directives(rules):
        if name == "<directory":
            is_pattern = re.search(r"[~*?\[$]", first) is not None
            path = normpath(first)
            is_in_webroot = f"{path}/".startswith(f"{webroot}/")
            if is_pattern or (is_in_webroot and _overlaps_folder(path.removeprefix(webroot), writable_folders)):
                return line
        elif name in ("alias", "scriptalias"):
            if not second or "$" in first or _overlaps_folder(first, writable_folders):
                return line
        elif name in _OPAQUE_DIRECTIVES or (name == "rewriterule" and _PASSTHROUGH_FLAG.search("".join(flags))):
            return line
    return brick_rules.find_path_dependent_rule(rules)


def can_use_compressed_roots(rules: str, webroot: str) -> bool:
    """Return True if the rules have the same effect on compressed copies as on their originals (decision 0058)."""
    has_handler = re.search(r"(?im)^\s*(SetHandler|AddHandler|Action|ProxyPass\w*)\s", rules)
    return not (has_handler or find_mount_rule(rules, webroot, ["*"]) or compressed_roots.find_conflicting_rule(rules))


def list_redirected_patterns(rules: str) -> list[str]:
    """Return patterns that cover the URL paths of all Redirect directives. A rewrite rule would take precedence."""
    patterns = []
    for _, name, (first, second, *_) in brick_rules.parse_directives(rules):
        path = second if re.fullmatch(r"(?i)\d+|permanent|temp|seeother|gone", first) else first
        if name == "redirectmatch":
            patterns.append("^" if re.search(r"[\s\"']|\\\\", path) else path)  # mod_rewrite has its own quoting
        elif name.startswith("redirect") and path.startswith(("/", "$")):
            patterns.append("^" + re.split(r"[^\w/-]|//", path)[0])  # a prefix that needs no quoting
    return list(dict.fromkeys(patterns))


def _overlaps_folder(url: str, folders: Iterable[str]) -> bool:
    """Return True if the URL is above, at or below one of the folders, in which "*" stands for any name."""
    names = [name for name in url.split("/") if name]
    return any(all(map(fnmatchcase, names, folder.split("/"), strict=False)) for folder in folders)


def _choose_extra_directive(section: _Section) -> str:
    if section.samples:
        return _GENERAL_RULE_DIRECTIVE
    # Directory and Files sections are merged before the built-in rule, which replaces theirs. They must not disable it.
    return "" if section.kind.startswith(("directory", "files")) else _SPECIFIC_RULE_DIRECTIVE


def _can_match_url(kind: str, argument: str, url: str, webroot: str) -> bool:
    """Return True if a section can apply to the URL.

    Conditions and patterns that Python cannot evaluate count as a match.
    """
    if kind not in _PATH_SECTIONS:
        return True
    subject = {"location": url, "directory": f"{webroot}{url}", "files": url.rpartition("/")[2]}[
        kind.removesuffix("match")
    ]
    pattern = argument.removeprefix("~").strip().strip("\"'")
    if "${" in pattern:
        return True
    if kind.endswith("match") or argument.startswith("~"):
        try:
            return re.search(pattern, subject) is not None
        except re.error:
            return True
    return fnmatchcase(subject, pattern) or fnmatchcase(subject, f"{pattern.rstrip('/')}/*")
