"""Fast detection of changed files by comparing directory listings of lstat(2) data."""

import os
import subprocess
from collections.abc import Iterable, Mapping
from pathlib import Path

from webha_node.backup.repository import BackupError
from webha_node.system.commands import ENGLISH_LOCALE_ENV


def scan_tree(folder: Path, excluded: Iterable[str] = ()) -> dict[bytes, bytes]:
    """Map each path below ``folder`` to a signature that changes whenever the entry changes.

    ``excluded`` lists the entries to skip, as rsync patterns. Raises BackupError if the listing fails.
    """
    if not folder.is_dir():
        return {}
    name_tests = [
        word
        for pattern in excluded
        for word in ("-o", *(("-path", f".{pattern}") if pattern.startswith("/") else ("-name", pattern)))
    ]
    prune_options = ("(", *name_tests[1:], ")", "-prune", "-o") if name_tests else ()
    command = ("find", ".", "-mindepth", "1", *prune_options, "-printf", r"%P\t%i %s %m %U %G %C@ %T@\0")
    result = subprocess.run(
        command, cwd=folder, capture_output=True, check=False, env={**os.environ, **ENGLISH_LOCALE_ENV}
    )
    stderr_lines = result.stderr.decode("utf-8", "replace").splitlines()
    # Ignore files deleted meanwhile
    if errors := [line for line in stderr_lines if "No such file or directory" not in line]:
        raise BackupError(f"{folder} could not be listed: {errors[0]}")
    return {
        path: signature
        for path, _, signature in (line.rpartition(b"\t") for line in result.stdout.split(b"\0") if line)
    }


def compare_listings(before: Mapping[bytes, bytes], after: Mapping[bytes, bytes]) -> tuple[list[bytes], list[bytes]]:
    """Return the removed paths (each directory after its contents) and the new or changed paths."""
    removed = sorted(before.keys() - after.keys(), reverse=True)
    return removed, [path for path, signature in after.items() if before.get(path) != signature]
