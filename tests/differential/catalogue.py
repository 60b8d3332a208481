"""The requests, by application. Each function yields pairs of a role and a request, and may prepare the clients."""

import json
import re
import struct
import zlib
from base64 import b64encode
from collections.abc import Iterator, Mapping, Sequence

from tests.differential.client import FORM, Client, Request, build_form, build_upload

Clients = Mapping[str, Sequence[Client]]  # by role: the cluster's client and the reference server's
Requests = Iterator[tuple[str, Request]]
PROBE = "/webha-probe.php"
GZIP, JSON = {"Accept-Encoding": "gzip"}, {"Content-Type": "application/json"}
METHODS = ("HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND", "TRACE")
CONDITIONS = (
    *({"Range": value} for value in ("bytes=0-9", "bytes=-5", "bytes=99999999-")),
    {"Range": "bytes=0-9", "If-Range": '"other"'},
    {"If-Match": '"other"'},
    {"If-None-Match": '"other"'},
    {"If-Modified-Since": "Fri, 01 Jan 2100 00:00:00 GMT"},
    {"If-Unmodified-Since": "Mon, 01 Jan 2001 00:00:00 GMT"},
)
ODD_PATHS = (
    *("/no-such-page", "/no-such.png", "/no-such.php", "/favicon.ico", "/robots.txt", "//", "/./", "/a/../", "/a%2Fb"),
    *("/a%20b", "/a%3Fb", "/a%23b", "/a+b;c=d", "/%C3%B1", "/%FF", "/%00", "/a%0Ab", "/index.php", "/index.php/a/b"),
    *("/.env", "/a/.hidden", "/.well-known/security.txt", "/webha-cache/a", "/?a=%20&b[]=1", f"/{'a' * 300}"),
)


def _build_image() -> bytes:
    def pack(kind: bytes, data: bytes) -> bytes:
        return struct.pack("!I", len(data)) + kind + data + struct.pack("!I", zlib.crc32(kind + data))

    rows = b"".join(b"\0" + bytes((row % 256, 90, 160)) * 400 for row in range(300))
    header = struct.pack("!IIBBBBB", 400, 300, 8, 2, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + pack(b"IHDR", header) + pack(b"IDAT", zlib.compress(rows)) + pack(b"IEND", b"")


IMAGE = _build_image()


def _encode_login(name: str, password: str) -> str:
    return f"Basic {b64encode(f'{name}:{password}'.encode()).decode()}"


def _vary_request(path: str) -> Iterator[Request]:
    """Yield a plain request, its variants, and the plain one again, which they must not have changed."""
    yield Request(path)
    yield from (Request(path, headers=headers) for headers in (GZIP, {"Accept-Encoding": "br"}, *CONDITIONS))
    yield from (Request(path, method) for method in METHODS)
    yield Request(path)


def list_server_requests() -> Requests:
    """Yield the requests that do not depend on the application."""
    large = bytes(range(256)) * 1200
    requests = [
        *(
            request
            for case in ("echo", "download", "download&public")
            for request in _vary_request(f"{PROBE}?case={case}")
        ),
        *(Request(f"{PROBE}{rest}") for rest in ("/a/b?c=d", "/a%20b", "/%C3%B1", "/a.php", "?a=1&a=2&b[c]=%C3%B1+")),
        Request(PROBE, "POST", FORM, b"a=1&b[]=%C3%B1"),
        *(
            Request(PROBE, method, JSON, large, is_chunked)
            for method in ("POST", "PUT")
            for is_chunked in (False, True)
        ),
        Request(PROBE, "GET", JSON, b"{}"),
        Request(PROBE, "POST", JSON | {"Expect": "100-continue"}, large),
        build_upload(PROBE, {"a": "1"}, "file", "ñ a.bin", large * 60),
        *(Request(PROBE, headers={"Authorization": value}) for value in (_encode_login("a", "b:c"), "Bearer a")),
        *(Request(PROBE, headers={"Cookie": value}) for value in ("a=1; b=%20", "_ga=1", f"a={'x' * 7000}")),
        *(Request(PROBE, headers={name: "a"}) for name in ("X-Own", "X_Own", "Proxy", "X-Forwarded-For")),
        *(Request(PROBE, headers={"X-Own": "x" * size}) for size in (8000, 9000)),
        Request(PROBE, headers={f"X-Own-{number}": "x" * 2000 for number in range(40)}),
        Request(f"{PROBE}?a={'x' * 8000}"),
        *(Request(f"{PROBE}?case=status&code={code}") for code in (201, 204, 304, 401, 403, 404, 422, 429, 500, 503)),
        *(Request(f"{PROBE}?case=status&code={code}&to=/a") for code in (200, 201, 301, 302, 307)),
        *(
            Request(f"{PROBE}?case={case}")
            for case in ("headers", "long-header", "latin1", "fatal&after=9", "fatal&after=9000")
        ),
        *(Request(f"{PROBE}?case={case}", headers=GZIP) for case in ("compressed", "events", "progress", "unbuffered")),
        Request(f"{PROBE}?case=validated", headers={"If-None-Match": '"1"'}),
        *(Request(f"{PROBE}?case=session") for _ in range(2)),
    ]
    yield from ((role, request) for role in ("visitor", "editor") for request in requests)
    yield from (("visitor", Request(path)) for path in ODD_PATHS)


def list_wordpress_requests(clients: Clients, password: str) -> Requests:
    for editor, api in zip(clients["editor"], clients["api"], strict=True):
        editor.send(build_form("/wp-login.php", {"log": "admin", "pwd": password}))
        editor.variables["nonce"] = nonce = editor.send(Request("/wp-admin/admin-ajax.php?action=rest-nonce")).text
        path = "/wp-json/wp/v2/users/me/application-passwords"
        created = editor.send(Request(path, "POST", FORM | {"X-WP-Nonce": nonce}, f"name={nonce}".encode()))
        api.variables["login"] = _encode_login(
            "admin", json.loads(created.body).get("password", "disabled by a plugin")
        )
    for path in ("/", "/feed/", "/wp-json/wp/v2/posts", "/wp-includes/js/jquery/jquery.min.js"):
        yield from (("visitor", request) for request in _vary_request(path))
    for path in (
        *("/?p=1", "/sample-page/", "/sample-page", "/?s=hello", "/?s=%C3%B1", "/comments/feed/", "/wp-sitemap.xml"),
        *("/wp-login.php", "/wp-admin", "/wp-admin/", "/wp-cron.php", "/xmlrpc.php", "/readme.html", "/wp-config.php"),
        *("/wp-content/", "/wp-content/uploads/", "/wp-includes/", "/wp-includes/js/tinymce/wp-tinymce.php"),
        *("/wp-includes/version.php", "/wp-admin/install.php", "/wp-admin/load-styles.php?load%5B%5D=dashicons"),
    ):
        yield "visitor", Request(path)
    for path in (
        "/",
        "/wp-admin/edit.php",
        "/wp-admin/edit-comments.php",
        "/wp-admin/export.php?download=true&content=pages",
    ):
        yield "editor", Request(path, headers=GZIP)
    login, nonce_header = {"Authorization": "{login}"}, {"X-WP-Nonce": "{nonce}"}
    yield "api", Request("/wp-json/wp/v2/users/me", headers=login)
    yield "api", Request("/wp-json/wp/v2/users/me", headers={"Authorization": _encode_login("admin", "wrong")})
    yield "api", Request("/wp-json/wp/v2/posts", "OPTIONS", {"Origin": "https://example.org"})
    yield "api", Request("/wp-json/wp/v2/posts/1?_fields=title", "PUT", login | JSON, b'{"title": "\\u00f1"}', True)
    upload = build_upload("/wp-json/wp/v2/media?_fields=source_url", {}, "file", "compared.png", IMAGE)
    yield "editor", Request(upload.path, "POST", upload.headers | nonce_header, upload.body)
    for client, editor in zip(clients["visitor"], clients["editor"], strict=True):
        url = json.loads(editor.send(Request("/wp-json/wp/v2/media?per_page=1")).body)[0]["source_url"]
        client.variables["image"] = url[url.index("/wp-content/") :]
    yield from (("visitor", request) for request in _vary_request("{image}"))
    yield "editor", Request("/wp-json/wp/v2/tags?_fields=id", "POST", nonce_header | FORM, b"name=compared")


def list_drupal_requests(clients: Clients, password: str) -> Requests:
    """Yield requests for a Drupal with the standard profile and the modules jsonapi and basic_auth."""
    for editor in clients["editor"]:
        editor.send(build_form("/user/login", {"name": "admin", "pass": password, "form_id": "user_login_form"}))
    for client in clients["visitor"]:
        client.variables["styles"] = re.findall(r'href="(/sites/[^"]+\.css[^"]*)"', client.send(Request("/")).text)[
            0
        ].replace("&amp;", "&")
        client.send(Request("{styles}"))
    for path in ("/", "/jsonapi", "/rss.xml", "/core/misc/drupal.js", "{styles}"):
        yield from (("visitor", request) for request in _vary_request(path))
    for path in (
        *("/node", "/node/1", "/user/login", "/user/password", "/admin", "/search/node?keys=a", "/sitemap.xml"),
        *("/update.php", "/install.php", "/rebuild.php", "/core/install.php", "/core/CHANGELOG.txt", "/autoload.php"),
        *("/core/", "/sites/default/files/", "/sites/default/settings.php", "/core/core.services.yml"),
    ):
        yield "visitor", Request(path)
    for path in ("/", "/admin/content", "/admin/structure", "/node/add/page", "/admin/config/development/performance"):
        yield "editor", Request(path, headers=GZIP)
    login = {"Authorization": _encode_login("admin", password), "Content-Type": "application/vnd.api+json"}
    yield "api", Request("/jsonapi/user/user?fields[user--user]=name", headers=login)
    yield "api", Request("/jsonapi/node/page", "OPTIONS", login)
    yield "api", Request("/jsonapi/node/page", "POST", login, b'{"data": {"type": "node--page"}}', True)


def list_dokuwiki_requests(clients: Clients, password: str) -> Requests:
    for editor in clients["editor"]:
        editor.send(build_form("/doku.php", {"u": "admin", "p": password, "do": "login"}))
        editor.variables["token"] = re.findall(r"sectok=(\w+)", editor.send(Request("/start")).text)[0]
    for path in ("/", "/wiki/syntax", "/feed.php", "/_media/wiki/dokuwiki-128.png", "/lib/exe/css.php?t=dokuwiki"):
        yield from (("visitor", request) for request in _vary_request(path))
    for path in (
        *("/doku.php?id=wiki:welcome", "/_export/raw/wiki/syntax", "/_detail/wiki/dokuwiki-128.png", "/?do=search&q=a"),
        *(
            "/data/pages/wiki/syntax.txt",
            "/conf/users.auth.php",
            "/inc/init.php",
            "/VERSION",
            "/lib/tpl/dokuwiki/images/logo.png",
        ),
    ):
        yield "visitor", Request(path)
    yield "editor", build_form("/doku.php?sectok={token}", {"id": "compared", "wikitext": "Año", "do[save]": "1"})
    yield "editor", Request("/lib/exe/ajax.php?call=mediaupload&qqfile=compared.png&sectok={token}", "POST", {}, IMAGE)
    yield from (("editor", Request(path)) for path in ("/compared", "/compared?do=edit", "/_media/compared.png"))
    login = JSON | {"Authorization": _encode_login("admin", password)}
    for is_chunked in (False, True):
        yield "api", Request("/lib/exe/jsonrpc.php/core.getPage", "POST", login, b'{"page": "compared"}', is_chunked)


APPLICATIONS = {
    "wordpress": list_wordpress_requests,
    "drupal": list_drupal_requests,
    "dokuwiki": list_dokuwiki_requests,
}
