"""A real Apache answers the same with a compressed copy of a style sheet or script as with its original."""

import gzip
import http.client
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from tempfile import mkdtemp
from types import SimpleNamespace

import pytest

from webha.apache.owner_rules import can_use_compressed_roots
from webha_node.site import compressed_roots, compression, htaccess, layout, php_sources
from webha_node.site.apps import APPS

from .real_server import Server, needs_apache, run_apache
from .test_uploads import WEBROOT, WORDPRESS_BLOCK

pytestmark = [needs_apache, pytest.mark.skipif(not shutil.which("brotli"), reason="needs Debian's package brotli")]
FOLDER = "wp-content/themes/a"
SCRIPT, STYLE, TEXT = f"/{FOLDER}/js/app.js", f"/{FOLDER}/style.css", "let a = 1;\n" * 100
FILES = {"index.php": "the site", SCRIPT[1:]: TEXT, STYLE[1:]: TEXT, f"{FOLDER}/js/other.js": "other"}
OWNER_RULES = f"""
Redirect 301 /{FOLDER}/moved.js /elsewhere.js
RedirectMatch gone /gone\\.js$
<Location /{FOLDER}/office.js>
    Require ip 192.0.2.1
</Location>
<FilesMatch "\\.css$">
    Header set X-Owner style
</FilesMatch>
"""


class Site:
    """A site whose DocumentRoot is a directory of links to a release, as on a node."""

    def __init__(self, server: Server) -> None:
        self.server, self.release = server, Path()
        shutil.rmtree(server.root)

    def switch(self, files: dict[str, str]) -> None:
        """Serve a new release with these files in addition to FILES."""
        self.release = Path(mkdtemp(dir=self.server.root.parent))
        self.release.chmod(0o755)
        for name, text in (FILES | files).items():
            path = self.release / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(htaccess.adapt_top_level_file(text, "", APPS["wordpress"]) if name == ".htaccess" else text)
            os.utime(path, (0, 1_700_000_000))
        links = Path(f"{self.release}-links")
        links.mkdir()
        for entry in self.release.iterdir():
            (links / entry.name).symlink_to(entry)
        compressed_roots.withdraw_outdated_copies(self.server.root, links)
        layout.replace_symlink(self.server.root, str(links))

    def install(self, files: dict[str, str]) -> None:
        self.switch(files)
        compressed_roots.update_copies(self.server.root)

    def get(self, url: str, accepted: str = "gzip, br", **headers: str) -> tuple[int, bytes, dict[str, str]]:
        connection = http.client.HTTPConnection("127.0.0.1", self.server.ports["http"], timeout=60)
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        connection.request("GET", url, headers={"Accept-Encoding": accepted, **headers})
        response = connection.getresponse()
        body = response.read()
        connection.close()
        return response.status, body, {name: ", ".join(response.headers.get_all(name)) for name in response.headers}

    def compare(self, url: str) -> tuple[int, str | None]:
        """Return the status and the coding of a response that must otherwise be the same as without compression."""
        (status, body, headers), (plain_status, plain_body, plain_headers) = self.get(url), self.get(url, "identity")
        coding = headers.pop("Content-Encoding", None)
        if coding:
            assert "Accept-Encoding" in headers["Vary"]
            body = subprocess.run(
                (coding.replace("br", "brotli"), "-d"), input=body, capture_output=True, check=True
            ).stdout
        for fields in (headers, plain_headers):
            for name in ("Date", "ETag", "Content-Length", "Vary"):
                fields.pop(name, None)
            fields["Expires"] = str("Expires" in fields)
        assert (status, body, headers) == (plain_status, plain_body, plain_headers)
        return status, coding


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    rules = tmp_path_factory.mktemp("rules") / "site.conf"
    rules.write_text(OWNER_RULES)
    with run_apache(app="wordpress", apache_rules=str(rules)) as server:
        yield Site(server)


@pytest.mark.parametrize(
    ("accepted", "coding"),
    [
        *(("gzip, deflate, br, zstd", "br"), ("BR;q=0.5", "br"), ("gzip", "gzip"), ("br;q=0, gzip", "gzip")),
        *(("br; q=0.000,gzip;q=1.0", "gzip"), ("br;q=0, gzip;q=0", None), ("identity", None), ("brave", None)),
    ],
)
def test_visitor_gets_brotli_or_else_gzip_if_it_is_accepted(site, accepted, coding):
    site.install({})
    status, body, headers = site.get(SCRIPT, accepted)
    assert (status, headers.get("Content-Encoding")) == (200, coding)
    assert coding == "br" or (gzip.decompress(body) if coding else body) == TEXT.encode()


def test_copy_has_the_type_and_lifetime_of_its_original(site):
    site.install({f"{FOLDER}/a.css.mjs": TEXT})
    for url in (SCRIPT, f"{STYLE}?ver=1", f"/{FOLDER}/a.css.mjs"):
        assert site.compare(url) == (200, "br")


def test_each_coding_has_its_own_validator_and_ranges(site):
    site.install({})
    _, body, headers = site.get(SCRIPT)
    assert len({site.get(SCRIPT, coding)[2]["ETag"].split("-")[1] for coding in ("br", "gzip", "identity")}) == 3
    assert site.get(SCRIPT, If_None_Match=headers["ETag"])[0] == 304
    assert site.get(SCRIPT, If_Modified_Since=headers["Last-Modified"])[0] == 304
    assert site.get(SCRIPT, "gzip", If_None_Match=headers["ETag"])[0] == 200
    assert site.get(SCRIPT, Range="bytes=2-5", If_Range=headers["ETag"])[:2] == (206, body[2:6])
    status, _, headers = site.get(SCRIPT, Range="bytes=5000-")
    assert (status, headers.get("Content-Encoding")) == (416, None)


@pytest.mark.parametrize("folder", ["", f"{FOLDER}/"])
@pytest.mark.parametrize(
    ("rules", "expected"),
    [
        ('<FilesMatch "\\.js$">\nHeader set X-Kind script\n</FilesMatch>', (200, "br")),
        ('ExpiresActive On\nExpiresByType text/javascript "access plus 1 year"', (200, "br")),
        ("AddType application/javascript .js\nAddCharset utf-8 .js", (200, "br")),
        ("AddOutputFilterByType DEFLATE text/javascript", (200, "br")),
        ("RewriteEngine On\nRewriteRule js/app - [E=SEEN:1]\nHeader set X-Seen yes env=SEEN", (200, "br")),
        (WORDPRESS_BLOCK + "Header set X-Kind any", (200, "br")),
        ("<Files app.js>\nRequire all denied\n</Files>", (403, None)),
        ("RewriteEngine On\nRewriteRule ^(wp-content/themes/a/)?js/app\\.js$ - [F]", (403, None)),
        (f"RewriteEngine On\nRewriteRule app\\.js$ {SCRIPT}.lock [L]", (200, None)),
        ("RedirectMatch 302 app\\.js$ /new.js", (302, None)),
        # These have no copies.
        ("RewriteEngine On\nRewriteCond %{REQUEST_FILENAME}.lock -f\nRewriteRule ^ - [F]", (403, None)),
        ("SetEnvIf Request_URI app no-gzip", (200, None)),
    ],
)
def test_htaccess_rule_has_the_same_effect_with_compression(site, folder, rules, expected):
    site.install({f"{folder}.htaccess": rules, f"{SCRIPT[1:]}.lock": ""})
    assert site.compare(SCRIPT) == expected


@pytest.mark.parametrize("folder", ["", f"{FOLDER}/"])
def test_rewrite_rule_with_a_relative_target_finds_its_file(site, folder):
    site.install({f"{folder}.htaccess": "RewriteEngine On\nRewriteRule (.*)app\\.js$ $1other.js [L]"})
    assert site.compare(SCRIPT)[0] == 200
    assert site.get(SCRIPT, "identity")[1] == b"other"


def test_built_in_rules_and_apache_rules_apply_to_copies(site):
    denied = ("vendor/a.js", f"{FOLDER}/office.js", f"{FOLDER}/a.php.js", f"{FOLDER}/source.js", f"{FOLDER}/.git/a.js")
    site.install(
        dict.fromkeys(
            (*denied, f"{FOLDER}/moved.js", f"{FOLDER}/gone.js", f"{php_sources.LINK_NAME}/{FOLDER}/source.js"), TEXT
        )
    )
    assert [site.compare(f"/{name}") for name in denied] == [(403, None)] * len(denied)
    assert site.compare(f"/{FOLDER}/moved.js") == (301, None)
    assert site.compare(f"/{FOLDER}/gone.js") == (410, None)
    assert site.get(STYLE)[2].items() >= {"X-Owner": "style", "Content-Encoding": "br"}.items()


def test_copies_have_no_urls_and_the_owners_compressed_files_are_not_used(site):
    site.install({f"{SCRIPT[1:]}.gz": "old", f"{SCRIPT[1:]}.br": "old"})
    assert site.compare(SCRIPT) == (200, "br")
    assert site.get(f"{SCRIPT}.br")[1] == b"old"
    assert site.get(f"/../www-br{SCRIPT}")[0] == 400
    assert site.get(f"{STYLE}.br", "br")[1] == b"the site"


def test_unreadable_files_and_links_get_no_copies(site):
    site.switch({})
    (site.release / SCRIPT[1:]).chmod(0o600)
    (site.release / FOLDER / "link.css").symlink_to("style.css")
    (site.release / FOLDER / "linked").symlink_to("js")
    compressed_roots.update_copies(site.server.root)
    urls = (SCRIPT, f"/{FOLDER}/link.css", f"/{FOLDER}/linked/other.js")
    assert [site.compare(url) for url in urls] == [(403, None), (200, None), (200, None)]


def test_new_release_is_served_at_once_and_only_its_changes_are_compressed(site):
    site.install({f"{FOLDER}/old/removed.js": TEXT})
    copies = compressed_roots.get_compressed_root(site.server.root, "br")
    inode = (copies / STYLE[1:]).stat().st_ino
    site.switch({SCRIPT[1:]: TEXT.replace("1", "2")})  # of the same size and time
    assert compressed_roots.is_update_due(site.server.root)
    assert site.compare(SCRIPT) == (200, None)
    compressed_roots.update_copies(site.server.root)
    assert site.compare(SCRIPT) == (200, "br")
    assert (copies / STYLE[1:]).stat().st_ino == inode
    assert not (copies / FOLDER / "old").exists()


def test_denial_added_by_hand_applies_at_once_and_an_edit_after_the_next_check(site):
    site.install({})
    (site.release / FOLDER / "js/.htaccess").write_text("Require all denied")
    assert site.compare(SCRIPT) == (403, None)
    (site.release / STYLE[1:]).write_text("edited")
    compressed_roots.update_copies(site.server.root)
    assert site.compare(STYLE) == (200, "br")


def test_interrupted_update_leaves_no_wrong_copy_for_a_rollback(site, monkeypatch):
    site.install({})
    with monkeypatch.context() as patch:
        patch.setitem(compressed_roots.COMMANDS, "gzip", ("false",))
        with pytest.raises(subprocess.CalledProcessError):
            site.install({SCRIPT[1:]: "new"})
    assert site.compare(SCRIPT) == (200, None)
    site.install({})
    assert site.compare(SCRIPT) == (200, "br")


def test_unit_is_started_only_while_an_update_is_due(site, monkeypatch):
    monkeypatch.setattr(compression.webroot, "get_document_root", lambda _: site.server.root)
    commands = []
    site.install({})
    site.switch({})
    for _ in range(2):
        compression.start_unit_if_due("/site", "a.timer", lambda *argv: commands.append(argv) or SimpleNamespace())
        compression.main(compression.Values("/site"))
    assert [command[-1] for command in commands] == ["compress"]
    assert site.compare(SCRIPT) == (200, "br")


@pytest.mark.parametrize(
    "rules",
    [
        f"<Directory {WEBROOT}/wp-content/themes>\nRequire all denied\n</Directory>",
        "Alias /static /srv/static",
        "ProxyPass /static http://192.0.2.1/",
        "Include /etc/apache2/own.conf",
        "AddOutputFilterByType SUBSTITUTE;DEFLATE text/css",
        "AddHandler server-parsed .js",
        "SetEnv no-gzip 1",
    ],
)
def test_apache_rules_that_could_miss_a_copy_turn_the_copies_off(rules):
    assert not can_use_compressed_roots(rules, WEBROOT)
