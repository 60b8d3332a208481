"""Backups from hosting providers, and other archives that hold more than one part of a site."""

import gzip
import io
import tarfile
import zipfile

import pytest

from webha.formats import archive_listing, normalized_tar
from webha.formats.archive_reader import iter_members
from webha.formats.errors import ReleaseError
from webha.site.source.archive import find_application_root
from webha.site.source.composer import pack_project
from webha.site.transfer import dumps
from webha.site.transfer.uploads import read_uploads_archive
from webha_node.site.apps import DRUPAL, PHP, WORDPRESS

TABLE = b"CREATE TABLE t (a text);\nINSERT INTO t VALUES ('%s');\n"
DUMP = TABLE % b"a row"
WP = ("index.php", "wp-settings.php", "wp-admin/index.php", "wp-includes/version.php", "wp-content/uploads/2026/a.jpg")
FIXTURE = ("core/tests/a/index.php", "core/tests/a/core/lib/Drupal.php", "core/tests/a/sites/default/files/b.txt")
CORE = ("index.php", "core/lib/Drupal.php", "core/tests/a.sql", "sites/default/settings.php", *FIXTURE)


def nest(folder, names):
    return tuple(f"{folder}/{name}" for name in names)


HOSTING_FILES = (
    "homedir/mail/a/cur/1",
    "homedir/.ssh/id_rsa",
    "ssl/private/site.key",
    "mysql.sql",
    "mysql/roundcube.sql",
)
CPANEL = nest("backup-1", (*nest("homedir/public_html", WP), *HOSTING_FILES, "mysql/user_wp.sql"))
PROJECT = (*nest("web", CORE), "composer.json", "vendor/autoload.php")
DRUSH = ("MANIFEST.yml", "code/composer.json", "database/database.sql", "files/2026/a.jpg")


@pytest.fixture(params=["tar", "dotted tar", "zip"])
def pack(request, tmp_path):
    def write_archive(names):
        path, contents = tmp_path / "backup", {name: DUMP if name.endswith(".sql") else b"a" for name in names}
        if request.param == "zip":
            with zipfile.ZipFile(path, "w") as archive:
                for name, content in contents.items():
                    archive.writestr(name, content)
            return path
        with tarfile.open(path, "w:gz") as archive:
            for name, content in contents.items():
                info = tarfile.TarInfo(f"./{name}" if request.param == "dotted tar" else name)
                info.size = len(content)
                archive.addfile(info, io.BytesIO(content))
        return path

    archive_listing.print_selection.cache_clear()
    return write_archive


def list_sent(contents, tmp_path):
    with tarfile.open(normalized_tar.normalize_archive(contents, tmp_path, "sent.tar")) as archive:
        return {name.partition("/")[2] for name in archive.getnames()}


@pytest.mark.parametrize(
    ("names", "app", "code"),
    [
        (CPANEL, WORDPRESS, WP),
        ((*nest("public_html", (*CORE, "vendor/a")), "site.sql"), DRUPAL, (*CORE, "vendor/a")),
        ((*nest("code", PROJECT), *DRUSH), DRUPAL, PROJECT),
        (("www/index.php", "www/admin/index.php", "mail/1"), PHP, ("index.php", "admin/index.php")),
        ((*nest("web", WP), "ssl/a.key", "backup/db.sql"), WORDPRESS, WP),
    ],
)
def test_only_the_sites_code_is_deployed_from_a_hosting_backup(pack, tmp_path, capsys, *, names, app, code):
    uploads_in_code = {WP[-1], FIXTURE[-1], f"web/{FIXTURE[-1]}"}
    assert list_sent(find_application_root(pack(names), app), tmp_path) == set(code) - uploads_in_code
    assert f"becomes the site's code ({app.title}); not used for that: " in capsys.readouterr().err


@pytest.mark.parametrize(
    "names",
    [
        CPANEL,
        DRUSH,
        (*PROJECT, "web/sites/default/files/2026/a.jpg"),
        (WP[-1], "wp-content/plugins/a/a.php"),
        (*nest("public_html", ("index.php", "files/2026/a.jpg")), "mail/1"),
    ],
)
def test_only_the_uploads_directory_of_a_hosting_backup_is_imported_as_public_files(pack, tmp_path, names):
    assert list_sent(read_uploads_archive(pack(names)).held, tmp_path) == {"2026/a.jpg"}


@pytest.mark.parametrize("folder", ["private", "web/sites/default/private"])
def test_private_files_in_a_site_backup_are_imported_separately_from_public_uploads(pack, tmp_path, folder):
    path = pack((*PROJECT, "web/sites/default/files/a.jpg", f"{folder}/b.pdf", "vendor/a/private/c"))
    private = read_uploads_archive(path, private=True)
    assert list_sent(private.held, tmp_path) == {"b.pdf"}
    assert private.checksum != read_uploads_archive(path).checksum


def test_tls_keys_in_a_cpanel_backup_are_not_imported_as_the_sites_private_files(pack):
    with pytest.raises(ReleaseError, match="has no folder named private"):
        read_uploads_archive(pack(CPANEL), private=True)


@pytest.mark.parametrize("names", [CPANEL, DRUSH, (*PROJECT, "backup.sql"), (*WP, "wp-content/mysql.sql")])
def test_database_dump_is_found_inside_a_hosting_backup(pack, tmp_path, names):
    assert gzip.decompress(dumps.prepare_dump(pack(names), tmp_path / "cache").path.read_bytes()) == DUMP
    assert len(list((tmp_path / "cache").iterdir())) == 1


def test_hosting_backup_with_more_than_one_site_uploads_folder_or_dump_is_refused_and_they_are_listed(pack, tmp_path):
    path = pack((*CPANEL, *nest("backup-1/homedir/public_html/other.test", WP), "backup-1/mysql/user_other.sql"))
    with pytest.raises(ReleaseError, match=r"2 sites \(WordPress in \S+public_html, WordPress in \S+other.test\)"):
        find_application_root(path, WORDPRESS)
    with pytest.raises(ReleaseError, match=r"2 folders of uploads \(.*other.test"):
        read_uploads_archive(path)
    with pytest.raises(ReleaseError, match=r"2 dumps \(.*user_other.sql"):
        dumps.prepare_dump(path, tmp_path)


@pytest.mark.parametrize(
    ("names", "message"),
    [(CPANEL, "is WordPress in "), (nest("wordpress", WP), "set it to 'wordpress'"), (DRUSH, "composer install")],
)
def test_archive_without_a_complete_drupal_site_is_refused_with_a_hint_about_its_contents(pack, names, message):
    with pytest.raises(ReleaseError, match=message):
        find_application_root(pack(names), DRUPAL)


def test_packing_a_site_keeps_the_node_modules_of_themes_but_omits_those_of_the_project_and_core(tmp_path):
    served, tools = "web/themes/a/node_modules/b.js", ("node_modules/c.js", "web/core/node_modules/d.js")
    for name in (*nest("home/site", (*PROJECT, served, *tools)), "home/mail/1"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("a")
    members = iter_members(pack_project(tmp_path / "home", tmp_path / "cache"))
    packed = {member.name for member, _ in members if member.kind == "file"}
    assert packed == {name for name in nest("project", (*PROJECT, served)) if "/files/" not in name}


@pytest.mark.parametrize(
    ("limit", "message"),
    [
        ("MAX_MEMBERS", "more than 2 files"),
        ("MAX_UNPACKED_BYTES", "split it"),
        ("MAX_DEPTH", "nested more than 2 deep"),
    ],
)
def test_archive_with_too_many_files_bytes_or_directory_levels_is_refused(pack, monkeypatch, limit, message):
    monkeypatch.setattr(normalized_tar, limit, 2)
    with pytest.raises(ReleaseError, match=message):
        read_uploads_archive(pack(CPANEL))


HEADER = (
    b"/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE */;\n/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;\n"
)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (HEADER + DUMP + b"/*!50003 SET SESSION SQL_MODE=@OLD_SQL_MODE */;\n", "is incomplete"),
        (HEADER + DUMP + b"SET AUTOCOMMIT=@OLD_AUTOCOMMIT;\n", "is incomplete"),
        (DUMP + b"mysqldump: Error 2013: Lost connection\n", "ends with an error"),
        (gzip.compress(gzip.compress(gzip.compress(DUMP))), "unpack or decrypt it"),
        (TABLE % (b"a" * 100_000), "an SQL statement in the dump has more than"),
    ],
    ids=range(5),
)
def test_truncated_or_oversized_database_dump_is_refused(tmp_path, monkeypatch, content, message):
    monkeypatch.setattr(dumps, "MAX_LINE_BYTES", 10_000)
    (tmp_path / "dump").write_bytes(content)
    with pytest.raises(ReleaseError, match=message):
        dumps.prepare_dump(tmp_path / "dump", tmp_path)


@pytest.mark.parametrize(
    "message",
    [
        b"mysqldump: Error: 'Access denied; you need the PROCESS privilege(s)' when trying to dump tablespaces\r\n",
        b"Warning: A partial dump from a server that has GTIDs will by default include them. If you don't want to\n",
        b"\nDeprecated: f(): a is deprecated in /a.php on line 1\n" * 30,
        b"Connection to old.test closed.\r\n",
    ],
    ids=["tablespaces", "GTIDs", "PHP", "ssh"],
)
def test_warnings_from_mysqldump_php_or_ssh_are_removed_from_anywhere_in_a_dump(tmp_path, message):
    first, second = TABLE % "├▒ or ñ".encode(), TABLE % b"b"
    (tmp_path / "dump").write_bytes(message + first + message + second + message)
    converted = gzip.decompress(dumps.prepare_dump(tmp_path / "dump", tmp_path).path.read_bytes())
    assert converted.split() == (first + second).split()


def test_database_dump_passed_as_the_uploads_archive_is_refused_with_a_hint_at_the_database_option(tmp_path):
    (tmp_path / "dump").write_bytes(b"-- MySQL dump\n")
    with pytest.raises(
        ReleaseError, match=r"is a database dump: import it with tasks/import_site\.py --data database="
    ):
        read_uploads_archive(tmp_path / "dump")


def test_uploads_zip_with_a_corrupt_file_is_refused_before_transfer(tmp_path):
    with zipfile.ZipFile(tmp_path / "files.zip", "w") as archive:
        archive.writestr("files/a.txt", "intact")
    (tmp_path / "files.zip").write_bytes((tmp_path / "files.zip").read_bytes().replace(b"intact", b"broken"))
    with pytest.raises(ReleaseError, match="is a broken archive"):
        read_uploads_archive(tmp_path / "files.zip")


def test_backup_with_an_old_and_a_current_database_dump_is_refused_as_ambiguous(pack, tmp_path):
    with pytest.raises(ReleaseError, match="2 dumps"):
        dumps.prepare_dump(pack((*nest("public_html", (*WP, "db.sql")), "old/2019.sql")), tmp_path)


@pytest.mark.parametrize("text", ["Íñigo", "cafÃ© MÃ¼ller"])
def test_database_dump_with_text_that_only_looks_wrongly_encoded_is_accepted_unchanged(tmp_path, text):
    (tmp_path / "dump").write_bytes(TABLE % text.encode())
    assert text.encode() in gzip.decompress(dumps.prepare_dump(tmp_path / "dump", tmp_path).path.read_bytes())
