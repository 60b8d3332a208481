"""The servers that are compared, and the load that h2load sends them from the active node."""

import re
import shlex
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from lab import access
from lab.layout import NODES, LabError
from tests.faults.cluster_folder import HostedSite
from tests.faults.ledger import BRICK
from tests.lab.nodes import DOCROOT, VIP, on, wait_until
from webha.apache.manifest import SITE_CERTIFICATE_PATH
from webha_node.site.brick_root import MOUNT_REASON_FILE, get_brick_root
from webha_node.site.webroot import get_document_root
from webha_node.web import fpm

FOLDER, NGINX_ADDRESS, VISITORS = "/run/webha-page-views", f"{VIP}:8443", 8
_INSTALL = """command -v h2load >/dev/null || { systemctl -q mask nginx.service; apt-get -q update;
DEBIAN_FRONTEND=noninteractive apt-get -qy install --no-install-recommends nghttp2-client nginx-light; }"""
# It reads the uploads from the local disk, checks no rules, and compresses at its default level, which is the fastest.
_NGINX = """daemon off; user www-data; worker_processes auto; pid {folder}/nginx.pid; events {{}}
http {{
  include /etc/nginx/mime.types; access_log /var/log/nginx/access.log; sendfile on; keepalive_requests 1000000;
  gzip on; gzip_vary on; gzip_types text/css application/javascript text/javascript;
  fastcgi_cache_path {folder}/cache keys_zone=pages:10m; fastcgi_buffer_size 32k; fastcgi_buffers 16 32k;
  server {{
    listen {address} ssl http2; ssl_certificate {certificate}; ssl_certificate_key {certificate}; root {webroot};
    location /{upload_path}/ {{ alias {uploads}/; }}
    location / {{ try_files $uri @page; }}
    location @page {{
      include /etc/nginx/fastcgi_params; fastcgi_param SCRIPT_FILENAME {webroot}/index.php;
      fastcgi_param SCRIPT_NAME /index.php; fastcgi_param SERVER_PORT 443; fastcgi_pass unix:{socket};
      fastcgi_cache pages; fastcgi_cache_key $host$request_uri; fastcgi_cache_valid 5s; fastcgi_cache_lock on;
      fastcgi_ignore_headers Cache-Control Expires; fastcgi_cache_use_stale updating;
    }}
  }}
}}"""


def install_tools(node: str) -> None:
    on(node, f"mkdir -p {FOLDER}; {_INSTALL}", timeout=600)


@contextmanager
def run_nginx(node: str, site: HostedSite) -> Iterator[None]:
    """Serve the site with nginx as well, on the same node and with the same PHP-FPM."""
    configuration = _NGINX.format(
        folder=FOLDER,
        address=NGINX_ADDRESS,
        certificate=SITE_CERTIFICATE_PATH,
        webroot=get_document_root(site.root),
        upload_path=site.upload_path,
        uploads=site.uploads.replace(DOCROOT, BRICK, 1),
        socket=fpm.get_socket_path(site.name),
    )
    command = f"nginx -c {FOLDER}/nginx.conf"
    on(node, f"printf %s {shlex.quote(configuration)} > {FOLDER}/nginx.conf && {command} -t")
    on(node, f"systemd-run -q --collect -u page-views-nginx {command}; sleep 1")
    try:
        yield
    finally:
        on(node, "systemctl stop page-views-nginx", check=False)


@contextmanager
def force_mount(node: str, root: str) -> Iterator[None]:
    """Add a configuration file that makes Apache read the site's uploads through the mount."""
    path, webroot = "/etc/apache2/conf-enabled/page-views.conf", get_document_root(root)
    read_reason = f"cat {get_brick_root(webroot)}/{MOUNT_REASON_FILE} 2>/dev/null || :"
    on(node, f"printf '<Directory {webroot}>\\n</Directory>\\n' > {path}")
    try:
        wait_until(lambda: path in on(node, read_reason), 60, "the mount is selected")
        yield
    finally:
        on(node, f"rm {path}")
        wait_until(lambda: path not in on(node, read_reason), 60, "the brick is selected")


def send_visits(node: str, origin: str, visits: Sequence[Sequence[str]], *options: str) -> float:
    """Request each visit's paths on a new connection, eight visits at a time, and return the seconds for all.

    The visits must be equally long. ``options`` are h2load's. Raises LabError unless every request succeeds.
    """
    length = len(visits[0])
    load = shlex.join(["h2load", "-n", str(length), "-B", origin, "-H", "accept-encoding: gzip, deflate, br", *options])
    script = (
        f"cd {FOLDER}; rm -f visit-*; split -l {length} - visit-; date +time=%s.%N; "
        f"ls visit-* | timeout 300 xargs -n 1 -P {VISITORS} {load} -i | grep -o 'status codes.*'; date +time=%s.%N"
    )
    command = access.build_ssh_command(next(known for known in NODES if known.name == node), script)
    paths = "".join(f"{origin}{path}\n" for visit in visits for path in visit)
    output = subprocess.run(command, input=paths, stdout=subprocess.PIPE, text=True, check=True).stdout
    if sum(map(int, re.findall(r"(\d+) 2xx", output))) != length * len(visits):
        raise LabError(f"not all {length} requests of each visit succeeded: {sorted(set(output.splitlines()))}")
    started_at, ended_at = map(float, re.findall(r"time=(\S+)", output))
    return ended_at - started_at
