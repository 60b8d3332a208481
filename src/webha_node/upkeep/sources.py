"""Switch apt's sources to the next Debian release, in both formats of sources.list(5).

Debian's own entries, and all entries in managed files, get the new codename. Other entries are disabled, because they
may have nothing for the new release yet, or have packages that block the upgrade of Debian's.
"""

import re
from collections.abc import Collection, Mapping
from pathlib import Path

from webha_node.commands import said
from webha_node.files import edit

APT = Path("/etc/apt")
BEFORE = {"trixie": "bookworm"}  # maps each supported target release to the one before it
OURS = "Written by pyinfra-webha"
OFF = "# switched off while Debian was upgraded: "
_LINE = re.compile(r"^(\s*deb(?:-src)?\s+(?:\[[^\]]*\]\s+)?)(\S+)(\s+)(\S+)(.*)$")
_FIELD = r"^{}:[ \t]*(.*(?:\n[ \t]+\S.*)*)"


def moved(text: str, old: str, new: str, debian_uris: Collection[str], *, deb822: bool) -> tuple[str, list[str]]:
    """Rewrite a sources file from release ``old`` to ``new``; return the text and the disabled URIs.

    ``debian_uris`` are the URIs of Debian's own archives.
    """
    is_managed = OURS in text
    rewrite_part = _stanza if deb822 else _line
    parts = re.split(r"(\n(?:[ \t]*\n)+)", text) if deb822 else text.splitlines(keepends=True)
    disabled_uris: list[str] = []
    rewritten_parts = [rewrite_part(part, old, new, None if is_managed else debian_uris, disabled_uris) for part in parts]
    return "".join(rewritten_parts), disabled_uris


def _line(line: str, old: str, new: str, debian_uris: Collection[str] | None, disabled_uris: list[str]) -> str:
    match = _LINE.match(line.rstrip("\n"))
    if match is None:
        return line
    prefix, uri, separator, suite, rest = match.groups()
    if not _is_debians(uri, debian_uris):
        disabled_uris.append(uri)
        return f"{OFF}{line}"
    return f"{prefix}{uri}{separator}{_suite(suite, old, new)}{rest}" + line[len(line.rstrip("\n")) :]


def _stanza(stanza: str, old: str, new: str, debian_uris: Collection[str] | None, disabled_uris: list[str]) -> str:
    uris = _words(stanza, "URIs")
    if not uris or [word.lower() for word in _words(stanza, "Enabled")] == ["no"]:
        return stanza
    if not all(_is_debians(uri, debian_uris) for uri in uris):
        disabled_uris += uris
        remaining_fields = re.sub(_FIELD.format("Enabled") + r"\n?", "", stanza, flags=re.MULTILINE | re.IGNORECASE)
        return re.sub(r"^(Types:)", r"Enabled: no\n\1", remaining_fields, count=1, flags=re.MULTILINE | re.IGNORECASE)
    suites = " ".join(_suite(suite, old, new) for suite in _words(stanza, "Suites"))
    return re.sub(_FIELD.format("Suites"), f"Suites: {suites}", stanza, count=1, flags=re.MULTILINE | re.IGNORECASE)


def _words(stanza: str, field: str) -> list[str]:
    match = re.search(_FIELD.format(field), stanza, re.MULTILINE | re.IGNORECASE)
    return match[1].split() if match else []


def _suite(suite: str, old: str, new: str) -> str:
    return re.sub(rf"^(?:{old}|oldstable)(?=$|[-/])", new, suite)


def _is_debians(uri: str, debian_uris: Collection[str] | None) -> bool:
    return debian_uris is None or _plain(uri) in debian_uris or re.search(r"[/.]debian\.org(/|$)", uri) is not None


def _plain(uri: str) -> str:
    """Return a URI in the form that apt prints it.

    Cloud images use ``mirror+file:///etc/apt/mirrors/debian.list``, which apt prints with a single slash.
    """
    return uri.rstrip("/").replace("file:///", "file:/")


def archives() -> set[str]:
    """Return the URIs whose package lists have Debian as their origin; a mirror can have any name."""
    output = said("apt-get", "indextargets", "--format", "$(ORIGIN)|$(REPO_URI)", seconds=60) or ""
    rows = (line.partition("|") for line in output.splitlines())
    return {_plain(uri) for origin, _, uri in rows if origin.startswith("Debian")}


def files() -> list[Path]:
    """Return the paths of apt's existing sources files."""
    folder = APT / "sources.list.d"
    return [path for path in (APT / "sources.list", *folder.glob("*.list"), *folder.glob("*.sources")) if path.is_file()]


def switch(old: str, new: str) -> tuple[dict[Path, str], list[str]]:
    """Switch apt's sources to the release ``new``.

    Return the original contents of the changed files, and the URIs that were disabled.
    """
    debian_uris, original_contents, disabled_uris = archives(), {}, []
    for path in files():
        text = path.read_text()
        new_text, file_disabled_uris = moved(text, old, new, debian_uris, deb822=path.suffix == ".sources")
        disabled_uris += file_disabled_uris
        if new_text != text:
            original_contents[path] = text
            edit(path, new_text)
    return original_contents, list(dict.fromkeys(disabled_uris))


def put_back(original_contents: Mapping[Path, str]) -> None:
    for path, text in original_contents.items():
        edit(path, text)
