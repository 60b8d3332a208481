"""A stand-in for wordpress.org, drupal.org and a seller of plugins: ``python -m tests.publishers ADDRESS FOLDER``.

It serves the folder over HTTPS, with the paths of downloads.wordpress.org and updates.drupal.org. WordPress's API
offers the newest zip file of each name. The answers have the fields that wp-includes/update.php reads.
"""

import json
import re
import ssl
import sys
import zipfile
from collections.abc import Mapping
from datetime import UTC, datetime
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from tests.drupal_feeds import format_missing_project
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


def build_plugin(name: str, version: str, code: str = "") -> dict[str, str]:
    header = f"/*\n * Plugin Name: {name}\n * Author: Example\n * Version: {version}\n */"
    return {f"{name}/{name}.php": f"<?php\n{header}\n{code}"}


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
        answer = self._answer_api(url.path.split("/")[1:3], dict(parse_qsl(f"{url.query}&{form}")))
        if url.path.endswith("/current") and not Path(self.translate_path(url.path)).exists():
            body = format_missing_project(url.path.split("/")[-2]).encode()
        elif answer is None:
            super().do_GET()
            return
        else:
            body = json.dumps(answer).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        self.do_GET()

    def _answer_api(self, route: list[str], fields: dict[str, str]) -> Any:
        match route:
            case ["core", "version-check"]:
                offer = self._find_newest("release/wordpress-") or {"version": fields["version"], "package": ""}
                offer |= {"response": "latest" if offer["version"] == fields["version"] else "upgrade"}
                offer |= {"locale": "en_US", "current": offer["version"], "php_version": "7.4", "mysql_version": "5.5"}
                return {"offers": [offer | {"packages": {"full": offer["package"]}}], "translations": []}
            case ["core", "stable-check"]:
                return {"1.0": "insecure"} | {path.name: "insecure" for path in Path(self.directory).glob("insecure/*")}
            case [kinds, "update-check"]:
                offers = {}
                for key, installed in (json.loads(fields[kinds])[kinds] or {}).items():
                    offer = self._find_newest(f"{kinds[:-1]}/{key.partition('/')[0]}.")
                    if offer and offer["version"] != installed["Version"]:
                        offers[key] = offer | {kinds[:-1]: key, "slug": key.partition("/")[0]}
                return {kinds: offers, "translations": [], "no_update": []}
            case [kinds, "info"]:
                return self._find_newest(f"{kinds[:-1]}/{fields['request[slug]']}.") or {"error": "Not found."}
            case ["translations", kinds]:
                project = "core" if kinds == "core" else f"{kinds[:-1]}/{fields['slug']}"
                paths = Path(self.directory).glob(f"translation/{project}/{fields['version']}/*.zip")
                return {"translations": [self._describe_translation(path) for path in paths]}
        return None

    def _find_newest(self, prefix: str) -> dict[str, Any]:
        paths = list(Path(self.directory).glob(f"{prefix}*.zip"))
        if not paths:
            return {}
        newest = max(paths, key=lambda path: list(map(int, re.findall(r"\d+", path.name))))
        return self._describe(newest, newest.stem.removeprefix(prefix.partition("/")[2]))

    def _describe_translation(self, path: Path) -> dict[str, Any]:
        names = dict.fromkeys(("language", "english_name", "native_name"), path.stem)
        return self._describe(path, path.parent.name) | names | {"iso": [path.stem[:2]]}

    def _describe(self, path: Path, version: str) -> dict[str, Any]:
        url = f"https://{self.headers['Host']}/{path.relative_to(self.directory)}"
        return {"version": version, "new_version": version, "package": url, "download_link": url}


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
