"""The files that hold a site's own settings and keys. They never pass from one site to another unannounced."""

import os
import re
from collections.abc import Iterable
from pathlib import Path

from webha_node.site import apps, layout

_ANY_SITE_GLOBS = (".env*", "wp-config*.php")
_DRUPAL_GLOBS = ("sites.php", "*/settings*.php", "*/*.settings.php", "*/*services*.yml", "*/settings")
_SAMPLE_PATTERN = re.compile(r"(default|example)\..*|.*[.-](example|sample|dist)(\.php)?")
_COMMENT_PATTERN = re.compile(rb"<\?php|/\*.*?\*/|(//|#)[^\n]*", re.DOTALL)


def list_shared_globs(app: apps.App) -> tuple[str, ...]:
    """Return the patterns of the owner's and the managed settings files, relative to the shared directory."""
    return (*_ANY_SITE_GLOBS, *(_DRUPAL_GLOBS if app is apps.DRUPAL else (Path(app.settings).name,)))


def list_shared_files(shared_dir: Path, app: apps.App) -> list[Path]:
    """Return the settings files in a site's shared directory, or in a copy of it."""
    return _find_files(shared_dir, list_shared_globs(app))


def list_release_files(release_dir: Path) -> list[Path]:
    """Return the settings files that are part of a release's code, such as the .env of a Composer project."""
    _, served_dir = layout.detect_app_and_served_dir(release_dir)
    return sorted({*_find_files(release_dir, _ANY_SITE_GLOBS), *_find_files(served_dir, _ANY_SITE_GLOBS)})


def _find_files(folder: Path, globs: Iterable[str]) -> list[Path]:
    paths = {path for pattern in globs for path in folder.glob(pattern) if not path.is_symlink()}
    paths |= {child for path in paths if path.is_dir() for child in path.rglob("*") if not child.is_symlink()}
    return sorted(path for path in paths if path.is_file() and not _SAMPLE_PATTERN.fullmatch(path.name))


def has_managed_header(settings: str) -> bool:
    """Return True if the text of a settings file has this project's header (webha.ground.manifest.MANAGED_HEADER)."""
    return any("Written by pyinfra-webha" in line for line in settings.splitlines()[:3])


def is_managed_file(path: Path) -> bool:
    return path.is_file() and has_managed_header(path.read_text(errors="replace"))


def _read_files(paths: Iterable[Path], folder: Path) -> dict[str, bytes]:
    """Return the content of the owner's files by their paths from ``folder``, except those with only comments."""
    contents = {os.path.relpath(path, folder): path.read_bytes() for path in paths if not is_managed_file(path)}
    return {name: content for name, content in contents.items() if _COMMENT_PATTERN.sub(b"", content).strip()}


def read_shared_settings(root: Path, app: apps.App) -> dict[str, bytes]:
    """Return the owner's settings files in a site's folder, or in a copy of it."""
    return _read_files(list_shared_files(root / app.shared, app), root)


def list_identical_files(root: Path, other_root: Path) -> list[str]:
    """Return the names of the owner's settings files that are the same in two sites."""
    settings, other_settings = _read_site_settings(root), _read_site_settings(other_root)
    return sorted(name for name, content in settings.items() if other_settings.get(name) == content)


def _read_site_settings(root: Path) -> dict[str, bytes]:
    release_dir = layout.get_code_dir(root, layout.get_current_release(root))
    try:
        shared_settings = read_shared_settings(root, layout.detect_app(release_dir))
        return shared_settings | _read_files(list_release_files(release_dir), release_dir)
    except layout.LayoutError:  # the site has no code yet
        return {}
