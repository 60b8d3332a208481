"""A real Apache answers the same whether it reads an upload from the brick or through the mount."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch
from urllib.parse import quote

import pytest

from webha.apache import host_values, virtual_hosts
from webha.apache.manifest import STATUS_HTPASSWD_PATH
from webha.apache.owner_rules import find_mount_rule
from webha.site import upload_links
from webha_node.gluster.verification import COMPLETE_MARKER_PATH
from webha_node.site import brick_root, htaccess, writable
from webha_node.site.apps import APPS
from webha_node.site.closure import get_local_marker
from webha_node.web.account import Account

from ..prepared import SECRETS
from .real_server import BRICK, VOLUME, WWW_DATA, Server, needs_apache, run_apache

pytestmark = needs_apache
Response = tuple[int, str, list[tuple[str, str]]]
WEBROOT = "/var/lib/webha/site/www"
WORDPRESS_BLOCK = r"""
# BEGIN WordPress
<IfModule mod_rewrite.c>
RewriteEngine On
RewriteRule .* - [E=HTTP_AUTHORIZATION:%{HTTP:Authorization}]
RewriteBase /
RewriteRule ^index\.php$ - [L]
RewriteCond %{REQUEST_FILENAME} !-f
RewriteCond %{REQUEST_FILENAME} !-d
RewriteRule . /index.php [L]
</IfModule>
# END WordPress
"""
# The ways in which plugins look for an image's WebP copy, and name it.
WEBP_RULES = [
    "RewriteCond %{REQUEST_FILENAME}.webp -f\nRewriteRule \\.jpg$ %{REQUEST_URI}.webp [T=image/webp,E=accept:1,L]",
    'RewriteCond "%{DOCUMENT_ROOT}/$1.webp" -f\nRewriteRule (.+\\.jpg)$ $1.webp [L]',
    "RewriteCond %{REQUEST_FILENAME} (.*)(\\.jpg)$\nRewriteCond %1%2\\.webp -f\nRewriteRule . %1%2\\.webp [L]",
    "RewriteCond %{REQUEST_FILENAME}.webp -s\nRewriteRule \\.jpg$ %{REQUEST_FILENAME}.webp [L]",
]
IF_WEBP = "RewriteEngine On\nRewriteCond %{HTTP_ACCEPT} image/webp\n"
ODD_NAMES = (
    "a b.jpg",
    "a?b.jpg",
    "a%3Fb.jpg",
    "a#b&c+d;e.jpg",
    "año 日本.png",
    "$1%1%{X}\\.jpg",
    "a\nb.jpg",
    "'\".css",
)


class Site:
    """A site whose volume and brick are two folders with hard links to the same files."""

    def __init__(self, server: Server, app: str) -> None:
        self.server, self.app = server, APPS[app]
        self.volume, self.brick = Path(f"{server.folder}{VOLUME}"), Path(f"{server.folder}{BRICK}")
        self.marker = server.write(str(COMPLETE_MARKER_PATH), "")
        self.url = f"/{self.app.uploads_url}"
        links = {name: f"{self.app.shared}/{target}" for name, target in self.app.links.items() if "." not in name}
        links |= {
            name: writable.get_volume_path(self.app, name, kind) for name, kind in self.app.extension_folders.items()
        }
        for name, target in links.items():
            (self.volume / target).mkdir(parents=True, exist_ok=True)
            (server.root / name).parent.mkdir(exist_ok=True)
            (server.root / name).symlink_to(self.volume / target)
        self.image = self.upload("2027/01/a.jpg", "photo")
        self.upload("2027/01/a.jpg.webp", "webp")
        self.set_rules("")

    def upload(self, name: str, text: str = "content") -> str:
        """Store a file, whose name is relative to the uploads, and return its URL."""
        url = os.path.normpath(f"{self.url}/{name}")
        self.server.publish(url, text)
        stored = Path(f"{self.server.root}{url}").resolve()
        copy = self.brick / stored.relative_to(self.volume)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.unlink(missing_ok=True)
        copy.hardlink_to(stored)
        os.utime(stored, (0, 1_700_000_000))  # Apache gives a file a weak ETag during its first second
        return quote(url)

    def set_rules(self, text: str) -> str:
        """Install a top-level .htaccess as a node does, and return the reason for using the mount, if any."""
        (self.server.root / ".htaccess").unlink(missing_ok=True)
        if adapted := htaccess.adapt_top_level_file(text, "", self.app):
            self.server.publish(".htaccess", adapted)
        with (
            patch.object(brick_root, "read_brick_path", lambda: self.brick),
            patch.object(brick_root, "APACHE_DIR", self.server.folder / "etc/apache2"),
            patch.object(writable, "read_folders", lambda _: self.app.extension_folders),
        ):
            brick_root.update_brick_root(self.volume, self.server.root, self.app)
        reason = brick_root.get_brick_root(self.server.root) / brick_root.MOUNT_REASON_FILE
        return reason.read_text() if reason.exists() else ""

    def request(self, url: str, **options: str) -> Response:
        status, body, headers = self.server.ask(url, **options)
        return (
            status,
            body,
            sorted((name, "" if name in ("Date", "Expires") else value) for name, value in headers.items()),
        )

    def compare(self, url: str, **options: str) -> Response:
        """Return the response, which must not depend on whether the brick may be read."""
        with _hide(self.marker):
            through_mount = self.request(url, **options)
        assert self.request(url, **options) == through_mount, url
        return through_mount

    def compare_without_mount(self, url: str, **options: str) -> Response:
        """Return the response, which the brick alone must give as well."""
        expected = self.compare(url, **options)
        with _hide(self.volume):
            assert self.request(url, **options) == expected, url
        return expected


@contextmanager
def _hide(path: Path) -> Iterator[None]:
    hidden = path.rename(path.with_name("hidden"))
    try:
        yield
    finally:
        hidden.rename(path)


@contextmanager
def serve_site(app: str = "wordpress", **settings: object) -> Iterator[Site]:
    with run_apache(app=app, **settings) as server:
        yield Site(server, app)


@pytest.fixture(scope="module", params=["drupal", "wordpress", "bedrock", "php"])
def any_site(request: pytest.FixtureRequest) -> Iterator[Site]:
    with serve_site(request.param) as site:
        yield site


@pytest.fixture(scope="module")
def shared_wordpress() -> Iterator[Site]:
    with serve_site() as site:
        yield site


@pytest.fixture
def wordpress(shared_wordpress: Site) -> Iterator[Site]:
    yield shared_wordpress
    shared_wordpress.upload(".htaccess", "")
    (shared_wordpress.server.root / "wp-content/.htaccess").unlink(missing_ok=True)
    shutil.rmtree(shared_wordpress.server.folder / "etc/apache2/conf-enabled", ignore_errors=True)
    shared_wordpress.set_rules("")


def test_public_uploads_with_any_name_are_served_without_the_mount(any_site: Site) -> None:
    for name in ("css/css_Qed-H2_n.css", "builder/fonts/a.woff2", "a/b/c/d/e/f/g/h.pdf", "no-extension", *ODD_NAMES):
        for url in (any_site.upload(name), f"{any_site.upload(f'in-{name}/a.jpg')}?v=1%3F"):
            assert any_site.compare_without_mount(url)[:2] == (200, "content"), url
    for spelling in ("/2027//01/a.jpg", "/2027/x/../01/./a.jpg", "/2027/01/%61%2Ejpg"):
        assert any_site.compare_without_mount(any_site.url + spelling)[:2] == (200, "photo")


@pytest.mark.parametrize(("kind", "content_type"), [("css", "text/css"), ("js", "text/javascript")])
def test_drupal_aggregate_is_sent_as_its_compressed_copy(any_site: Site, kind: str, content_type: str) -> None:
    url = any_site.upload(f"{kind}/{kind}_a-1.{kind}", "plain")
    any_site.upload(f"{kind}/{kind}_a-1.{kind}.gz", "packed")
    _, body, headers = any_site.compare_without_mount(f"{url}?delta=0", Accept_Encoding="gzip, br")
    is_drupal = any_site.app.name == "drupal"
    assert (body, dict(headers)["Content-Type"]) == ("packed" if is_drupal else "plain", content_type)
    assert ({("Content-Encoding", "gzip"), ("Vary", "Accept-Encoding")} <= set(headers)) is is_drupal
    assert any_site.compare(url, Accept_Encoding="br, gzip;q=0")[1] == "plain"


def test_ranges_and_conditional_requests_get_the_same_answers_from_the_brick(any_site: Site) -> None:
    headers = dict(any_site.request(any_site.image)[2])
    for options, expected in [
        ({"Range": "bytes=1-2"}, 206),
        ({"Range": "bytes=99-"}, 416),
        ({"Range": "bytes=1-2", "If_Range": '"other"'}, 200),
        ({"If_None_Match": headers["ETag"]}, 304),
        ({"If_Modified_Since": headers["Last-Modified"]}, 304),
        ({"If_Match": '"other"'}, 412),
        ({"method": "HEAD"}, 200),
        ({"method": "DELETE"}, 405),
        ({"scheme": "http"}, 200),
    ]:
        assert any_site.compare_without_mount(any_site.image, **options)[0] == expected, options


def test_scripts_dot_files_and_private_folders_stay_closed_on_the_brick(any_site: Site) -> None:
    names = ["a.php", "a.PHP", "a.php.jpg", "a.phar", "a.sql.gz", ".env", ".git/a.jpg", "a/.b/c.jpg"]
    if any_site.app.name == "drupal":
        names += ["private/a.jpg", "config_x/a.txt", "php/a.txt", "../settings.php", "../private/a.jpg"]
    if any_site.app.family == "wordpress":
        names += ["../wflogs/a.jpg", "../updraft/a.zip"]
    for name in names:
        assert any_site.compare(any_site.upload(name, "secret"))[0] == 403, name
    for suffix in (
        "/2027/",
        "/2027",
        "/a.php/b.jpg",
        "/2027/01/a.jpg/b",
        "/%2egit/a.jpg",
        "/.git%2Fa.jpg",
        "/a.php%00",
    ):
        assert "secret" not in any_site.compare(any_site.url + suffix)[1], suffix


@pytest.mark.parametrize("rules", ["deny from all", "Require ip 192.0.2.1", "RewriteEngine On\nRewriteRule ^ - [F]"])
def test_new_denial_in_a_parent_folder_applies_to_the_next_request(any_site: Site, rules: str) -> None:
    for folder in ("paid", "pa?id", "pa id%20", "pa\nid"):
        url = any_site.upload(f"{folder}/2027/01/book.pdf")
        any_site.upload(f"{folder}/.htaccess", "")
        assert any_site.compare_without_mount(url)[0] == 200
        any_site.upload(f"{folder}/.htaccess", rules)
        assert any_site.compare_without_mount(url)[0] == 403


def test_file_that_is_missing_empty_or_a_link_on_the_brick_is_read_through_the_mount(any_site: Site) -> None:
    url, copy = any_site.upload("healing.jpg"), any_site.brick / any_site.app.uploads / "healing.jpg"
    for create in (copy.touch, lambda: copy.symlink_to("2027/01/a.jpg"), lambda: None):
        copy.unlink()
        create()
        assert any_site.compare(url)[:2] == (200, "content")
    assert any_site.compare(f"{any_site.url}/styles/new.jpg")[1] == "the site"


def test_brick_is_read_only_while_it_is_marked_as_complete(any_site: Site) -> None:
    any_site.server.publish(f"{any_site.url}/stale.jpg", "new")
    any_site.server.write(f"{BRICK}/{any_site.app.uploads}/stale.jpg", "old")
    assert any_site.request(f"{any_site.url}/stale.jpg")[1] == "old"
    with _hide(any_site.marker):
        assert any_site.request(f"{any_site.url}/stale.jpg")[1] == "new"


@pytest.mark.parametrize("block", ["", WORDPRESS_BLOCK])
@pytest.mark.parametrize("webp_rules", WEBP_RULES)
def test_headers_expiry_and_webp_rules_of_a_plugin_apply_without_the_mount(
    wordpress: Site, webp_rules: str, block: str
) -> None:
    headers = (
        'ExpiresActive On\nExpiresByType image/webp "access plus 1 hour"\n'
        '<FilesMatch "\\.webp$">\nHeader set X-Plugin 1\n</FilesMatch>'
    )
    assert wordpress.set_rules(f"{headers}\n{IF_WEBP}{webp_rules}\n{block}".replace("\n", "\r\n")) == ""
    assert wordpress.compare_without_mount(wordpress.image)[1] == "photo"
    _, body, received = wordpress.compare_without_mount(wordpress.image, Accept="image/webp")
    assert body == "webp"
    assert {("X-Plugin", "1"), ("Cache-Control", "max-age=3600")} <= set(received)


@pytest.mark.parametrize("folder", ["wp-content", "wp-content/uploads"])
@pytest.mark.parametrize("target", ["$0.webp", "%{REQUEST_URI}.webp"])
def test_inherited_rewrite_rules_keep_their_effect(wordpress: Site, folder: str, target: str) -> None:
    wordpress.upload(".htaccess", "")
    wordpress.server.publish(f"{folder}/.htaccess", "RewriteEngine On\nRewriteOptions Inherit\n")
    wordpress.set_rules(f"{IF_WEBP}RewriteRule .+\\.jpg$ {target} [L]\n")
    assert wordpress.compare(wordpress.image, Accept="image/webp")[1] == "webp"


@pytest.mark.parametrize("rules", ["", f"Header set X-Plugin 1\n{WORDPRESS_BLOCK}"])
def test_converted_images_and_cache_folders_are_served_without_the_mount(wordpress: Site, rules: str) -> None:
    wordpress.server.publish("wp-content/plugins/webp-converter-for-media/readme.txt", "")
    wordpress.set_rules(rules)
    wordpress.upload("../uploads-webpc/uploads/b.png.webp", "converted")
    assert wordpress.compare_without_mount(wordpress.upload("b.png"), Accept="image/webp")[1] == "converted"
    assert wordpress.compare_without_mount(wordpress.upload("../cache/min/a.css"))[1] == "content"


@pytest.mark.parametrize(
    ("rules", "status"),
    [
        ("Require ip 192.0.2.1", 403),
        ("AuthType Basic\nAuthName x\nAuthUserFile /dev/null\nRequire valid-user", 401),
        ('<FilesMatch "\\.jpg$">\nRequire all denied\n</FilesMatch>', 403),
        ("RewriteEngine On\nRewriteCond %{HTTP_REFERER} !example\nRewriteRule \\.jpg$ - [F]", 403),
        ("RewriteEngine On\nRewriteCond %{DOCUMENT_ROOT}/index.php -f\nRewriteRule \\.jpg$ - [G]", 410),
        ("RewriteEngine On\nRewriteRule ^(.*)$ https://cdn.example/$1 [R=302,L]", 302),
        ("RedirectMatch 403 \\.jpg$", 403),
    ],
)
def test_denials_and_redirects_above_the_uploads_apply_without_the_mount(
    wordpress: Site, rules: str, status: int
) -> None:
    wordpress.set_rules(rules)
    assert wordpress.compare_without_mount(wordpress.image)[0] == status
    wordpress.server.publish("wp-content/.htaccess", rules)
    wordpress.set_rules("")
    assert wordpress.compare_without_mount(wordpress.image)[0] == status


def test_browsers_do_not_keep_a_temporary_redirect_of_an_upload(wordpress: Site) -> None:
    wordpress.set_rules("RewriteEngine On\nRewriteRule \\.jpg$ /wp-login.php [R=302,L]")
    status, _, headers = wordpress.compare(wordpress.image)
    assert (status, {"Cache-Control", "Expires"} & dict(headers).keys()) == (302, set())


def test_script_that_guards_the_uploads_runs_in_the_document_root(wordpress: Site) -> None:
    wordpress.server.publish("guard.php", "<?php echo getcwd(), ' ', $_GET['file'];")
    wordpress.set_rules("RewriteEngine On\nRewriteRule ^wp-content/uploads/(.*) guard.php?file=$1 [L]")
    assert wordpress.compare_without_mount(wordpress.image)[1] == f"{wordpress.server.root} 2027/01/a.jpg"


@pytest.mark.parametrize(
    "rules",
    [
        "RewriteRule \\.jpg$ /guard.php?file=%{REQUEST_FILENAME} [L]",
        "RewriteRule \\.jpg$ /guard.php [E=FILE:%{SCRIPT_FILENAME},L]",
        "RewriteCond %{REQUEST_FILENAME} (.*)jpg$\nRewriteRule . /guard.php?file=%1 [L]",
        "RewriteCond %{REQUEST_FILENAME} /www/wp-content/\nRewriteRule . - [F]",
        "RewriteCond %{REQUEST_FILENAME} ^/.*/site/[^/-]+/wp-content\nRewriteRule . - [F]",
        "RewriteRule \\.jpg$ %{DOCUMENT_ROOT}/guard.php [L]",
        '<If "%{REQUEST_FILENAME} =~ m#/www/#">\nRequire all denied\n</If>',
        "<Files a.jpg>\nRewriteRule /www/ - [F]\n</Files>",
    ],
)
def test_rule_that_depends_on_the_path_of_the_file_selects_the_mount_and_is_named(wordpress: Site, rules: str) -> None:
    wordpress.server.publish("guard.php", "<?php echo $_GET['file'] ?? $_SERVER['REDIRECT_FILE'] ?? '';")
    reason = wordpress.set_rules(f"RewriteEngine On\n{rules}")
    assert reason.strip().removeprefix(".htaccess has the rule ") in rules.splitlines()
    assert wordpress.compare(wordpress.image)[1] != "photo"


def test_linked_htaccess_is_not_copied_and_selects_the_mount(wordpress: Site) -> None:
    wordpress.upload("rules", "Require all denied")
    (wordpress.server.root / "wp-content/.htaccess").symlink_to("uploads/rules")
    assert wordpress.set_rules("").startswith("wp-content/.htaccess is a link")
    assert not (brick_root.get_brick_root(wordpress.server.root) / "wp-content/.htaccess").exists()
    assert wordpress.compare(wordpress.image)[0] == 403


def test_hand_made_configuration_for_the_document_root_selects_the_mount(wordpress: Site) -> None:
    path = wordpress.server.write("/etc/apache2/conf-enabled/own.conf", f"<Directory {wordpress.server.root}/x>")
    assert wordpress.set_rules("").startswith(f"{path} names")


@pytest.mark.parametrize(
    ("rules", "status", "needs_mount"),
    [
        (
            "<Location />\nAuthType Basic\nAuthName x\nAuthUserFile /dev/null\nRequire valid-user\n</Location>",
            401,
            False,
        ),
        ("RewriteRule ^/wp-content/ - [F]", 403, False),
        ("Redirect 301 /wp-content/uploads/2027 https://cdn.example/", 301, False),
        (f"Alias /docs /srv/docs\n<Directory {WEBROOT}/wp-admin>\nRequire all denied\n</Directory>", 200, False),
        (f"<Directory {WEBROOT}/wp-content/uploads/2027/>\nRequire all denied\n</Directory>", 403, True),
        ('<DirectoryMatch "/www/.*/2027">\nRequire all denied\n</DirectoryMatch>', 403, True),
        (
            f"RewriteRule /a.jpg$ /members/a.jpg [PT]\n<Directory {WEBROOT}/members>\nRequire all denied\n</Directory>",
            403,
            True,
        ),
        ("Alias /wp-content/uploads/2027 /srv/archive", 403, True),
    ],
)
def test_apache_rules_apply_to_uploads(tmp_path: Path, rules: str, status: int, needs_mount: bool) -> None:
    assert find_mount_rule(rules, WEBROOT, ["wp-content/uploads"]) == (rules.splitlines()[0] if needs_mount else None)
    (tmp_path / "rules.conf").write_text(rules)
    with serve_site(apache_rules=str(tmp_path / "rules.conf")) as site:
        site.server.publish("members/a.jpg", "secret")
        site.set_rules("")
        assert (site.compare if needs_mount else site.compare_without_mount)(site.image)[0] == status


def test_owner_can_choose_the_mount_for_a_path(tmp_path: Path) -> None:
    (tmp_path / "rules.conf").write_text("SetEnvIf Request_URI /live/ WEBHA_USE_MOUNT")
    with serve_site(apache_rules=str(tmp_path / "rules.conf")) as site:
        site.server.publish(f"{site.url}/live/a.json", "new")
        site.server.write(f"{BRICK}/{site.app.uploads}/live/a.json", "old")
        assert site.compare(f"{site.url}/live/a.json")[1] == "new"


def test_staging_password_and_the_check_of_links_apply_on_the_brick(monkeypatch: pytest.MonkeyPatch) -> None:
    # The test server has one site, so give it the rules of a staging site with its own account.
    build_host, build_php = host_values.build_virtual_host, virtual_hosts.build_site_php
    monkeypatch.setattr(
        host_values,
        "build_virtual_host",
        lambda *values: replace(build_host(*values), staging_users=STATUS_HTPASSWD_PATH),
    )
    monkeypatch.setattr(
        virtual_hosts,
        "build_site_php",
        lambda data, **options: replace(build_php(data, **options), account=Account("test")),
    )
    password = SECRETS["WEBHA_STATUS_PAGE_PASSWORD"]
    with serve_site(server_name="staging.example.org") as site:
        site.upload(".htaccess", "Require all granted")
        assert site.compare_without_mount(site.image)[0] == 401
        assert site.compare_without_mount(site.image, password=password)[:2] == (200, "photo")
        secret = site.server.write("/other-site/secret.jpg", "secret")
        for root in (site.volume, site.brick):
            for name, target in (("file.jpg", secret), ("folder", secret.parent)):
                (link := root / site.app.uploads / name).symlink_to(target)
                os.lchown(link, WWW_DATA.pw_uid, WWW_DATA.pw_gid)
        for name in ("file.jpg", "folder/secret.jpg"):
            assert site.compare(f"{site.url}/{name}", password=password)[0] == 403


def test_single_sites_link_to_a_file_of_root_is_named_and_then_refused(wordpress: Site, monkeypatch) -> None:
    settings = wordpress.server.write("/settings.txt", "marker")
    for root in (wordpress.volume, wordpress.brick):
        for name, owner in (("by-site\n.txt", WWW_DATA.pw_uid), ("by-root.txt", 0)):
            (link := root / wordpress.app.uploads / name).symlink_to(settings)
            os.lchown(link, owner, owner)
    assert [wordpress.compare(f"{wordpress.url}/{name}.txt")[0] for name in ("by-site%0A", "by-root")] == [403, 200]
    monkeypatch.setattr(upload_links, "APACHE_DIR", wordpress.server.folder)
    fact, named = upload_links.ForeignLinks(), []
    for configuration in ("of an earlier version", "SymLinksIfOwnerMatch"):
        wordpress.server.write("/sites-enabled/webha.conf", configuration)
        script = fact.command(str(wordpress.volume), str(wordpress.brick), (wordpress.app.uploads, "missing"))
        named.append(fact.process(subprocess.check_output(("sh", "-c", script), text=True).splitlines()))
    assert named == [(f"{wordpress.volume / wordpress.app.uploads}/by-site?.txt -> {settings}",), ()]


def test_closed_site_serves_only_the_nodes_own_checks(wordpress: Site) -> None:
    marker, visitor = wordpress.server.write(str(get_local_marker(VOLUME)), ""), {"X-Forwarded-For": "192.0.2.1"}
    try:
        paths = ("/", wordpress.image, "/.well-known/acme-challenge/missing")
        assert [wordpress.request(path, **visitor)[0] for path in paths] == [503] * 3
        assert wordpress.request(wordpress.image)[0] == 200
    finally:
        marker.unlink()


@pytest.mark.parametrize("rule", ["Header set Content-Disposition attachment", "ForceType application/octet-stream"])
def test_page_among_the_uploads_stays_a_download_and_unindexed_if_its_htaccess_says_so(
    wordpress: Site, rule: str
) -> None:
    wordpress.upload(
        "forms/.htaccess", f'<IfModule mod_headers.c>\n  {rule}\nHeader set X-Robots-Tag "noindex"\n</IfModule>'
    )
    protected, other = (dict(wordpress.compare(wordpress.upload(name))[2]) for name in ("forms/1/a.SVG", "b.svg"))
    assert (protected["Content-Disposition"], protected["X-Robots-Tag"]) == ("attachment", "noindex")
    assert not {"Content-Disposition", "X-Robots-Tag"} & other.keys()
