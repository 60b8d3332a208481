"""The cluster and its peers. A peer is nginx on the active node, with its own PHP-FPM on the site's code."""

import shlex
import time
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from tests.faults.cluster_folder import HostedSite
from tests.lab.nodes import VIP, on
from tests.page_views.servers import install_tools
from tests.real_visitors.client import Answer, Client
from webha.apache.manifest import SITE_CERTIFICATE_PATH
from webha_node.site.webroot import get_document_root
from webha_node.web import fpm
from webha_node.web.account import Account

NAMES = CLUSTER, TRELLIS, SPINUPWP = "cluster", "trellis", "spinupwp"
# The time after which an unused page is dropped, and the rules in which the peers differ.
_PEER_RULES = {
    TRELLIS: (
        "1h",
        # Since its pull request 1642, Trellis serves no expired page while it renders the new one.
        "fastcgi_cache_valid 30s; fastcgi_cache_lock on; "
        "fastcgi_cache_use_stale error timeout invalid_header http_500;",
    ),
    SPINUPWP: ("1d", "fastcgi_cache_valid 1d; fastcgi_cache_use_stale error timeout invalid_header http_500;"),
}
# Both peers bypass the cache for any query string, and for these paths and cookies. SESS is Drupal's login.
_SKIP_PATHS = r"/wp-admin/|/wp-json/|/feed/|(xmlrpc|index|wp-.*)\.php|sitemap.*\.xml|^/(cart|checkout|my-account)/"
_SKIP_COOKIES = "wordpress_([0-9a-f]+|logged_in|no_cache)|wp-postpass|comment_author|woocommerce_items_in_cart|SESS"
_NGINX = """daemon off; user www-data; worker_processes auto; pid {folder}/nginx.pid; events {{}}
http {{
  access_log {folder}/access.log; gzip on; gzip_vary on; gzip_comp_level 5;
  fastcgi_cache_path {folder}/cache keys_zone=pages:10m inactive={inactive};
  fastcgi_buffer_size 32k; fastcgi_buffers 16 32k;
  map $request_uri $skip_path {{ "~*{skip_paths}" 1; }}
  map $http_cookie $skip_cookie {{ "~{skip_cookies}" 1; }}
  server {{
    listen {address} ssl http2; ssl_certificate {certificate}; ssl_certificate_key {certificate}; root {webroot};
    location / {{
      include /etc/nginx/fastcgi_params; fastcgi_param SCRIPT_FILENAME $realpath_root/index.php;
      fastcgi_param SCRIPT_NAME /index.php; fastcgi_param HTTP_HOST {host}; fastcgi_pass unix:{folder}/php.sock;
      fastcgi_cache pages; fastcgi_cache_key $request_method$host$request_uri; {rules}
      fastcgi_cache_bypass $is_args $skip_path $skip_cookie; fastcgi_no_cache $is_args $skip_path $skip_cookie;
      fastcgi_ignore_headers Cache-Control Expires Set-Cookie Vary; add_header X-Cache $upstream_cache_status;
    }}
  }}
}}"""
_FPM = """[global]
error_log = syslog
[peer]
user = {user}
group = {user}
listen = {folder}/php.sock
listen.owner = www-data
pm = static
pm.max_children = 10
php_admin_value[auto_prepend_file] = none
"""


@dataclass(frozen=True)
class Server:
    """One of NAMES, for one site."""

    name: str
    node: str
    site: HostedSite

    @property
    def port(self) -> int:
        return (
            443
            if self.name == CLUSTER
            else 9000 + zlib.crc32(self.site.name.encode()) % 5000 * 3 + NAMES.index(self.name)
        )

    @property
    def host(self) -> str:
        """The Host header. The port separates Drupal's own page caches, but would make WooCommerce rebuild its data."""
        return f"{self.site.host}:{self.port}" if self.site.app == "drupal" and self.name != CLUSTER else self.site.host

    @property
    def _label(self) -> str:
        return f"real-visitors-{self.site.name}-{self.name}"

    def connect(self, visitor: int) -> Client:
        """Return a client with its own loopback address on the node, whose firewall closes the peers to others."""
        return Client(self.node, f"127.1.{visitor // 250 % 250}.{visitor % 250 + 1}", f"https://{self.host}", self.port)

    def is_hit(self, answer: Answer) -> bool:
        """Whether the visitor did not wait for a render."""
        return answer.get_header("X-Cache").startswith("HIT")

    def read_cpu_seconds(self) -> float:
        unit = f"webha-php@{self.site.name}" if self.name == CLUSTER else f"{self._label}-php"
        return int(on(self.node, f"systemctl show -P CPUUsageNSec {unit}")) / 1e9

    def wait_until_idle(self, seconds: float) -> bool:
        """Wait until PHP uses less than 2% of a core for five seconds, and return whether it did so in time."""
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            before = self.read_cpu_seconds()
            time.sleep(5)
            if self.read_cpu_seconds() - before < 0.1:
                return True
        return False

    def handle_change(self) -> None:
        """Empty SpinupWP's cache, as its plugin does when a post is saved. Products and WordPress's menus are posts."""
        if self.name == SPINUPWP:
            on(self.node, f"find /run/{self._label}/cache -ignore_readdir_race -type f ! -name '*.*' -delete")

    @contextmanager
    def run(self) -> Iterator[None]:
        """Run a peer during the block."""
        account, folder = Account(self.site.name), f"/run/{self._label}"
        inactive, rules = _PEER_RULES[self.name]
        nginx = _NGINX.format(
            folder=folder,
            inactive=inactive,
            rules=rules,
            skip_paths=_SKIP_PATHS,
            skip_cookies=_SKIP_COOKIES,
            address=f"{VIP}:{self.port}",
            certificate=SITE_CERTIFICATE_PATH,
            webroot=get_document_root(self.site.root),
            host=self.host,
        )
        php = _FPM.format(user=account.user, folder=folder)
        # The site's launcher selects its PHP version and settings. The last --fpm-config counts.
        launcher = f"{account.config_dir / fpm.LAUNCHER_FILE} --nodaemonize --fpm-config {folder}/fpm.conf"
        remove = f"systemctl stop {self._label}-nginx {self._label}-php; rm -rf {folder}"
        install_tools(self.node)
        try:
            on(self.node, f"{remove}; mkdir {folder}")
            on(self.node, f"printf %s {shlex.quote(php)} > {folder}/fpm.conf")
            on(self.node, f"printf %s {shlex.quote(nginx)} > {folder}/nginx.conf && nginx -t -c {folder}/nginx.conf")
            on(self.node, f"systemd-run -q --collect -u {self._label}-php -p Type=notify {launcher}")
            on(self.node, f"systemd-run -q --collect -u {self._label}-nginx nginx -c {folder}/nginx.conf && sleep 1")
            yield
        finally:
            on(self.node, remove, check=False)
