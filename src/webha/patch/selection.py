"""The user's choice of updates, and the decision on each package that the node has returned."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any

from webha.formats.errors import ReleaseError
from webha.patch.packages import NAME_PATTERN, Package, describe_doubt, is_newer, is_same_project, read_title_and_author
from webha.site.source.wp_content import read_extension_version
from webha_node.site.apps import WORDPRESS
from webha_node.system.hints import OptionHint


@dataclass(frozen=True)
class Selection:
    """The options of tasks/patch.py."""

    only: tuple[str, ...] = ()
    skip: tuple[str, ...] = ()
    accept: tuple[str, ...] = ()
    add_plugin: tuple[str, ...] = ()
    add_theme: tuple[str, ...] = ()
    add_language: tuple[str, ...] = ()
    same_branch: bool = False
    keep_going: bool = False

    @classmethod
    def parse(cls, options: Mapping[str, object]) -> Selection:
        """Read the command line's options. Raises ReleaseError."""
        values: dict[str, Any] = {}
        for key in options.keys() & {entry.name for entry in fields(cls)}:
            if getattr(cls, key) is False:
                if not isinstance(options[key], bool):
                    raise ReleaseError(f"{key} must be True or False, not {options[key]!r}")
                values[key] = options[key]
                continue
            values[key] = tuple(dict.fromkeys(name.strip() for name in str(options[key]).split(",")))
            if not all(NAME_PATTERN.fullmatch(name) and not name.endswith(".zip") for name in values[key]):
                raise ReleaseError(
                    f"{OptionHint(key, str(options[key]))} is not a list of names such as woocommerce or es_ES. "
                    "To add a zip file, unpack it in site_source (docs/plugins.md)"
                )
        return cls(**values)

    @property
    def is_limited(self) -> bool:
        return bool(self.only or self.add_plugin or self.add_theme or self.add_language)

    def adds(self, package: Package) -> bool:
        """Return True if one of the add_ options names this package or its language."""
        added = {"plugin": self.add_plugin, "theme": self.add_theme}.get(package.kind, ())
        return package.name in added or package.language in self.add_language

    def allows(self, package: Package, installed_version: str | None) -> bool:
        """Return True if the user has asked for this package."""
        if self.adds(package):
            return True
        if installed_version is None or package.name in self.skip:
            return False
        is_core = package.kind == "core" and not package.language
        if is_core and self.same_branch and _get_branch(package.version) != _get_branch(installed_version):
            return False
        return package.name in self.only or not self.is_limited


def _get_branch(version: str) -> list[str]:
    return re.split(r"[.-]", version)[:2]


def read_version(package: Package, folder: Path) -> str | None:
    """Return the version that the code in ``folder`` declares, or None if there is no code of the package's kind."""
    if package.kind != "core":
        return read_extension_version(folder, package.kind)
    path = folder / WORDPRESS.sign
    match = re.search(WORDPRESS.version, path.read_text(encoding="utf-8", errors="replace")) if path.is_file() else None
    return match[1] if match else None


def review_package(
    package: Package, folder: Path, docroot: Path, selection: Selection, server: str
) -> tuple[bool, str]:
    """Return whether to apply the package in ``folder`` to the source in ``docroot``, and a line that says so.

    Raises ReleaseError for a package that a healthy site would not have returned.
    """
    installed = docroot if package.kind == "core" else docroot / f"wp-content/{package.kind}s/{package.name}"
    current = read_version(package, installed)
    if not selection.allows(package, current):
        raise ReleaseError(f"the node has returned {package}, which is not in site_source or was not asked for")
    line = str(package)
    if not package.language:
        actual = read_version(package, folder)
        if actual is None or (current is not None and not is_newer(actual, current)):
            return False, f"{package} is left out, because its files have the version {actual!r}, which is not newer"
        line = f"{package.name} {current} → {package.version}" if current is not None else f"{package}, new"
    if package.name in selection.accept:
        return True, f"{line} (accepted without verification)"
    if doubt := describe_doubt(package, folder, server):
        return (
            False,
            f"{line} is left out, because {doubt}. To trust the site's download, add "
            f"{OptionHint('accept', package.name)}",
        )
    replaces_folder = package.kind != "core" and not package.language and any(installed.glob("*"))
    if replaces_folder and not is_same_project(package, folder, installed, server):
        return False, f"{line} is left out, because {_describe_name_conflict(package, folder, installed)}"
    return True, f"{line} (verified)"


def _describe_name_conflict(package: Package, folder: Path, installed: Path) -> str:
    own, published = ("{!r} by {!r}".format(*read_title_and_author(path, package.kind)) for path in (installed, folder))
    return (
        f"it may be another project: your {package.kind} is {own}, and wordpress.org's is {published}. If yours is "
        f"not from there, add 'Update URI: false' to its header. To replace it, add "
        f"{OptionHint('accept', package.name)}"
    )
