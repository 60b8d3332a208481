"""Compare the versions of the core, plugins, modules, themes and libraries in two releases."""

import json
import re
from contextlib import suppress
from pathlib import Path

from webha_node.site import apps, layout

HEADER_BYTES = 8192  # WordPress reads no more (get_file_data)
_WORDPRESS_VERSION = re.compile(r"(?ims)\A(?=.*\b(?:Plugin|Theme) Name:).*?^(?:<\?php)?[ \t/*#@]*Version:[ \t]*(\S+)")
_DRUPAL_VERSION = re.compile(r"""(?m)^version: *['"]?(?:8\.x-)?([^\s'"]+)""")
_NUMBERS = re.compile(r"v?(\d{1,20}(?:\.\d{1,20})*)(?!.*(?:dev|\.x))")


def find_downgrades(root: Path, old: str, new: str) -> list[str]:
    """Describe each component that has a lower version in the release ``new`` than in ``old``."""
    before, after = (read_versions(layout.get_release_dir(root, release)) for release in (old, new))
    return [
        ascii(f"{name} from {before[name]} to {after[name]}")[1:-1]
        for name in sorted(before.keys() & after.keys())
        if () < _parse_numbers(after[name]) < _parse_numbers(before[name])
    ]


def read_versions(release_dir: Path) -> dict[str, str]:
    """Return the version of each component that declares one, by its path or package name."""
    app, served_dir = layout.detect_app_and_served_dir(release_dir)
    versions: dict[str, str] = {}
    with suppress(OSError, ValueError, KeyError, TypeError):  # the project does not use Composer 2
        packages = json.loads((release_dir / "vendor/composer/installed.json").read_bytes())["packages"]
        versions |= {str(package["name"]): str(package["version"]) for package in packages}
    if version := parse_version(_read_head(served_dir / app.sign), app, is_core=True):
        versions[app.title] = version
    is_drupal = app is apps.DRUPAL
    for folder in app.added:
        for pattern in ("*/*.info.yml", "*/*/*.info.yml") if is_drupal else ("*.php", "*/*.php", "*/style.css"):
            for path in (served_dir / folder).glob(pattern):
                if version := parse_version(_read_head(path), app):
                    component = path if path.parent == served_dir / folder else path.parent
                    versions[str(component.relative_to(served_dir))] = version
    return versions


def parse_version(head: str, app: apps.App, *, is_core: bool = False) -> str:
    """Return the version that the beginning of the core's or an extension's main file declares, or ""."""
    pattern = app.version if is_core else _DRUPAL_VERSION if app is apps.DRUPAL else _WORDPRESS_VERSION
    match = re.search(pattern, head) if pattern else None
    return match[1] if match else ""


def _read_head(path: Path) -> str:
    with suppress(OSError), path.open(encoding="utf-8-sig", errors="replace") as file:
        return file.read(HEADER_BYTES)
    return ""


def _parse_numbers(version: str) -> tuple[int, ...]:
    """Return the leading numbers without trailing zeros, or nothing for a branch or a name."""
    match = _NUMBERS.match(version)
    return tuple(map(int, re.sub(r"(\.0+)+$", "", match[1]).split("."))) if match else ()
