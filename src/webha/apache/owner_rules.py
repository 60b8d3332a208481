"""The owner's Apache rules (``apache_rules``), adapted so that they add to the built-in access rules.

Apache merges Location and If sections last, and a section's Require lines replace all earlier ones, those of .htaccess
files included (httpd manual, "Configuration Sections"). A password for the whole site would open every closed folder.
"""

import re
from dataclasses import dataclass
from fnmatch import fnmatchcase

_OPENING = re.compile(r"\s*<(\w+)\s*(.*?)\s*>\s*$", re.DOTALL)
_LOGICAL_LINE = re.compile(r"(?:.*\\\n)*.*\n?")
_PATH_SECTIONS = ("location", "locationmatch", "directory", "directorymatch", "files", "filesmatch")
_SCOPES = (*_PATH_SECTIONS, "if", "elseif", "else")
# No rule names these, so a section that matches one of them is a general rule.
_SAMPLE_FILES = ("webha-sample/webha-sample.php", "webha-sample/webha-sample.txt")

_GENERAL = "    AuthMerging And\n"
# Apache merges all matching Location sections before it applies them, so a later "And" also brings back the rule
# against other PHP files that an earlier section had replaced. That rule yields to this variable (protected-*.part).
_SPECIFIC = "    SetEnvIfExpr true WEBHA_OWNER_RULE\n"


@dataclass
class _Section:
    kind: str
    line_number: int
    samples: list[str]  # the sample URLs that this section and all enclosing ones match
    has_require: bool = False
    has_merging: bool = False


def add_auth_merging(rules: str, webroot: str, uploads: str) -> str:
    """Insert ``AuthMerging And`` into each section that has access rules for the whole site or for all uploads.

    A section for particular paths still replaces earlier rules: it is the documented way to allow a PHP file or to
    exempt a path from a password. So does a section that sets AuthMerging itself.

    + rules: the text of the owner's file
    + webroot: the DocumentRoot
    + uploads: the URL path of the uploads, without slashes around it
    """
    lines = _LOGICAL_LINE.findall(rules)
    stack = [_Section("", -1, [f"{folder}/{name}" for folder in ("", f"/{uploads}") for name in _SAMPLE_FILES])]
    for number, line in enumerate(lines):
        word = next(iter(line.lower().split()), "")
        if (opening := _OPENING.match(line)) and (kind := opening[1].lower()) in _SCOPES:
            samples = [url for url in stack[-1].samples if _matches_url(kind, opening[2], url, webroot)]
            stack.append(_Section(kind, number, samples))
        elif word == f"</{stack[-1].kind}>" and len(stack) > 1:
            section = stack.pop()
            if section.has_require and not section.has_merging:
                lines[section.line_number] += _get_addition(section)
        elif word == "require":
            stack[-1].has_require = True
        elif word == "authmerging":
            stack[-1].has_merging = True
    return "".join(lines)


def _get_addition(section: _Section) -> str:
    if section.samples:
        return _GENERAL
    # Directory and Files sections are merged before the built-in rule, which replaces theirs: it must not yield to them.
    return "" if section.kind.startswith(("directory", "files")) else _SPECIFIC


def _matches_url(kind: str, argument: str, url: str, webroot: str) -> bool:
    """Whether a section can apply to the URL. Conditions and patterns that Python cannot evaluate count as a match."""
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
