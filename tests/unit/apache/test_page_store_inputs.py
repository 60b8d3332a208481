"""The page store with pages that depend on more than their queries, and with unusual first visitors."""

import os
import time
from collections.abc import Iterator
from zlib import crc32

import pytest

from ..node.mariadb import PRESENT, server  # noqa: F401 (fixture)
from ..patch.wordpress import CODE
from .real_server import needs_apache
from .real_wordpress import DESKTOP, PHONE, WordPress, assert_cached, run_wordpress, wait_for_next_second

pytestmark = [needs_apache, PRESENT, pytest.mark.skipif(not CODE.is_dir(), reason="needs wordpress")]
IPAD = "Mozilla/5.0 (iPad; CPU OS 18_6 like Mac OS X) AppleWebKit/605.1.15 Version/18.6 Mobile/15E148 Safari/604.1"


@pytest.fixture(scope="module")
def site(server) -> Iterator[WordPress]:  # noqa: ARG001, F811 (fixture)
    with run_wordpress() as site:
        site.warm(site.add_page("return '';"))  # WordPress writes its rewrite rules at the first request
        yield site


def add_plugin_page(site: WordPress, name: str, code: str) -> str:
    """Publish a page whose code is in a plugin's file."""
    site.server.publish(f"wp-content/plugins/{name}.php", f"<?php {code}")
    return site.add_page(f"return require WP_PLUGIN_DIR . '/{name}.php';")


def test_first_visitors_consent_does_not_give_everybody_the_page_with_trackers(site):
    path = site.add_page("return ($_COOKIE['cookie_notice_accepted'] ?? '') === 'true' ? 'trackers' : 'banner';")
    assert site.warm(path, Cookie="cookie_notice_accepted=true").text == "trackers"
    assert site.visit(path).text == site.visit(path, Cookie="cookie_notice_accepted=false").text == "banner"


def test_tablet_as_first_visitor_does_not_give_phones_the_desktops_page(site):
    path = site.add_page("return preg_match('/iPhone|Android.*Mobile/', $_SERVER['HTTP_USER_AGENT']) ? 'S' : 'L';")
    for agent, text in ((IPAD, "L"), (PHONE, "S"), (DESKTOP, "L")):
        assert site.visit(path, User_Agent=agent).text == text
        assert_cached(site, path, text, User_Agent=agent)


@pytest.mark.parametrize("origin", ["google", "partner.example"])
def test_visitor_from_a_site_that_a_plugin_names_gets_their_own_page(site, origin):
    code = f"return str_contains($_SERVER['HTTP_REFERER'] ?? '', '{origin}') ? 'offer' : 'plain';"
    path = add_plugin_page(site, origin, code)
    assert site.warm(path).text == "plain"
    assert site.visit(path, Referer=f"https://www.{origin}.com/").text == "offer"


def test_plugin_that_reads_the_referrer_without_showing_it_does_not_prevent_caching(site):
    assert_cached(site, add_plugin_page(site, "tracker", "$from = $_SERVER['HTTP_REFERER'] ?? ''; return 'a';"), "a")


@pytest.mark.parametrize(
    "lookup",
    [
        r"eval('namespace Vendor\MaxMind\Db; class Reader {}');",
        "add_filter('pre_http_request', fn () => []); wp_remote_get('https://geo.example/' . $_SERVER['REMOTE_ADDR']);",
        "get_transient('country_' . md5($_SERVER['REMOTE_ADDR']));",
        "get_transient('banned_' . $_SERVER['REMOTE_ADDR']);",
        "$GLOBALS['wpdb']->query('SELECT 1 FROM wp_users WHERE ID > ' . ip2long($_SERVER['REMOTE_ADDR']));",
        "apply_filters('pll_preferred_language', 'en');",
    ],
    ids=["MaxMind", "web service", "hashed transient", "transient", "table of ranges", "Polylang"],
)
def test_page_that_looks_up_the_visitors_country_or_language_is_not_shared(site, lookup):
    answer = site.warm(site.add_page(f"{lookup} return 'local prices';"))
    assert (answer.text, answer.is_hit) == ("local prices", False)


@pytest.mark.parametrize(
    ("rule", "is_cached"),
    [
        ("'url' match_type, 1 regex, '.*' url", True),
        ("'page' match_type, 1 regex, '.*' url", True),
        ("'agent' match_type, 1 regex, '^/old/.*' url", True),
        ("'agent' match_type, 1 regex, '^/story' url", False),
        ("'ip' match_type, 0 regex, '/story/' url", False),
    ],
)
def test_redirection_rule_prevents_caching_only_where_it_depends_on_the_visitor(site, rule, is_cached):
    path = site.add_page(f"""$GLOBALS['wpdb']->query("SELECT 'url' action_type, {rule}");""")
    assert site.warm(path).is_hit == is_cached


def test_link_that_sends_mail_sends_one_for_each_visit(site):
    log = site.server.store / "work/mails"
    path = site.add_page(
        f"add_filter('pre_wp_mail', fn () => file_put_contents('{log}', 'x', FILE_APPEND)); wp_mail('a@b.c', 'a', 'b');"
    )
    for _ in range(3):
        site.visit(path)
        site.wait_for_queue()
    assert log.read_text() == "xxx"


@pytest.mark.parametrize("value", ["$end", "gmdate('Y-m-d H:i:s', $end)", "gmdate('H:i:s', $end)"])
def test_page_changes_at_a_time_that_its_data_name(site, value):
    path = site.add_page(
        "$end = get_post()->offer_end; return time() < (is_numeric($end) ? $end : strtotime($end)) ? 'sale' : 'over';"
    )
    end = int(time.time()) + 5
    site.change_post(path, f"$end = {end}; update_post_meta($id, 'offer_end', {value});")
    site.warm(path)
    time.sleep(max(0, end + 0.01 - time.time()))
    assert site.visit(path).text == "over"


@pytest.mark.parametrize(("clock", "period"), [("date('G')", 3600), ("current_time( 'H:i' )", 60)])
def test_page_of_a_plugin_that_reads_the_clock_expires_when_the_reading_changes(site, clock, period):
    path = add_plugin_page(site, f"clock-{period}", f"$now = {clock}; return 'open';")
    assert_cached(site, path, "open")
    expiry = site.read_entry(path)["expires_at"]
    assert expiry % period <= 1  # a second may end between two readings of the clock
    assert expiry <= time.time() + period + 1


def test_page_is_rendered_again_when_a_data_file_that_it_reads_changes(site):
    prices = site.server.write("/uploads/prices.csv", "10")
    os.utime(prices, (1e9, 1e9))
    path = site.add_page(f"return file_get_contents('{prices}');")
    assert_cached(site, path, "10")
    prices.write_text("12")
    wait_for_next_second()
    assert site.visit(path).text == "12"


@pytest.mark.parametrize(
    ("body", "is_short_lived"),
    [
        ("time() < get_post_time('U') + 3600", True),
        ("new DateTime() > get_post_datetime()", True),
        ("count(glob(wp_upload_dir()['basedir'] . '/minutes/*.pdf'))", True),
        ("file_exists(WP_CONTENT_DIR . '/uploads/banner.jpg')", True),
        ("filemtime(get_stylesheet_directory() . '/style.css')", False),
        ("get_the_time('U')", False),
    ],
)
@pytest.mark.parametrize("use", ["shortcode", "hook", "template"])
def test_page_lives_only_for_seconds_if_the_code_of_its_text_checks_the_clock_or_the_uploads(
    site, use, body, is_short_lived
):
    name = crc32(f"{use}{body}".encode())
    if use == "template":
        path = add_plugin_page(site, f"part-{name}", f"return {body};")
    else:
        registration = f"add_shortcode('s{name}'," if use == "shortcode" else "add_filter('the_content',"
        loader = "<?php is_file($file = __DIR__ . '/texts' . rtrim($_SERVER['REQUEST_URI'], '/')) && require $file;"
        site.server.publish("wp-content/mu-plugins/text.php", loader)
        output = f"do_shortcode('[s{name}]')" if use == "shortcode" else "apply_filters('the_content', '')"
        path = site.add_page(f"return {output};")
        site.server.publish(
            f"wp-content/mu-plugins/texts{path.rstrip('/')}", f"<?php {registration} fn () => (string) ({body}));"
        )
    site.visit(path)
    site.wait_for_queue()
    assert (site.read_entry(path)["expires_at"] <= time.time() + 5) == is_short_lived
