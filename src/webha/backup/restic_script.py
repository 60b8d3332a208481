"""Run restic on a machine with credentials that are not installed there."""

import shlex
from collections.abc import Mapping
from pathlib import PurePosixPath

from webha.backup.manifest import ENVIRONMENT_PATH
from webha.ground.scripts import load_script


def build_restic_script(credentials: Mapping[str, str], seconds: int, *arguments: str) -> str:
    """Return a script that runs restic with temporary copies of ``credentials``, a map of path to content.

    The script contains secrets, so it must reach the shell through standard input.
    """
    lines = ["set -e; umask 077", 'folder=$(mktemp -d -p /dev/shm); trap \'rm -rf "$folder"\' EXIT; cd "$folder"']
    lines += [f"printf %s {shlex.quote(text)} > {PurePosixPath(path).name}" for path, text in credentials.items()]
    lines.append(shlex.join(["set", "--", ENVIRONMENT_PATH, str(seconds), *arguments]))
    return "\n".join([*lines, load_script("backup/run_restic")])
