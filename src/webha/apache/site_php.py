"""The one value that describes how a site's PHP runs, and how Apache reaches it."""

from dataclasses import dataclass
from typing import ClassVar

from webha.apache import limits, manifest
from webha.machine.site_limits import count_requests_per_process
from webha.machine.sizing import THREADS_PER_PROCESS
from webha.settings.schema import Settings
from webha_node.system.sites import add_label
from webha_node.web import fpm, proxy
from webha_node.web.account import Account


@dataclass(frozen=True, kw_only=True)
class SitePhp:
    """A site's PHP: its account, unit, sockets and limits.

    Each site has a PHP-FPM of its own. HAProxy can stand between Apache and PHP-FPM.
    """

    account: Account
    proxy_socket: str | None  # None without HAProxy
    connections: int  # mod_proxy's limit for each Apache process
    body_limit: int  # in bytes; 0 means no limit
    request_timeout: int  # in seconds

    wait_seconds: ClassVar = limits.FPM_WAIT_SECONDS
    long_headers: ClassVar = limits.LONG_HEADERS
    header_joint: ClassVar = limits.HEADER_JOINT

    @property
    def socket(self) -> str:
        """The socket to which Apache sends the site's requests."""
        return self.proxy_socket or self.fpm_socket

    @property
    def fpm_socket(self) -> str:
        return fpm.get_socket_path(self.account.label)

    @property
    def low_priority_socket(self) -> str:
        return add_label(fpm.LOW_PRIORITY_SOCKET, self.account.label)

    @property
    def fpm_health_socket(self) -> str:
        return add_label(fpm.HEALTH_SOCKET, self.account.label)

    @property
    def health_page_socket(self) -> str:
        """The socket to which Apache sends the node's health checks."""
        return proxy.HEALTH_SOCKET if self.proxy_socket else fpm.HEALTH_SOCKET

    @property
    def own_unit(self) -> str:
        return add_label(fpm.SITE_UNIT, self.account.label)

    @property
    def pid_file(self) -> str:
        return add_label(fpm.SITE_PID_FILE, self.account.label)

    @property
    def runtime_dir(self) -> str:
        return add_label(manifest.PHP_RUNTIME_DIR, self.account.label)

    @property
    def prepend_script(self) -> str:
        """The path of the script that runs before each request."""
        return manifest.get_site_file(manifest.PREPEND_SCRIPT_PATH, self.account)

    @property
    def publish_script(self) -> str:
        """The path of the script that makes an upload readable for Apache."""
        return f"{self.account.config_dir}/publish-upload.php"


def build_site_php(data: Settings) -> SitePhp:
    """Return the PHP of the site that ``data`` describes."""
    return SitePhp(
        account=data.site.account,
        proxy_socket=proxy.get_socket_path(data.site_name) if data.has_php_proxy else None,
        # With client_limits, HAProxy limits a live site's waiting requests.
        connections=THREADS_PER_PROCESS
        if data.client_limits and not data.site.staging_of
        else count_requests_per_process(data),
        body_limit=limits.choose_body_limit(data.php_settings),
        request_timeout=limits.choose_request_timeout(data.php_settings),
    )
