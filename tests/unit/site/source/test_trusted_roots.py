"""Downloads on a control machine whose Python has no trusted roots, as python.org's Python on macOS."""

import hashlib

import pytest

from tests.publishers import write_zip
from webha.formats.errors import ReleaseError
from webha.site import wp_cli
from webha.site.source import download, feed, wordpress_org
from webha.site.source.archive import Release
from webha_node.system import https

pytestmark = pytest.mark.usefixtures("private_cache")
CHECKSUM = "sha256:" + hashlib.sha256(b"phar").hexdigest()


@pytest.fixture
def url(publisher, tmp_path, monkeypatch):
    """The address of a server that only the operating system's own roots trust."""
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "missing.pem"))
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path / "missing"))
    monkeypatch.setattr(https, "MACOS_ROOTS", publisher.folder / "ca.crt", raising=False)
    return publisher.url


def test_python_without_roots_uses_those_of_macos(url, publisher, tmp_path):
    (publisher.folder / "wp.phar").write_bytes(b"phar")
    write_zip(publisher.folder / "plugin.zip", {"plugin/plugin.php": "<?php"})
    assert wp_cli.fetch_phar(f"{url}/wp.phar", CHECKSUM).read_bytes() == b"phar"
    assert wordpress_org.download_package(f"{url}/plugin.zip", tmp_path / "plugin")


def test_roots_that_the_user_chose_are_not_extended(url, tmp_path, monkeypatch):
    (tmp_path / "own").mkdir()
    (tmp_path / "own/0123abcd.0").touch()
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path / "own"))
    with pytest.raises(ReleaseError, match="certificate verify failed"):
        wp_cli.fetch_phar(f"{url}/wp.phar", CHECKSUM)


@pytest.mark.parametrize(
    "fetch",
    [
        lambda url, _: download.choose_release(feed.ReleaseSettings(None, None, None, False, None), 13, url, False),
        lambda url, _: download.download_release(Release(url, CHECKSUM)),
        lambda url, _: wp_cli.fetch_phar(url, CHECKSUM),
        wordpress_org.download_package,
    ],
    ids=["feed", "release", "wp-cli", "plugin"],
)
def test_download_without_any_roots_says_how_to_install_them(url, tmp_path, monkeypatch, fetch):
    monkeypatch.setattr(https, "MACOS_ROOTS", tmp_path / "missing.pem", raising=False)
    with pytest.raises(ReleaseError, match=r"no trusted root certificates.*Install Certificates\.command"):
        fetch(f"{url}/file", tmp_path / "file")
