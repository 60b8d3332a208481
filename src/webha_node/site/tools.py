"""The command lines of the programs that work on the site, such as wp-cli. They run as the site's user."""

import os
import pwd
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from webha_node.site import drush_runner, layout
from webha_node.site.model import Site
from webha_node.system.hints import TaskHint
from webha_node.system.refusal import ChangeRefusedError
from webha_node.system.sites import get_site_path
from webha_node.system.sql import SOCKET_PATH
from webha_node.web.account import find_account

OWN_WP_CLI = "vendor/wp-cli/wp-cli/php/boot-fs.php"  # vendor/bin/wp is a shell script that runs it
# The framework alone has no commands, and often comes as a dependency.
WP_CLI_BUNDLE = "vendor/wp-cli/wp-cli-bundle/composer.json"
WP_CLI_DIR = "/var/cache/webha-wp-cli"
EDITOR_SCRIPT = "editor.php"  # in the configuration directory of an editable site
DATABASE_PASSWORD_PATH = Path("/etc/webha/site-database-password")  # a comment, and then the password


@dataclass(frozen=True)
class Command:
    """A command line with its working directory and whole environment."""

    argv: tuple[str, ...]
    cwd: Path
    env: dict[str, str] = field(repr=False)


def build_command(
    site: Site, release: str | None, words: Sequence[str], url: str, wp_cli: str, *, may_edit: bool = False
) -> Command:
    """Return the command for ``words`` in a release's directory. drush, wp and sql are set up for the site.

    ``wp_cli`` is used if the release has none of its own. With ``may_edit``, it can change an editable site's code.
    Raises ChangeRefusedError if the program is missing.
    """
    (program, *arguments), release_dir = words, layout.get_code_dir(Path(site.root), release)
    app, served_dir = layout.detect_app_and_served_dir(release_dir)
    account = find_account(site.root)
    home = pwd.getpwnam(account.user).pw_dir
    environment = {"PATH": account.build_search_path(), "HOME": home, "USER": account.user, "LANG": "C.UTF-8"}
    if "TERM" in os.environ:
        environment["TERM"] = os.environ["TERM"]
    argv = (*account.run_owner_command, *words)
    if program == "drush":
        if (drush := drush_runner.find_drush(release_dir)) is None:
            raise ChangeRefusedError(drush_runner.DRUSH_MISSING_MESSAGE)
        argv = drush_runner.build_drush_command(account, drush, served_dir, site.vip, [f"--uri={url}", *arguments])
    elif program == "wp":
        script = str(release_dir / OWN_WP_CLI) if (release_dir / WP_CLI_BUNDLE).is_file() else wp_cli
        if not Path(script).is_file():
            raise ChangeRefusedError(f"wp-cli is neither in the site's code nor on this node: run {TaskHint('site')}")
        options = [f"--path={served_dir / app.core_dir}"]
        if may_edit and (editor := account.config_dir / EDITOR_SCRIPT).exists():
            code_dir = layout.get_working_copy(site.root) / served_dir.relative_to(release_dir)
            options = [f"--path={code_dir}", f"--require={editor}"]
            environment["WP_CLI_CACHE_DIR"] = os.devnull  # the account has no home
        argv = account.build_owner_php_command(script, *options, *arguments)
    elif program == "sql":
        login = ("--socket", str(SOCKET_PATH), "--user", site.user, "--database", site.database)
        argv = (*account.run_owner_command, "mariadb", *login, "--default-character-set=utf8mb4", *arguments)
        environment["MYSQL_PWD"] = _read_database_password(get_site_path(DATABASE_PASSWORD_PATH, site.root))
    return Command(argv, release_dir, environment)


def _read_database_password(path: Path) -> str:
    try:
        return path.read_text(encoding="utf-8").partition("\n")[2].removesuffix("\n")
    except FileNotFoundError:
        raise ChangeRefusedError(f"{path} is missing: run {TaskHint('deploy')}") from None
