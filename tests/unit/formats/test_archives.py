"""The nodes get the same site from any supported archive format. Other files are refused with the reason."""

import gzip
import shutil
import subprocess
import tarfile
import zipfile

import pytest

from tests.unit.site.archives import DRUPAL, prefix_names, unpack_and_read, write_tar
from webha.formats import normalized_tar
from webha.site.source.archive import ReleaseError, find_application_root, find_upload_links, read_archive_version
from webha.site.source.composer import pack_project
from webha_node.site.apps import DRUPAL as APP
from webha_node.site.apps import PHP, WORDPRESS


def read_release(path):
    return unpack_and_read(path, is_release=True)


def prepare_upload(path, app=APP):
    contents = find_application_root(path, app)
    return normalized_tar.normalize_archive(
        contents, path.parent / "cache", "sent.tar", find_upload_links(contents, app)
    )


def write_zip(path, files, separator="/", mode=0o644):
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, text in files.items():
            info = zipfile.ZipInfo("x")
            info.filename = name.replace("/", separator)
            info.create_system = 0 if separator == "\\" else 3
            info.external_attr = 0 if separator == "\\" else (0o755 if text.startswith("#!") else mode) << 16
            archive.writestr(info, text)
    return path


@pytest.mark.parametrize("folder", ["mysite/", "./mysite/", "/var/www/mysite/", "var/www/mysite/", "./", "", "web/"])
def test_site_is_found_in_an_archive_regardless_of_its_enclosing_directories(tmp_path, folder):
    path = write_tar(tmp_path / "site.gz", prefix_names(folder, DRUPAL))
    assert read_archive_version(path) == "11.1.9"
    assert read_release(prepare_upload(path)) == DRUPAL


@pytest.mark.parametrize("suffix", ["tar", "gz"])
def test_tar_archive_in_a_format_the_nodes_can_read_is_uploaded_without_repacking(tmp_path, suffix):
    path = write_tar(tmp_path / f"site.{suffix}", prefix_names("mysite/", DRUPAL))
    assert prepare_upload(path) == path


@pytest.mark.parametrize("suffix", ["bz2", "xz"])
def test_tar_archive_in_a_compression_that_a_node_may_lack_is_repacked(tmp_path, suffix):
    sent = prepare_upload(write_tar(tmp_path / f"site.{suffix}", prefix_names("mysite/", DRUPAL)))
    tarfile.open(sent, "r:").close()
    assert read_release(sent) == DRUPAL


def test_zip_archive_of_a_site_is_accepted_with_unix_or_windows_path_separators(tmp_path):
    for number, separator in enumerate("/\\"):
        path = write_zip(tmp_path / f"site{number}.zip", prefix_names("mysite/", DRUPAL), separator)
        assert read_archive_version(path) == "11.1.9"
        assert read_release(prepare_upload(path)) == DRUPAL
        (tmp_path / "cache" / "sent.tar.unpacked").rename(tmp_path / f"before{number}")


def test_executable_file_in_a_zip_archive_stays_executable_after_repacking(tmp_path):
    path = prepare_upload(write_zip(tmp_path / "site.zip", prefix_names("mysite/", DRUPAL)))
    with tarfile.open(path) as archive:
        assert {member.name: member.mode for member in archive if "vendor" in member.name} == {
            "site/vendor/autoload.php": 0o644,
            "site/vendor/bin/drush": 0o755,
        }


def test_zstd_and_doubly_gzipped_site_archives_are_accepted_unless_truncated(tmp_path):
    plain = write_tar(tmp_path / "site.tar", prefix_names("mysite/", DRUPAL))
    twice = tmp_path / "twice.tar.gz"
    twice.write_bytes(gzip.compress(gzip.compress(plain.read_bytes())))
    assert read_release(prepare_upload(twice)) == DRUPAL
    if shutil.which("zstd") is None:
        pytest.skip("no zstd here")
    subprocess.run(["zstd", "-q", plain, "-o", tmp_path / "site.tar.zst"], check=True)
    shutil.rmtree(tmp_path / "cache")
    assert read_release(prepare_upload(tmp_path / "site.tar.zst")) == DRUPAL
    (tmp_path / "cut.tar.zst").write_bytes((tmp_path / "site.tar.zst").read_bytes()[:-30])
    with pytest.raises(ReleaseError, match="damaged or not complete"):
        prepare_upload(tmp_path / "cut.tar.zst")


def test_macos_metadata_files_are_removed_from_a_site_archive(tmp_path):
    files = prefix_names("mysite/", DRUPAL)
    metadata = {
        "._mysite": "\x00",
        "mysite/web/._index.php": "\x00",
        "mysite/.DS_Store": "x",
        "__MACOSX/mysite/._web": "x",
    }
    assert read_release(prepare_upload(write_tar(tmp_path / "site.gz", metadata | files))) == DRUPAL
    own = {"mysite/web/._kept": "nothing is called kept"}
    assert "web/._kept" in read_release(prepare_upload(write_tar(tmp_path / "own.gz", files | own)))


def test_hard_link_in_a_site_archive_becomes_a_file_and_is_refused_if_its_target_is_missing(tmp_path):
    path = write_tar(
        tmp_path / "site.gz", prefix_names("mysite/", DRUPAL), same={"mysite/web/again.php": "mysite/web/index.php"}
    )
    assert read_release(prepare_upload(path)) == DRUPAL | {"web/again.php": "<?php"}
    lost = write_tar(
        tmp_path / "lost.gz", prefix_names("mysite/", DRUPAL), same={"mysite/web/again.php": "elsewhere/index.php"}
    )
    with pytest.raises(ReleaseError, match=r"only as a hard link to elsewhere/index\.php"):
        prepare_upload(lost)


@pytest.mark.parametrize("form", ["gnu", "posix"])
def test_sparse_file_in_a_site_archive_is_unpacked_with_its_full_content(tmp_path, form):
    for name, text in DRUPAL.items():
        (tmp_path / "mysite" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "mysite" / name).write_text(text)
    with (tmp_path / "mysite" / "data").open("wb") as file:
        file.seek(1 << 20)
        file.write(b"end")
    subprocess.run(["tar", "-S", f"--format={form}", "-czf", "site.tgz", "./mysite"], cwd=tmp_path, check=True)
    assert read_release(prepare_upload(tmp_path / "site.tgz"))["data"] == "\0" * (1 << 20) + "end"


def test_file_that_appears_twice_in_a_tar_archive_is_unpacked_in_its_last_version(tmp_path):
    path = write_tar(tmp_path / "site.tar", prefix_names("mysite/", DRUPAL))
    (tmp_path / "mysite").mkdir()
    (tmp_path / "mysite" / "composer.json").write_text("newer")
    subprocess.run(["tar", "-rf", path, "mysite/composer.json"], cwd=tmp_path, check=True)
    assert read_release(prepare_upload(path)) == DRUPAL | {"composer.json": "newer"}


def test_symlink_leading_out_of_a_site_archive_is_refused_but_a_symlinked_uploads_folder_is_skipped(tmp_path):
    files = prefix_names("mysite/", DRUPAL)
    path = write_tar(
        tmp_path / "site.gz", files, links={"mysite/web/sites/default/files": "/srv/files", "mysite/web/a": "index.php"}
    )
    assert read_release(prepare_upload(path)) == DRUPAL | {"web/a": "<?php"}
    path = write_tar(tmp_path / "out.gz", files, links={"mysite/web/libraries": "../../shared/libraries"})
    with pytest.raises(ReleaseError, match=r"web/libraries is a link that leads out of the site, to \.\./\.\./shared"):
        prepare_upload(path)


def test_symlink_leading_out_of_a_site_directory_is_refused_but_symlinked_upload_folders_are_skipped(tmp_path):
    folder = tmp_path / "mine"
    for name, text in DRUPAL.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    (folder / "web/sites/default/files").symlink_to("/nowhere/files")
    (folder / "web/sites/default/private").symlink_to("/nowhere/private")
    assert read_release(prepare_upload(pack_project(folder, tmp_path / "cache"))) == DRUPAL
    (folder / "web/libraries").symlink_to("/nowhere/libraries")
    with pytest.raises(ReleaseError, match="web/libraries is a link that leads out of the site, to /nowhere/libraries"):
        pack_project(folder, tmp_path / "cache")


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"<!DOCTYPE html><title>404</title>", "is a web page"),
        (b"\xef\xbb\xbf\n<html>", "is a web page"),
        (b'{"message": "Not Found"}', "or a JSON response"),
        (b"7z\xbc\xaf\x27\x1c" + bytes(600), r"is not an archive of a known format.* 7z x \S*brought"),
        (b"Rar!\x1a\x07\x01\x00" + bytes(600), "Unpack another kind of archive first"),
        (b"version https://git-lfs.github.com/spec/v1\noid sha256:1", "git lfs pull"),
        (b"!<arch>\ndebian-binary", "is not an archive of a known format"),
        (b"<?php echo 1;", "pack the site's folder with tar -czf"),
        (b"", "is empty"),
        (bytes(2000), "is empty"),
        (
            gzip.compress(b"-- MySQL dump 10.13"),
            r"is a database dump: import it with tasks/import_site.py --data database=\S*brought",
        ),
        (b"something else" * 100, "is not an archive of a known format"),
    ],
)
def test_file_that_is_not_a_supported_archive_is_refused_with_its_detected_type(tmp_path, content, message):
    (tmp_path / "brought").write_bytes(content)
    with pytest.raises(ReleaseError, match=message):
        find_application_root(tmp_path / "brought")


def test_truncated_or_password_protected_zip_is_refused_with_the_reason(tmp_path):
    path = write_zip(tmp_path / "site.zip", prefix_names("mysite/", DRUPAL))
    (tmp_path / "cut.zip").write_bytes(path.read_bytes()[:-40])
    with pytest.raises(ReleaseError, match="damaged or not complete"):
        find_application_root(tmp_path / "cut.zip")
    locked = bytearray(path.read_bytes())
    locked[locked.index(b"PK\x01\x02") + 8] |= 1  # the encryption flag in the central directory
    (tmp_path / "locked.zip").write_bytes(locked)
    with pytest.raises(ReleaseError, match="has a password"):
        find_application_root(tmp_path / "locked.zip")


def test_tar_archive_that_is_truncated_or_has_a_corrupt_header_is_refused_as_damaged(tmp_path):
    intact = write_tar(tmp_path / "site.tar", prefix_names("mysite/", DRUPAL)).read_bytes()
    for number, content in enumerate((intact[: 512 * 8], intact[: 512 * 8] + b"\xff" * 512 + intact[512 * 9 :])):
        (tmp_path / str(number)).write_bytes(content)
        with pytest.raises(ReleaseError, match="damaged or not complete"):
            find_application_root(tmp_path / str(number))


@pytest.mark.parametrize(
    ("app", "files"),
    [
        (PHP, {"index.php": "<?php", "lib/a.php": "<?php"}),
        (
            WORDPRESS,
            {
                "index.php": "1",
                "wp-includes/version.php": "$wp_version = '6.8';",
                "wp-admin/a": "1",
                "wp-settings.php": "1",
            },
        ),
    ],
)
def test_wordpress_and_plain_php_sites_are_found_in_an_archive_but_not_accepted_as_drupal(tmp_path, app, files):
    path = write_tar(tmp_path / "site.gz", prefix_names("./public_html/", files))
    assert read_release(prepare_upload(path, app)) == files
    with pytest.raises(ReleaseError, match=r"is (PHP|WordPress)|has no"):
        find_application_root(path)
