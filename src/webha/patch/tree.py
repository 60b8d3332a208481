"""A folder with the owner's WordPress, or with only its wp-content, into which packages are written."""

import re
import shutil
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from webha.formats.errors import ReleaseError
from webha.patch.packages import Package
from webha.site.source import wp_content
from webha.site.source.composer import find_project_folder
from webha.site.source.leftovers import PARTIAL_DIR
from webha_node.site.apps import WORDPRESS, detect_app_in_directory

_COMPOSER_PACKAGES = re.compile(r'"(wpackagist-|wp-plugin/|wp-theme/|roots/wordpress|johnpbloch/wordpress)[^"]*"\s*:')


@dataclass(frozen=True)
class SourceTree:
    """The project's folder, its wp-content, and whether WordPress itself is beside that."""

    root: Path
    content: Path
    has_core: bool

    @classmethod
    def locate(cls, folder: Path) -> SourceTree:
        """Find the site in ``folder``. Raises ReleaseError."""
        if content := wp_content.find_lone_content(folder):
            return cls(folder, content, has_core=False)
        root = find_project_folder(folder, WORDPRESS)
        _, docroot = detect_app_in_directory(root) or (None, "")
        return cls(root, root / docroot / "wp-content", has_core=True)

    def copy_to(self, folder: Path) -> SourceTree:
        wp_content.copy_code(self.root, folder, self.content)
        return SourceTree(folder, folder / self.content.relative_to(self.root), self.has_core)

    def map_replacements(self, packages: Iterable[Package], folder: Path) -> dict[Path, Path]:
        """Return the paths that the packages in ``folder`` replace, each with its new content.

        If that content does not exist, the path is removed. Raises ReleaseError.
        """
        replacements = {}
        for package in packages:
            if package.kind == "core" and not package.language and not self.has_core:
                (folder / wp_content.VERSION_FILE).write_text(f"{package.version}\n")
                replacements[self.content / wp_content.VERSION_FILE] = folder / wp_content.VERSION_FILE
                continue
            for name, new in package.map_paths(folder / package.folder_name).items():
                top, _, rest = name.partition("/")
                path = self.content / rest if top == "wp-content" else self.content.parent / name
                if path.resolve() != self.root.resolve() / path.relative_to(self.root) or (path / ".git").exists():
                    raise ReleaseError(f"{name} in site_source is a link or a git repository: update it by hand")
                replacements[path] = new
        return replacements | ({} if self.has_core else self._map_omitted_bundles(replacements, folder))

    def _map_omitted_bundles(self, replacements: dict[Path, Path], folder: Path) -> dict[Path, Path]:
        """Return the new list of removed plugins and themes that WordPress's own zip file would bring back."""
        omitted = before = wp_content.read_omitted_bundles(self.content)
        for path, new in replacements.items():
            if path.parent.name in ("plugins", "themes") and re.fullmatch(WORDPRESS.core, path.name):
                name = f"{path.parent.name}/{path.name}"
                omitted = omitted - {name} if new.exists() else omitted | {name}
        if omitted == before:
            return {}
        (folder / wp_content.OMITTED_FILE).write_text("".join(f"{name}\n" for name in sorted(omitted)))
        return {self.content / wp_content.OMITTED_FILE: folder / wp_content.OMITTED_FILE}


def write_replacements(replacements: dict[Path, Path]) -> None:
    """Replace each path as a whole. An interruption leaves it old, new or missing, and the call can be repeated."""
    for path, new in replacements.items():
        scratch = path.with_name(PARTIAL_DIR)
        shutil.rmtree(scratch, ignore_errors=True)
        scratch.mkdir(parents=True)
        if new.is_dir():
            shutil.copytree(new, scratch / "new")
        elif new.exists():
            shutil.copy(new, scratch / "new")
        if path.exists():
            path.rename(scratch / "old")
        if new.exists():
            (scratch / "new").rename(path)
        shutil.rmtree(scratch)


def is_composer_project(folder: Path) -> bool:
    """Return True if Composer installs WordPress or its extensions in ``folder``."""
    path = folder / "composer.json"
    return path.is_file() and bool(_COMPOSER_PACKAGES.search(path.read_text(encoding="utf-8", errors="replace")))
