"""What migration plugins, hosting platforms and other project layouts produce is used safely, or refused by name."""

import gzip
import zipfile
from collections.abc import Iterable
from pathlib import Path

import pytest

from webha.formats.errors import ReleaseError
from webha.site.source.archive import find_application_root
from webha.site.source.composer import pack_project
from webha.site.transfer.dumps import prepare_dump
from webha.site.transfer.uploads import read_uploads_archive
from webha_node.site.apps import DRUPAL, PHP, WORDPRESS, App

from ..site.archives import write_tar
from .test_backups import DUMP, WP, list_sent, nest

CODE = (*WP[:-1], "wp-content/plugins/duplicator/installer/dup-installer/main.installer.php")
HASH = "20260101_shop_0123456789abcdef0123_20260101120000"
UPDRAFT = "backup_2026-01-01-1200_Shop_0123456789ab"


@pytest.fixture(params=["archive", "folder"])
def deploy(request, tmp_path):
    """A function that returns the files which the nodes get from a site_source with these names."""

    def list_deployed(names: Iterable[str], app: App) -> set[str]:
        if request.param == "archive":
            path = write_tar(tmp_path / "site.gz", dict.fromkeys(names, "a"))
        else:
            for name in names:
                (tmp_path / "site" / name).parent.mkdir(parents=True, exist_ok=True)
                (tmp_path / "site" / name).write_text("a")
            path = pack_project(tmp_path / "site", tmp_path / "cache", app)
        contents = find_application_root(path, app)
        files = {name for member, name in contents.members_with_paths if member.kind == "file"}
        return list_sent(contents, tmp_path) & files

    return list_deployed


def write_zip(path: Path, *names: str) -> Path:
    with zipfile.ZipFile(path, "w") as archive:
        for name in names:
            archive.writestr(name, "a")
    return path


def convert(tmp_path: Path, content: bytes) -> bytes:
    (tmp_path / "dump").write_bytes(content)
    return gzip.decompress(prepare_dump(tmp_path / "dump", tmp_path).path.read_bytes())


@pytest.mark.parametrize(
    "installer",
    [
        ("installer-backup.php", "dup-installer/main.installer.php", "dup-installer/dup-database__1.sql"),
        (f"{HASH}_installer-backup.php", "installer.php", f"{HASH}_archive.zip", "dup-installer-bootlog__1.txt"),
    ],
)
def test_installer_files_of_the_wordpress_duplicator_plugin_are_not_deployed(deploy, installer):
    assert deploy((*CODE, *installer), WORDPRESS) == set(CODE)


def test_sites_own_installer_php_is_deployed_if_it_is_not_from_the_duplicator_plugin(deploy):
    assert "installer.php" in deploy((*CODE, "installer.php"), WORDPRESS)


DRUPAL_7 = ("index.php", "includes/bootstrap.inc", "modules/system/system.module")
PUBLIC_HTML = ("public_html/index.php", "public_html/core/lib/Drupal.php", "vendor/autoload.php", "composer.json")


@pytest.mark.parametrize(
    ("names", "app", "message"),
    [
        (DRUPAL_7, DRUPAL, "is Drupal 7 or older, which is not supported: migrate"),
        (nest("home/public_html", DRUPAL_7), DRUPAL, "is Drupal 7 or older"),
        (nest("shop", PUBLIC_HTML), DRUPAL, "served from public_html/.*rename public_html to web"),
        (
            ("index.php", "wp-config.php", *nest("wp", CODE), "content/themes/a/style.css"),
            WORDPRESS,
            "plugins and themes in content.*copy the content of content into wp/wp-content",
        ),
        (("plugins/index.php", "plugins/a/a.php"), WORDPRESS, "UpdraftPlus.*unpack WordPress"),
        ((f"{UPDRAFT}-db.gz", f"{UPDRAFT}-plugins.zip", f"{UPDRAFT}-uploads2.zip"), WORDPRESS, "UpdraftPlus"),
    ],
)
def test_unsupported_site_version_or_layout_is_refused_with_a_specific_explanation(deploy, names, app, message):
    with pytest.raises(ReleaseError, match=message):
        deploy(names, app)


def test_drupal_7_can_still_be_deployed_as_plain_php(deploy):
    assert deploy(DRUPAL_7, PHP) == set(DRUPAL_7)


def test_composer_json_in_a_hosting_accounts_home_does_not_hide_the_drupal_site_in_public_html(deploy):
    site = ("index.php", "core/lib/Drupal.php", "vendor/autoload.php")
    assert deploy((*nest("public_html", site), "composer.json"), DRUPAL) == set(site)


READERS = {
    "site_source": lambda path: find_application_root(path, WORDPRESS),
    "files": read_uploads_archive,
    "database": lambda path: prepare_dump(path, path.parent / "cache"),
}
WPRESS = b"package.json".ljust(255, b"\0") + b"2".ljust(14, b"\0") + b"1790000000\0\0" + b".".ljust(4096, b"\0") + b"{}"


@pytest.mark.parametrize("option", READERS)
@pytest.mark.parametrize(
    ("content", "name"), [(WPRESS, "All-in-One WP Migration"), (b"<A><V>5.0.0</V><C>true</C></A>", "Duplicator")]
)
def test_proprietary_archive_of_a_wordpress_migration_plugin_is_refused_with_the_plugins_name(
    tmp_path, option, content, name
):
    (tmp_path / "backup").write_bytes(content)
    with pytest.raises(ReleaseError, match=f"file of {name}.*use the old site's folder"):
        READERS[option](tmp_path / "backup")


@pytest.mark.parametrize("option", READERS)
@pytest.mark.parametrize(
    ("name", "members"),
    [("renamed.zip", ("themes/index.php", "themes/a/a.php")), (f"{UPDRAFT}-others.zip", ("index.php", "cache/a"))],
)
def test_partial_updraftplus_backup_is_refused_with_the_plugins_name(tmp_path, option, name, members):
    with pytest.raises(ReleaseError, match="UpdraftPlus"):
        READERS[option](write_zip(tmp_path / name, *members))


def test_the_uploads_of_an_updraftplus_backup_are_imported(tmp_path):
    path = write_zip(tmp_path / f"{UPDRAFT}-uploads2.zip", "uploads/2026/a.jpg")
    assert read_uploads_archive(path).held.names == {"2026/a.jpg"}


def test_deflate64_zip_is_refused_as_unsupported_with_a_command_to_unpack_it(tmp_path):
    path = write_zip(tmp_path / "files.zip", "files/a.jpg")
    content = bytearray(path.read_bytes())
    content[8] = content[content.index(b"PK\x01\x02") + 10] = 9  # the method, in both headers
    path.write_bytes(content)
    with pytest.raises(ReleaseError, match=r"compressed with Deflate64.*7z x \S*files\.zip"):
        read_uploads_archive(path)


@pytest.mark.parametrize(
    ("folder", "names"),
    [
        ("files_live", {"2026/01/a.jpg", "b.jpg"}),
        ("./files_dev", {"b.jpg", "private/.htaccess", "private/c.pdf"}),
        (".", {"a.jpg", "2026/b.jpg", "uploads/c.pdf"}),
        (".", {"2026-01/b.jpg", "files/c.pdf"}),
    ],
)
def test_imported_uploads_keep_their_relative_paths(tmp_path, folder, names):
    assert (
        read_uploads_archive(write_tar(tmp_path / "f.gz", dict.fromkeys(nest(folder, names), "a"))).held.names == names
    )


@pytest.mark.parametrize(
    ("names", "message"),
    [
        (("files_live/a.jpg", "files_live/private/b.pdf"), "files_live/private, which Pantheon never serves"),
        (("./files/a.jpg", "./private/b.pdf"), "its top has files, private"),
        (("./uploads/2026/a.jpg", "./plugins/a/a.php"), "tar -C wp-content"),
        (("media/a.jpg",), r"only media: .* tar -C FOLDER -czf files\.tar\.gz \."),
    ],
)
def test_uploads_archive_that_may_contain_private_files_or_code_is_refused(tmp_path, names, message):
    with pytest.raises(ReleaseError, match=message):
        read_uploads_archive(write_tar(tmp_path / "f.gz", dict.fromkeys(names, "a")))


WP_MIGRATE_END = b"#\n# Add constraints back in and apply any alter data queries.\n#\n\n"
FOREIGN_KEY = b"ALTER TABLE `t`\nADD CONSTRAINT `k` FOREIGN KEY (`a`) REFERENCES `u` (`a`);\n"


@pytest.mark.parametrize(
    ("header", "footer"),
    [
        (b"/* DUPLICATOR-LITE (PHP BUILD MODE) MYSQL SCRIPT CREATED ON : 1 */\n", b"/* DUPLICATOR_MYSQLDUMP_EOF */\n"),
        (b"/* DUPLICATOR-PRO (PHP BUILD MODE) MYSQL SCRIPT CREATED ON : 1 */\n", b"/* DUPLICATOR_PRO_MYSQLDUMP_EOF */"),
        (b"# WordPress MySQL database migration\n", WP_MIGRATE_END),
        (b"# Datenbankmigration\n# Table Prefix: wp_\n# Post Types: post\n", WP_MIGRATE_END + FOREIGN_KEY * 200),
    ],
    ids=["Duplicator", "Duplicator Pro", "WP Migrate", "WP Migrate, translated, with many foreign keys"],
)
def test_database_dump_from_a_wordpress_migration_plugin_is_refused_as_incomplete_without_its_footer(
    tmp_path_factory, header, footer
):
    assert DUMP in convert(tmp_path_factory.mktemp("whole"), header + DUMP + footer)
    with pytest.raises(ReleaseError, match="is incomplete"):
        convert(tmp_path_factory.mktemp("cut"), header + DUMP)
