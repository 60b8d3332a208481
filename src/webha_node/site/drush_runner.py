"""Run the site's own drush on this node as the site's user."""

import subprocess
from collections.abc import Sequence
from pathlib import Path

from webha_node.site import layout
from webha_node.site.code_runner import run_site_code, summarize_output
from webha_node.system.hints import TaskHint
from webha_node.system.refusal import ChangeError, ChangeRefusedError
from webha_node.web.account import Account, find_account

# Since Drush 13.3, "drush" is a shell script that starts drush.php, and PHP would only print it. Before that, it is PHP
# that includes drush.php. Composer's wrappers in vendor/bin come first: they tell Drush where the autoloader is.
DRUSH_PATHS = ("vendor/bin/drush.php", "vendor/bin/drush", "vendor/drush/drush/drush.php", "vendor/drush/drush/drush")
DRUSH_MISSING_MESSAGE = (
    "the site has no drush (vendor/bin/drush): add it where the site is built (composer require drush/drush), then "
    f"run {TaskHint('site')}"
)


def find_drush(release_dir: Path) -> Path | None:
    """Return the path of drush's PHP entry point in a release's directory, or None if the release has none."""
    return next(filter(_is_php_script, (release_dir / path for path in DRUSH_PATHS)), None)


def _is_php_script(path: Path) -> bool:
    return path.is_file() and any(line.startswith(b"<?php") for line in path.read_bytes().splitlines()[:2])


def build_drush_command(
    account: Account, drush_path: Path, root: Path, host: str, arguments: Sequence[str]
) -> tuple[str, ...]:
    """Return the command line that runs drush on the code served from ``root``.

    drush builds links from ``--uri``, which is set to ``host`` unless the arguments already include it.
    """
    uri = () if any(argument.startswith("--uri") for argument in arguments) else (f"--uri=http://{host}",)
    return account.build_owner_php_command(drush_path, f"--root={root}", *uri, *arguments)


def run_drush(root: Path, host: str, arguments: Sequence[str]) -> int:
    """Run the current release's drush with the given arguments, and return its exit status.

    Its output goes to this process's standard output. Raises ChangeError if the release has no drush.
    """
    release_dir = layout.get_code_dir(root, layout.get_current_release(root))
    drush_path = find_drush(release_dir)
    if drush_path is None:
        raise ChangeRefusedError(DRUSH_MISSING_MESSAGE)
    # The real path: drush does not find Drupal in a docroot of symlinks
    _, served_dir = layout.detect_app_and_served_dir(release_dir)
    command_line = build_drush_command(find_account(root), drush_path, served_dir, host, arguments)
    return subprocess.run(command_line, stdin=subprocess.DEVNULL, stderr=subprocess.STDOUT, check=False).returncode


def run_updatedb(account: Account, drush_path: Path, root: Path, host: str, seconds: float) -> None:
    """Run ``drush updatedb``; raise ChangeError with the end of its output if it fails."""
    command = build_drush_command(account, drush_path, root, host, ("updatedb", "--yes", "--no-interaction"))
    process = run_site_code(command, seconds)
    if process.returncode != 0:
        raise ChangeError(f"drush updatedb ended with exit code {process.returncode}: {summarize_output(process)}")
