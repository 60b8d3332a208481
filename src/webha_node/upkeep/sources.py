"""Switch apt's sources to the next Debian release, in both formats of sources.list(5).

Debian's own entries, and all entries in managed files, get the new codename. Other entries are disabled, because they
may have nothing for the new release yet, or have packages that block the upgrade of Debian's.
"""

import re
from collections.abc import Collection, Mapping
from pathlib import Path

from webha_node.system.commands import capture_stdout
from webha_node.system.files import rewrite_keeping_permissions

APT_DIR = Path("/etc/apt")
PREVIOUS_RELEASE = {"trixie": "bookworm"}  # maps each supported target release to the one before it
MANAGED_MARKER = "Written by pyinfra-webha"
DISABLED_PREFIX = "# switched off while Debian was upgraded: "
_SOURCE_LINE_PATTERN = re.compile(r"^(\s*deb(?:-src)?\s+(?:\[[^\]]*\]\s+)?)(\S+)(\s+)(\S+)(.*)$")
_FIELD_REGEX = r"^{}:[ \t]*(.*(?:\n[ \t]+\S.*)*)"


def rewrite_sources_text(
    text: str, old: str, new: str, debian_uris: Collection[str], *, deb822: bool
) -> tuple[str, list[str]]:
    """Rewrite a sources file from release ``old`` to ``new``; return the text and the disabled URIs.

    ``debian_uris`` are the URIs of Debian's own archives.
    """
    is_managed = MANAGED_MARKER in text
    rewrite_part = _rewrite_deb822_stanza if deb822 else _rewrite_source_line
    parts = re.split(r"(\n(?:[ \t]*\n)+)", text) if deb822 else text.splitlines(keepends=True)
    disabled_uris: list[str] = []
    rewritten_parts = [
        rewrite_part(part, old, new, None if is_managed else debian_uris, disabled_uris) for part in parts
    ]
    return "".join(rewritten_parts), disabled_uris


def _rewrite_source_line(
    line: str, old: str, new: str, debian_uris: Collection[str] | None, disabled_uris: list[str]
) -> str:
    match = _SOURCE_LINE_PATTERN.match(line.rstrip("\n"))
    if match is None:
        return line
    prefix, uri, separator, suite, rest = match.groups()
    if not is_debian_uri(uri, debian_uris):
        disabled_uris.append(uri)
        return f"{DISABLED_PREFIX}{line}"
    return f"{prefix}{uri}{separator}{_rename_suite(suite, old, new)}{rest}" + line[len(line.rstrip("\n")) :]


def _rewrite_deb822_stanza(
    stanza: str, old: str, new: str, debian_uris: Collection[str] | None, disabled_uris: list[str]
) -> str:
    uris = _parse_field_values(stanza, "URIs")
    if not uris or [word.lower() for word in _parse_field_values(stanza, "Enabled")] == ["no"]:
        return stanza
    if not all(is_debian_uri(uri, debian_uris) for uri in uris):
        disabled_uris += uris
        remaining_fields = re.sub(
            _FIELD_REGEX.format("Enabled") + r"\n?", "", stanza, flags=re.MULTILINE | re.IGNORECASE
        )
        return re.sub(r"^(Types:)", r"Enabled: no\n\1", remaining_fields, count=1, flags=re.MULTILINE | re.IGNORECASE)
    suites = " ".join(_rename_suite(suite, old, new) for suite in _parse_field_values(stanza, "Suites"))
    return re.sub(
        _FIELD_REGEX.format("Suites"), f"Suites: {suites}", stanza, count=1, flags=re.MULTILINE | re.IGNORECASE
    )


def _parse_field_values(stanza: str, field: str) -> list[str]:
    match = re.search(_FIELD_REGEX.format(field), stanza, re.MULTILINE | re.IGNORECASE)
    return match[1].split() if match else []


def _rename_suite(suite: str, old: str, new: str) -> str:
    return re.sub(rf"^(?:{old}|oldstable)(?=$|[-/])", new, suite)


def is_debian_uri(uri: str, debian_uris: Collection[str] | None) -> bool:
    return (
        debian_uris is None or _normalize_uri(uri) in debian_uris or re.search(r"[/.]debian\.org(/|$)", uri) is not None
    )


def _normalize_uri(uri: str) -> str:
    """Return a URI in the form that apt prints it.

    Cloud images use ``mirror+file:///etc/apt/mirrors/debian.list``, which apt prints with a single slash.
    """
    return uri.rstrip("/").replace("file:///", "file:/")


def list_debian_archive_uris() -> set[str]:
    """Return the URIs whose package lists have Debian as their origin; a mirror can have any name."""
    output = capture_stdout("apt-get", "indextargets", "--format", "$(ORIGIN)|$(REPO_URI)", seconds=60) or ""
    rows = (line.partition("|") for line in output.splitlines())
    return {_normalize_uri(uri) for origin, _, uri in rows if origin.startswith("Debian")}


def list_source_files() -> list[Path]:
    """Return the paths of apt's existing sources files."""
    folder = APT_DIR / "sources.list.d"
    return [
        path for path in (APT_DIR / "sources.list", *folder.glob("*.list"), *folder.glob("*.sources")) if path.is_file()
    ]


def switch_sources(old: str, new: str) -> tuple[dict[Path, str], list[str]]:
    """Switch apt's sources to the release ``new``.

    Return the original contents of the changed files, and the URIs that were disabled.
    """
    debian_uris, original_contents, disabled_uris = list_debian_archive_uris(), {}, []
    for path in list_source_files():
        text = path.read_text()
        new_text, file_disabled_uris = rewrite_sources_text(
            text, old, new, debian_uris, deb822=path.suffix == ".sources"
        )
        disabled_uris += file_disabled_uris
        if new_text != text:
            original_contents[path] = text
            rewrite_keeping_permissions(path, new_text)
    return original_contents, list(dict.fromkeys(disabled_uris))


def restore_sources(original_contents: Mapping[Path, str]) -> None:
    for path, text in original_contents.items():
        rewrite_keeping_permissions(path, text)
