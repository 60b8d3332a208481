"""A site with everything that the settings say about it. Code outside this package reads it instead of them."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from webha.settings import types
from webha_node.site.apps import App
from webha_node.site.model import Site
from webha_node.system.sites import get_site_path
from webha_node.web.account import Account

_ARCHIVE_URL = re.compile(r"\.(zip|tar|tgz|gz|bz2|xz|zst)$|[?]", re.IGNORECASE)
_GIT_URL = re.compile(r"(ssh|git|file)://|[\w.-]+@[^/:]+:|.*\.git/?$")


@dataclass(frozen=True, kw_only=True)
class DrupalRelease:
    """The choice of a plain Drupal release, from the settings ``drupal_archive``, ``site_checksum`` and so on."""

    archive: str | None
    checksum: str | None
    version: str | None
    insecure: bool
    feed: str | None
    fallbacks: types.FallbackReleases | None


@dataclass(frozen=True, kw_only=True)
class ConfiguredSite(Site):
    """A site's location, application, code and installation options."""

    app: App
    source: str | None  # the owner's code, instead of a plain release
    reference: str | None  # of a git repository in ``source``
    folder: str  # the part of ``source`` that is the site
    language: str
    build_command: str | None
    database_commands: Sequence[str]
    after_commands: Sequence[str]
    url: str  # with https only if visitors can trust the certificate
    release: DrupalRelease
    releases_to_keep: int
    writable_folders: Mapping[str, str]  # the kind of each one besides the uploads: the application's and the owner's
    trusted_hosts: Sequence[str]
    cron_minutes: int
    install: bool
    profile: str
    title: str
    admin: str
    admin_mail: str
    account: Account
    uid: int  # of the account
    label: str  # the name in messages and hints; empty for a cluster's only site
    staging_of: str | None
    staging_allow: Sequence[str]
    is_editable: bool = False  # wp-admin may change its code
    php_version: str | None = None  # None for Debian's
    is_quiet: bool = False  # it runs no cron and reaches no other server, as a staging site or with site_quiet

    def get_secret_name(self, name: str) -> str:
        """Return the name of this site's version of the first site's secret ``name``."""
        return f"{name}_{self.name.replace('-', '_')}" if self.further_name else name

    def get_path(self, path: str) -> str:
        """Return this site's version of one of the first site's paths or units."""
        return get_site_path(path, self.root)

    def name_step(self, subject: str) -> str:
        """Return the beginning of an operation's name, with the site's name if there are several."""
        return f"{subject} ({self.label})" if self.label else subject

    @property
    def message_prefix(self) -> str:
        """The beginning of a message about this site; empty if the cluster has only one."""
        return f"site {self.label}: " if self.label else ""

    @property
    def is_from_git(self) -> bool:
        """True if ``source`` is a git repository. A folder must end in .git, or have a reference."""
        if self.source is None:
            return False
        is_web_page = self.source.startswith("https://") and not _ARCHIVE_URL.search(self.source)
        return bool(self.reference or _GIT_URL.match(self.source) or (is_web_page and not self.release.checksum))

    @property
    def is_installer_closed(self) -> bool:
        """True unless the site is to be installed in the browser. An imported site needs no installer."""
        return self.install or self.source is not None or self.staging_of is not None
