"""The update of a project folder to the installed version of the package.

A file is replaced or removed only if it is exactly as some version of the package wrote it.
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from webha.ground.user_text import read_user_text
from webha.settings.folder import (
    CHECKSUMS_FILE,
    build_package_files,
    complete_gitignore,
    compute_checksum,
    format_checksums,
)
from webha.settings.retired import describe_retired_setting, locate_retired_settings
from webha_node.system.files import rename_durably

_PACKAGE_DIRECTORIES = ("tasks", "docs", "monitoring")


@dataclass
class RefreshResult:
    """The files that a refresh wrote, removed, and kept because the user has edited them."""

    written: list[str] = field(default_factory=list)
    removed: list[str] = field(default_factory=list)
    edited: dict[str, str] = field(default_factory=dict)  # each with the file that has the new version


def refresh_project_folder(directory: Path) -> RefreshResult:
    """Update the package's files in ``directory``. An interrupted refresh can be repeated."""
    files, result = build_package_files(), RefreshResult()
    recorded = _read_checksums(directory / CHECKSUMS_FILE)

    def is_unedited(name: str) -> bool:
        path = directory / name
        return path.is_file() and not path.is_symlink() and (compute_checksum(path.read_bytes()), name) in recorded

    for name, text in files.items():
        path, checksum = directory / name, compute_checksum(text.encode())
        if path.is_file() and compute_checksum(path.read_bytes()) == checksum:
            continue
        if is_unedited(name) or not (path.exists() or path.is_symlink()):
            _replace_file(path, text)
            result.written.append(name)
        elif (checksum, name) not in recorded:  # the package's version has changed too
            new_name = f"{name}.new"  # an earlier one is kept, because the user may be merging in it
            while (directory / new_name).exists() and (directory / new_name).read_bytes() != text.encode():
                new_name += ".new"
            _replace_file(directory / new_name, text)
            result.edited[name] = new_name
    for folder in _PACKAGE_DIRECTORIES:
        for path in sorted((directory / folder).iterdir()):
            if (name := f"{folder}/{path.name}") not in files and is_unedited(name):
                path.unlink()
                result.removed.append(name)
    result.written += [".gitignore"] * complete_gitignore(directory)
    _replace_file(directory / CHECKSUMS_FILE, format_checksums(files))
    return result


def describe_retired_lines(directory: Path) -> Iterator[str]:
    """Name each line of the inventory and of group_data that has a retired setting, and say what to do with it."""
    for path in (directory / "inventory.py", *sorted(directory.glob("group_data/*.py"))):
        with suppress(OSError, SyntaxError, ValueError):  # the next command explains what is wrong with the file
            for line, key in sorted(locate_retired_settings(read_user_text(path))):
                yield f"{path.relative_to(directory)}, line {line}: {describe_retired_setting(key)}."


def _read_checksums(path: Path) -> set[tuple[str, ...]]:
    """Return the pairs of checksum and file name in a list, which may be missing."""
    text = path.read_text(encoding="utf-8", errors="replace") if path.is_file() else ""
    return {tuple(line.split()) for line in text.splitlines()}


def _replace_file(path: Path, text: str) -> None:
    """Write a file atomically, because a partly written one would count as edited."""
    path.parent.mkdir(exist_ok=True)
    temporary = path.with_name(f".{path.name}.webha-tmp")
    temporary.write_text(text, encoding="utf-8")
    rename_durably(temporary, path)
