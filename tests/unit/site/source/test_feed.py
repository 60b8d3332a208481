"""Drupal's release feed: which release a site gets, and the errors and warnings for a configured version."""

from datetime import date
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from webha.ground.php_versions import PHP_BY_DEBIAN
from webha.site.source import feed
from webha.site.source.archive import Release, ReleaseError

FEED_XML = (Path(__file__).parent / "current.xml").read_bytes()
DEFAULT = ("https://ftp.drupal.org/files/projects/drupal-11.4.14.tar.gz", "sha512:" + "1" * 128, "2026-07-15")
CHECKSUM = "sha256:" + "2" * 64
TODAY = date(2026, 11, 28)
MAX_RELEASES = 40  # in a generated feed


def build_settings(version=None, checksum=None, insecure=False, default=DEFAULT):
    return feed.ReleaseSettings(None, checksum, version, insecure, default)


def parse_edited_feed(*changes):
    text = FEED_XML.decode()
    for old, new in changes:
        assert old in text
        text = text.replace(old, new)
    return feed.parse_feed(text.encode())


def choose_release(debian, *changes, **settings):
    release, notes = feed.choose_from_feed(parse_edited_feed(*changes), build_settings(**settings), debian)
    return release.archive.rpartition("/")[2], notes


@pytest.mark.parametrize(("debian", "archive"), [(13, "drupal-11.4.7.tar.gz"), (12, "drupal-10.6.17.tar.gz")])
def test_newest_supported_drupal_that_runs_on_debians_php_is_chosen(debian, archive):
    assert choose_release(debian) == (archive, [])


def test_drupal_release_uses_the_feeds_checksum_unless_one_is_configured():
    release, _ = feed.choose_from_feed(parse_edited_feed(), build_settings(), 13)
    assert release.is_url
    assert release.checksum.startswith("md5:")
    assert feed.choose_from_feed(parse_edited_feed(), build_settings("11.4.7", CHECKSUM), 13)[0].checksum == CHECKSUM


def test_drupal_releases_marked_insecure_in_the_feed_are_skipped():
    insecure = ("<value>Security update</value></term></terms>", "<value>Insecure</value></term></terms>")
    fallback = (
        "drupal-10.5.12.tar.gz",
        (
            "no release that runs on the PHP of Debian {} is supported any more: "
            "Drupal 10.5.12 gets no security fixes. Move to a newer Debian"
        ),
    )
    for debian in (12, 13):
        archive, notes = choose_release(debian, insecure)
        assert (archive, notes) == (fallback[0], [fallback[1].format(debian)])
    last = ("<value>Bug fixes</value></term></terms>", "<value>Insecure</value></term></terms>")
    with pytest.raises(ReleaseError, match="lists no secure Drupal release that runs on the PHP of Debian 13"):
        choose_release(13, insecure, last)
    assert choose_release(13, insecure, last, insecure=True)[0] == "drupal-11.4.7.tar.gz"


def test_debian_12_gets_the_last_drupal_10_release_with_a_warning_after_drupal_10_end_of_life():
    archive, notes = choose_release(12, ("<supported_branches>10.6.,", "<supported_branches>"))
    assert archive == "drupal-10.6.17.tar.gz"
    assert "gets no security fixes" in notes[0]


def test_insecure_drupal_version_is_refused_unless_drupal_insecure_is_set():
    with pytest.raises(ReleaseError) as refused:
        choose_release(13, version="11.4.4")
    assert "drupal.org calls Drupal 11.4.4 (drupal_version) insecure" in str(refused.value)
    assert "11.4.7 is the newest that is supported here" in str(refused.value)
    assert "drupal_insecure = True" in str(refused.value)
    archive, notes = choose_release(13, version="11.4.4", insecure=True)
    assert archive == "drupal-11.4.4.tar.gz"
    assert "drupal.org calls Drupal 11.4.4 INSECURE" in notes[0]


def test_unsupported_drupal_version_is_accepted_with_a_warning():
    archive, notes = choose_release(12, version="10.5.12")
    assert archive == "drupal-10.5.12.tar.gz"
    assert notes == ["Drupal 10.5.x is not supported any more; 10.6.17 is the newest that is supported here"]


@pytest.mark.parametrize(
    ("debian", "version", "message"),
    [
        (13, "11.4.99", "has no Drupal 11.4.99"),
        (12, "11.4.7", "does not run on the PHP of Debian 12"),
        (13, "12.0.0", "has no Drupal 12.0.0"),
    ],
)
def test_unknown_or_incompatible_drupal_version_is_refused_with_a_supported_alternative(debian, version, message):
    with pytest.raises(ReleaseError, match=message) as refused:
        choose_release(debian, version=version)
    assert "is the newest that is supported here" in str(refused.value)


def test_only_stable_published_drupal_releases_with_https_links_are_considered():
    assert {str(release.version) for release in parse_edited_feed().releases} == {
        *("11.4.7", "11.4.6", "11.4.5", "11.4.4", "11.3.17", "11.3.16", "10.6.17", "10.6.15", "10.5.12", "10.5.4")
    }
    rest = "</status>\n<release_link>https://www.drupal.org/project/drupal/releases/11.4.7<"
    assert choose_release(13, (f"<status>published{rest}", f"<status>unpublished{rest}"))[0] == "drupal-11.3.17.tar.gz"
    plain_http = (
        "<download_link>https://ftp.drupal.org/files/projects/drupal-11.4.7",
        "<download_link>http://d.org/11.4.7",
    )
    assert choose_release(13, plain_http)[0] == "drupal-11.3.17.tar.gz"


def test_drupal_release_without_a_checksum_in_the_feed_is_refused():
    text = FEED_XML.decode()
    begin = text.index("<mdhash>", text.index("<version>11.4.7<"))
    end = text.index("</release>", begin)
    without = text[:begin] + text[begin:end].replace("mdhash>", "x>").replace("md5>", "x>") + text[end:]
    with pytest.raises(ReleaseError, match=r"names no checksum of Drupal 11\.4\.7: set site_checksum"):
        feed.choose_from_feed(feed.parse_feed(without.encode()), build_settings(), 13)


@pytest.mark.parametrize(
    "text",
    [
        b"",
        b"<html>Sign in to the hotel's network</html>",
        b"<project><short_name>drupal</short_name><releases/></project>",
        FEED_XML.replace(b"<short_name>drupal<", b"<short_name>views<"),
        FEED_XML[:900],
        b"\xff\xfe\x00",
    ],
)
def test_malformed_drupal_release_feed_is_an_error(text):
    with pytest.raises(ReleaseError, match="did not answer with a list"):
        feed.parse_feed(text)


def test_built_in_drupal_version_is_used_with_a_note_on_its_age_if_drupal_org_is_unreachable():
    release, notes = feed.choose_fallback_release(
        build_settings(), "updates.drupal.org could not be asked (timed out)", TODAY
    )
    assert release == Release(*DEFAULT[:2])
    assert notes == [
        (
            "updates.drupal.org could not be asked (timed out): this pyinfra-webha knows Drupal 11.4.14, "
            "the newest on 2026-07-15, 136 days ago; a newer one may be out"
        )
    ]
    assert feed.choose_fallback_release(build_settings("11.4.14"), "no", TODAY)[0] == Release(*DEFAULT[:2])


def test_custom_fallback_drupal_archive_is_accepted_without_a_release_date():
    release, notes = feed.choose_fallback_release(build_settings(default=("/srv/site.tar", CHECKSUM)), "no", TODAY)
    assert release == Release("/srv/site.tar", CHECKSUM)
    assert notes == ["no: this pyinfra-webha knows Drupal /srv/site.tar; a newer one may be out"]


def test_drupal_version_needs_a_configured_checksum_if_the_release_feed_is_unavailable():
    with pytest.raises(ReleaseError, match=r"no, so cannot check Drupal 11\.4\.16: set site_checksum"):
        feed.choose_fallback_release(build_settings("11.4.16"), "no", TODAY)
    release, notes = feed.choose_fallback_release(build_settings("11.4.16", CHECKSUM), "no", TODAY)
    assert release == Release("https://ftp.drupal.org/files/projects/drupal-11.4.16.tar.gz", CHECKSUM)
    assert notes == ["no, so cannot tell whether Drupal 11.4.16 is insecure: see drupal.org/security"]


_VERSIONS = st.builds(feed.Version, st.sampled_from([7, 10, 11, 12, 13]), st.integers(0, 9), st.integers(0, 30))
_RELEASES = st.lists(
    st.builds(feed.PublishedRelease, _VERSIONS, st.just("https://d.org/x.tar.gz"), st.just("0" * 32), st.booleans()),
    max_size=MAX_RELEASES,
    unique_by=lambda release: release.version,
)
_FEEDS = st.builds(
    feed.Feed, st.lists(_VERSIONS.map(lambda version: version.branch), max_size=8).map(tuple), _RELEASES.map(tuple)
)


@given(_FEEDS, st.sampled_from([12, 13]))
def test_automatic_choice_never_picks_a_drupal_that_is_insecure_or_too_new_for_php(release_feed, debian):
    compatible = [
        release
        for release in release_feed.releases
        if feed.MIN_PHP_BY_DRUPAL.get(release.version.major, (9, 9)) <= PHP_BY_DEBIAN[debian]
    ]
    eligible = [
        release.version for release in compatible if release_feed.is_supported(release) and not release.insecure
    ]
    best = feed.find_newest_supported_release(release_feed, debian)
    assert (best.version if best else None) == max(eligible, default=None)
    if all(release.insecure for release in compatible):
        with pytest.raises(ReleaseError, match="no secure Drupal release"):
            feed.choose_from_feed(release_feed, build_settings(), debian)
    else:
        release, notes = feed.choose_from_feed(release_feed, build_settings(), debian)
        assert release.checksum
        assert bool(notes) == (best is None)


def test_newest_drupal_is_chosen_for_the_sites_php_version_rather_than_debians():
    def choose(debian, php_version):
        settings = feed.ReleaseSettings(None, None, None, insecure=False, default=DEFAULT, php_version=php_version)
        return feed.choose_from_feed(parse_edited_feed(), settings, debian)[0].archive.rpartition("/")[2]

    assert (choose(12, "8.4"), choose(13, "8.2")) == ("drupal-11.4.7.tar.gz", "drupal-10.6.17.tar.gz")
