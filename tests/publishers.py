"""A stand-in for wordpress.org, drupal.org and a seller of plugins: ``python -m tests.publishers ADDRESS FOLDER``.

It serves the folder over HTTPS, with the paths of downloads.wordpress.org and updates.drupal.org, and answers
WordPress's API from it (wordpress_api.py). A file PATH.busy holds the number of requests for PATH that get status 429.
"""

import json
import ssl
import sys
import zipfile
from collections.abc import Mapping
from datetime import UTC, datetime
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

from tests.drupal_feeds import format_missing_project
from tests.wordpress_api import WordPressApi
from webha.secrets import certificates

PORT = 8443
# A must-use plugin that leads WordPress's requests here, and allows only the site besides. The nodes must trust ca.crt.
REDIRECTING_PLUGIN = """<?php
add_filter('http_request_args', fn ($options) =>
    ['sslcertificates' => '/etc/ssl/certs/ca-certificates.crt', 'reject_unsafe_urls' => false] + $options);
add_filter('pre_http_request', fn ($answer, $options, $url) =>
    in_array(parse_url($url, PHP_URL_HOST), ['api.wordpress.org', $_SERVER['HTTP_HOST'],
        parse_url('@URL@', PHP_URL_HOST)])
        ? $answer : new WP_Error('lab', 'the lab has no internet'), 10, 3);
add_action('requests-requests.before_request', function (&$url) {
    $url = preg_replace('#^https?://api.wordpress.org#', '@URL@', $url);
});
"""
# A plugin that offers its update only to an administrator in the dashboard, and its download only with a licence.
PAID_PLUGIN = """
if (is_admin()) add_action('admin_init', fn () => current_user_can('update_plugins') &&
    add_filter('pre_set_site_transient_update_plugins', function ($updates) {
        $offer = json_decode(wp_remote_retrieve_body(wp_remote_get('@URL@/licences/' . get_option('licence'))));
        if ($offer) $updates->response['paid/paid.php'] = $offer;
        return $updates;
    }));
"""


def build_plugin(name: str, version: str, code: str = "", header: str = "") -> dict[str, str]:
    header = f"/*\n * Plugin Name: {name}\n * Author: Example\n * Version: {version}\n{header} */"
    return {f"{name}/{name}.php": f"<?php\n{header}\n{code}"}


def build_theme(name: str, version: str) -> dict[str, str]:
    style = f"/*\nTheme Name: {name}\nAuthor: Example\nVersion: {version}\n*/"
    return {f"{name}/style.css": style, f"{name}/index.php": f"<?php echo '<html>{name}</html>';"}


def write_zip(path: Path, files: Mapping[str, str | bytes]) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(path, "w") as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return path


class Handler(SimpleHTTPRequestHandler):
    def do_GET(self) -> None:
        url = urlsplit(self.path)
        form = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        busy = Path(self.translate_path(f"{url.path.rstrip('/')}.busy"))
        if busy.exists() and (count := int(busy.read_text())):
            busy.write_text(str(count - 1))
            self._send(429, "Too Many Requests", {"Retry-After": "0"})
            return
        api = WordPressApi(Path(self.directory), f"https://{self.headers['Host']}", self.headers.get("User-Agent", ""))
        answer = api.answer(url.path.split("/")[1:3], dict(parse_qsl(f"{url.query}&{form}")))
        if url.path.endswith("/current") and not Path(self.translate_path(url.path)).exists():
            self._send(200, format_missing_project(url.path.split("/")[-2]), {"Content-Type": "text/xml"})
        elif answer is None:
            super().do_GET()
        else:
            self._send(404 if "error" in answer else 200, json.dumps(answer), {"Content-Type": "application/json"})

    def do_POST(self) -> None:
        self.do_GET()

    def _send(self, status: int, body: str, headers: Mapping[str, str]) -> None:
        self.send_response(status)
        for name, value in {**headers, "Content-Length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body.encode())


def create_server(address: str, port: int, folder: Path) -> ThreadingHTTPServer:
    """Return the server, and write its CA's certificate to ca.crt in ``folder`` once it listens."""
    now = datetime.now(UTC)
    ca_pair = certificates.generate_ca("publishers", now)
    (folder / "server.pem").write_text(certificates.issue_certificate(ca_pair, [address], now))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "server.pem")
    server = ThreadingHTTPServer((address, port), partial(Handler, directory=str(folder)))
    server.socket = context.wrap_socket(server.socket, server_side=True)
    (folder / "ca.crt").write_text(certificates.extract_ca_certificate(ca_pair))
    return server


if __name__ == "__main__":
    create_server(sys.argv[1], PORT, Path(sys.argv[2])).serve_forever()
