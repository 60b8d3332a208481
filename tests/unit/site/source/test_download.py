"""A release URL is downloaded once to the control machine, and cached only if its checksum matches."""

import io
import threading
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from http.client import BadStatusLine
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from tests.lab.standin import write
from webha.site.source import download, feed
from webha.site.source.archive import Release, ReleaseError, compute_file_checksum, verify_archive


class _CountingHandler(SimpleHTTPRequestHandler):
    asked = 0

    def log_message(self, *_: object) -> None:
        type(self).request_count += 1


@pytest.fixture
def url(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    (tmp_path / "www").mkdir()
    write(tmp_path / "www" / "release.tar")
    monkeypatch.setattr(download, "CACHE_DIR", tmp_path / "cache")
    _CountingHandler.request_count = 0
    server = ThreadingHTTPServer(("127.0.0.1", 0), partial(_CountingHandler, directory=str(tmp_path / "www")))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield f"http://127.0.0.1:{server.server_port}/release.tar"
    server.shutdown()
    server.server_close()


def compute_served_checksum(tmp_path: Path) -> str:
    return compute_file_checksum(tmp_path / "www" / "release.tar", "sha512")


def test_site_archive_is_downloaded_once_and_then_taken_from_the_cache(url: str, tmp_path: Path) -> None:
    release = Release(url, compute_served_checksum(tmp_path))
    first = download.download_release(release)
    assert verify_archive(first, release.checksum) == release.checksum
    assert download.download_release(release) == first
    assert _CountingHandler.request_count == 1


def test_downloaded_site_archive_with_a_wrong_checksum_is_refused_and_not_cached(url: str, tmp_path: Path) -> None:
    with pytest.raises(ReleaseError, match="has the checksum"):
        download.download_release(Release(url, "sha512:" + "0" * 128))
    assert list((tmp_path / "cache").iterdir()) == []


def test_site_archive_url_that_is_not_found_gives_an_error_that_suggests_a_manual_download(
    url: str, tmp_path: Path
) -> None:
    with pytest.raises(ReleaseError, match="download it and set drupal_archive to the file"):
        download.download_release(Release(url + ".no", compute_served_checksum(tmp_path)))


FEED_XML = (Path(__file__).parent / "current.xml").read_bytes()
CHECKSUM = "sha512:" + "1" * 128
RELEASE_SETTINGS = feed.ReleaseSettings(
    None, None, None, insecure=False, default=("https://d.org/drupal-11.4.4.tar.gz", CHECKSUM, "2026-07-15")
)
FEED_URL = "https://updates.drupal.org/release-history/drupal/current"


@pytest.fixture
def final_notes(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    notes: list[str] = []
    monkeypatch.setattr(download, "add_final_note", notes.append)
    return notes


def stub_feed_response(monkeypatch: pytest.MonkeyPatch, answer: bytes | Exception) -> None:
    def urlopen(url: str, timeout: float) -> io.BytesIO:
        assert (url, timeout) == (FEED_URL, download.FEED_TIMEOUT_SECONDS)
        if isinstance(answer, Exception):
            raise answer
        return io.BytesIO(answer)

    monkeypatch.setattr(download, "open_download", urlopen)
    download._fetch_feed.cache_clear()


def test_drupal_version_is_chosen_from_drupal_orgs_release_feed(
    monkeypatch: pytest.MonkeyPatch, final_notes: list[str]
) -> None:
    stub_feed_response(monkeypatch, FEED_XML)
    release = download.choose_release(RELEASE_SETTINGS, 13, FEED_URL, has_release=False)
    assert release is not None
    assert release.archive.endswith("drupal-11.4.7.tar.gz")
    assert final_notes == []


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        (OSError("Network is unreachable"), "could not be asked (Network is unreachable)"),
        (BadStatusLine("x"), "could not be asked (x)"),
        (b"<html/>", "could not be asked (updates.drupal.org did not answer with a list"),
    ],
)
def test_unavailable_release_feed_falls_back_to_the_default_drupal_with_a_notice(
    monkeypatch: pytest.MonkeyPatch, final_notes: list[str], answer: bytes | Exception, reason: str
) -> None:
    stub_feed_response(monkeypatch, answer)
    assert download.choose_release(RELEASE_SETTINGS, 13, FEED_URL, has_release=False) == Release(
        "https://d.org/drupal-11.4.4.tar.gz", CHECKSUM
    )
    assert reason in final_notes[0]
    assert "the newest on 2026-07-15" in final_notes[0]


def test_drupal_orgs_release_feed_is_not_fetched_if_disabled_or_the_site_code_is_already_chosen(
    monkeypatch: pytest.MonkeyPatch, final_notes: list[str]
) -> None:
    stub_feed_response(monkeypatch, AssertionError("asked"))
    assert download.choose_release(RELEASE_SETTINGS, 13, FEED_URL, has_release=True) is None
    assert download.choose_release(
        replace(RELEASE_SETTINGS, archive="/d.tar"), 13, FEED_URL, has_release=False
    ) == Release("/d.tar", None)
    assert final_notes == []
    assert download.choose_release(RELEASE_SETTINGS, 13, None, has_release=False) is not None
    assert "drupal_feed is not set" in final_notes[0]


def test_setting_both_drupal_archive_and_drupal_version_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    stub_feed_response(monkeypatch, AssertionError("asked"))
    with pytest.raises(ReleaseError, match="both say which release"):
        download.choose_release(
            replace(RELEASE_SETTINGS, archive="/d.tar", version="11.4.7"), 13, FEED_URL, has_release=False
        )
