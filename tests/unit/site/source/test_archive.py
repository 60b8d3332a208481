"""Verification of a release archive: its checksum, integrity, layout and version."""

import bz2
import gzip
import hashlib
import io
import lzma
import tarfile
from random import Random

import pytest

from webha.site.source.archive import (
    Release,
    ReleaseError,
    build_configured_release,
    compute_file_checksum,
    read_archive_version,
    verify_archive,
)

REQUIRED_NAMES = ("index.php", "core/", "core/install.php", "core/lib/Drupal.php", "vendor/", "vendor/autoload.php")


@pytest.mark.parametrize(
    ("archive", "checksum"), [("/root/d.tar.gz", None), ("/root/d.tar.gz", "sha256:1"), ("https://x/d.tgz", "sha256:1")]
)
def test_drupal_archive_setting_accepts_a_local_file_or_a_url_with_a_checksum(archive, checksum):
    assert build_configured_release(archive, checksum) == Release(archive, checksum)


@pytest.mark.parametrize("archive", ["https://x/d.tar.gz", "http://x/d.tar.gz"])
def test_drupal_archive_url_without_a_checksum_is_refused(archive):
    with pytest.raises(ReleaseError, match="set site_checksum"):
        build_configured_release(archive, None)


@pytest.mark.parametrize(
    ("archive", "url"), [("http://x/d", True), ("https://x/d", True), ("/http/d", False), ("d.tar.gz", False)]
)
def test_site_archive_location_is_treated_as_a_url_only_if_it_starts_with_http_or_https(archive, url):
    assert Release(archive, None).is_url is url


def write_archive(path, names, mode="w:gz", links=()):
    with tarfile.open(path, mode) as tar:
        for name in names:
            member = tarfile.TarInfo(name.rstrip("/"))
            member.type = tarfile.DIRTYPE if name.endswith("/") else tarfile.REGTYPE
            content = b"" if name.endswith("/") else hashlib.sha256(name.encode()).digest() * 200
            member.size = len(content)
            tar.addfile(member, io.BytesIO(content))
        for name, target in links:
            member = tarfile.TarInfo(name)
            member.type, member.linkname = tarfile.SYMTYPE, target
            tar.addfile(member)
    return path


def write_release(path, mode="w:gz"):
    return write_archive(path, ["drupal-11/", *(f"drupal-11/{name}" for name in REQUIRED_NAMES)], mode)


@pytest.mark.parametrize("mode", ["w", "w:gz", "w:bz2", "w:xz"])
@pytest.mark.parametrize("algorithm", ["sha256", "sha512"])
def test_site_archive_with_a_matching_checksum_is_accepted_as_plain_tar_gzip_bzip2_or_xz(tmp_path, mode, algorithm):
    path = write_release(tmp_path / "d.tar", mode)
    checksum = f"{algorithm}:{hashlib.new(algorithm, path.read_bytes()).hexdigest()}"
    assert verify_archive(path, checksum) == checksum
    assert verify_archive(path, f"{algorithm}:{checksum.split(':')[1].upper()}") == checksum
    assert compute_file_checksum(path, algorithm) == checksum


def test_site_archive_without_a_configured_checksum_is_identified_by_its_sha256(tmp_path):
    path = write_release(tmp_path / "d.tar.gz")
    assert verify_archive(path, None) == compute_file_checksum(path, "sha256")


@pytest.mark.parametrize("checksum", ["sha256:" + "0" * 64, "sha512:" + "0" * 128, "sha256:", "sha256"])
def test_site_archive_with_a_wrong_checksum_is_refused(tmp_path, checksum):
    with pytest.raises(ReleaseError, match="has the checksum sha"):
        verify_archive(write_release(tmp_path / "d.tar.gz"), checksum)


@pytest.mark.parametrize("checksum", ["md4:00", "00", "", ":00"])
def test_site_archive_checksum_with_an_unknown_algorithm_is_refused(tmp_path, checksum):
    with pytest.raises(ReleaseError, match="expected sha256"):
        verify_archive(write_release(tmp_path / "d.tar.gz"), checksum or "none")


@pytest.mark.parametrize("name", ["missing.tar.gz", "."])
def test_site_archive_path_that_is_not_an_existing_file_is_refused(tmp_path, name):
    with pytest.raises(ReleaseError, match="no such file"):
        verify_archive(tmp_path / name, None)


@pytest.mark.parametrize("mode", ["w", "w:gz", "w:bz2", "w:xz"])
def test_truncated_site_archive_is_refused_wherever_it_was_cut(tmp_path, mode):
    content = write_release(tmp_path / "whole", mode).read_bytes()
    for part in (0.02, 0.3, 0.6):
        path = tmp_path / "cut"
        path.write_bytes(content[: int(len(content) * part)])
        with pytest.raises(ReleaseError):
            verify_archive(path, None)


@pytest.mark.parametrize("compress", [gzip.compress, lzma.compress, bz2.compress], ids=["gz", "xz", "bz2"])
def test_site_archive_corrupted_at_any_offset_is_refused(tmp_path, compress):
    plain = io.BytesIO()
    with tarfile.open(fileobj=plain, mode="w") as tar:
        for number in range(8):
            member = tarfile.TarInfo(f"drupal/{number}")
            member.size = 40000
            tar.addfile(member, io.BytesIO(Random(number).randbytes(20000) + b"abc def " * 2500))  # noqa: S311
    content = compress(plain.getvalue())
    path = tmp_path / "broken"
    for start in range(100, len(content) - 600, len(content) // 60):
        path.write_bytes(content[:start] + b"\xff\x00\x13" * 200 + content[start + 600 :])
        with pytest.raises(ReleaseError):
            verify_archive(path, None)


@pytest.mark.parametrize(
    ("names", "message"),
    [
        ([f"drupal/{name}" for name in REQUIRED_NAMES if name != "index.php"], r"has no drupal/index\.php: not"),
        ([f"drupal/{name}" for name in REQUIRED_NAMES if not name.startswith("core")], "has no drupal/core: not"),
        ([f"drupal/{name}" for name in REQUIRED_NAMES if not name.startswith("vendor")], "has no drupal/vendor: not"),
        (["drupal/readme"], r"has no drupal/index\.php, drupal/core, drupal/vendor"),
        ([*(f"drupal/{name}" for name in REQUIRED_NAMES), "drupal/../../etc/cron.d/x"], "into one folder"),
        ([], "is empty"),
    ],
)
def test_incomplete_drupal_archive_or_one_with_path_traversal_is_refused(tmp_path, names, message):
    with pytest.raises(ReleaseError, match=message):
        verify_archive(write_archive(tmp_path / "d.tar.gz", names), None)


def test_site_archive_with_two_dots_inside_a_file_name_is_not_mistaken_for_path_traversal(tmp_path):
    names = ["drupal/", *(f"drupal/{name}" for name in REQUIRED_NAMES), "drupal/core/a..b", "drupal/core/..."]
    assert verify_archive(write_archive(tmp_path / "d.tar.gz", names), None).startswith("sha256:")


@pytest.mark.parametrize(
    ("content", "version"),
    [(b"<?php class Drupal { const VERSION = '11.4.7';", "11.4.7"), (b"<?php", None), (None, None)],
)
def test_drupal_version_is_read_from_core_lib_drupal_php_in_the_archive(tmp_path, content, version):
    path = tmp_path / "d.tar.gz"
    with tarfile.open(path, "w:gz") as tar:
        for name in ("d/core/tests/core/lib/Drupal.php", "d/core/lib/Drupal.php"):
            text = b"const VERSION = '6.6.6'" if "tests" in name else content
            if text is not None:
                member = tarfile.TarInfo(name)
                member.size = len(text)
                tar.addfile(member, io.BytesIO(text))
    assert read_archive_version(path) == version


@pytest.mark.parametrize("version", ["../../x", "/etc/x", "11.2.10 x", ""])
def test_malformed_version_string_in_a_drupal_archive_is_ignored(tmp_path, version):
    path = tmp_path / "d.tar"
    with tarfile.open(path, "w") as tar:
        text = f"const VERSION = '{version}';".encode()
        info = tarfile.TarInfo("d/core/lib/Drupal.php")
        info.size = len(text)
        tar.addfile(info, io.BytesIO(text))
    assert read_archive_version(path) is None


def test_archive_truncated_inside_drupals_version_file_is_reported_as_broken(tmp_path):
    path = tmp_path / "d.tar"
    with tarfile.open(path, "w") as tar:
        info = tarfile.TarInfo("d/core/lib/Drupal.php")
        info.size = 50_000
        tar.addfile(info, io.BytesIO(bytes(info.size)))
    path.write_bytes(path.read_bytes()[:30_000])
    with pytest.raises(ReleaseError, match="is a broken archive"):
        verify_archive(path, None)


def test_reading_the_version_of_a_corrupt_archive_returns_none_instead_of_failing(tmp_path):
    (tmp_path / "d.tar.gz").write_bytes(b"\x1f\x8b\x08" + bytes(4000))
    assert read_archive_version(tmp_path / "d.tar.gz") is None


@pytest.mark.parametrize("docroot", ["web", "docroot"])
def test_composer_built_drupal_project_is_accepted_as_a_release_archive(tmp_path, docroot):
    names = [f"p/{name}" if name.startswith("vendor") else f"p/{docroot}/{name}" for name in REQUIRED_NAMES]
    path = write_archive(tmp_path / "p.tar.gz", names)
    assert verify_archive(path, None) == compute_file_checksum(path)
