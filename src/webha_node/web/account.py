"""The Unix account under which a site's code runs."""

import os
import pwd
from dataclasses import dataclass
from pathlib import Path

from webha_node.system import sites
from webha_node.values import NODE_ARCHIVE
from webha_node.web import sandbox

WEB_SERVER_USER = "www-data"
SITE_USER_PREFIX = "webha-"
# It contains the slices of all sites. A deploy would remove units named webha-* that it does not know.
SITES_SLICE = "webha_sites.slice"
# A site's outermost folders belong to Apache's user and the site's group, so nobody else can enter them.
FENCE_MODE = 0o550
APACHE_BIN_DIR = Path("/usr/local/lib/webha/bin")


@dataclass(frozen=True)
class Account:
    """The account of the site named ``label``, or Apache's if that is empty."""

    label: str = ""

    @property
    def user(self) -> str:
        """The name of the user, and of its group. It owns the uploads."""
        return f"{SITE_USER_PREFIX}{self.label}" if self.label else WEB_SERVER_USER

    @property
    def config_dir(self) -> Path:
        """The directory with the configuration of the site."""
        return sites.CONFIG_DIR / self.label

    @property
    def bin_dir(self) -> Path:
        """The directory whose ``php`` runs the site's PHP version. It comes first in the PATH of the site's code."""
        return self.config_dir / "bin" if self.label else APACHE_BIN_DIR

    @property
    def temporary_dir(self) -> Path:
        """The directory whose ``tmp`` and ``var-tmp`` are /tmp and /var/tmp for the site's requests and its cron."""
        return sites.add_label(Path("/var/cache/webha-tmp"), self.label)

    @property
    def php_version_file(self) -> Path:
        """The file that names the PHP version of the site. Without it, the site has Debian's."""
        return self.config_dir / "php-version"

    def build_search_path(self) -> str:
        """Return the PATH for a command of the site that this process starts."""
        return f"{self.bin_dir}:{os.environ.get('PATH', os.defpath)}"

    def build_php_command(self) -> tuple[str, ...]:
        """Return the words that run the site's PHP on this node, to follow those of a launcher."""
        return "env", f"PATH={self.build_search_path()}", "php", "-d", "memory_limit=512M"

    def build_owner_php_command(self, script: str | Path, *arguments: str) -> tuple[str, ...]:
        """Return the command that runs one of the owner's PHP tools, such as drush."""
        return *self.run_owner_command, *self.build_php_command(), str(script), *arguments

    @property
    def slice(self) -> str:
        """The unit that limits all processes of the site. A dash would nest it."""
        return SITES_SLICE.replace(".", f"-{self.label.replace('-', '_')}.")

    @property
    def run_as(self) -> tuple[str, ...]:
        """The words that run a command in the site's slice, sandbox and account."""
        return self._build_launcher(sandbox.CONFINED)

    @property
    def run_owner_command(self) -> tuple[str, ...]:
        """The same for wp, drush and the owner's other commands, which may make links and use the node's /tmp."""
        return self._build_launcher(sandbox.OWNER_COMMAND)

    def _build_launcher(self, mode: str) -> tuple[str, ...]:
        launcher = ("/usr/bin/python3", "-I", NODE_ARCHIVE, "sandbox", self.slice, mode) if self.label else ()
        return *launcher, *self.switch_user

    @property
    def switch_user(self) -> tuple[str, ...]:
        """The words that run a command under this account, with its settings for PHP. Only units use them directly.

        The command is killed when this process ends for any reason, so a rollback never starts while the command is
        still changing the database.
        """
        switch = ("setpriv", f"--reuid={self.user}", f"--regid={self.user}", "--init-groups", "--pdeathsig=KILL", "--")
        return (*switch, "env", f"PHP_INI_SCAN_DIR=:{self.config_dir}/cli") if self.label else switch


APACHE_ACCOUNT = Account()


def find_account(root: str | Path) -> Account:
    """Return the account of the site in the folder ``root``, or Apache's until a cluster of 0.7.0 is deployed."""
    own = Account(sites.get_site_name(root))
    try:
        pwd.getpwnam(own.user)
    except KeyError:
        return Account(sites.get_further_name(root))
    return own
