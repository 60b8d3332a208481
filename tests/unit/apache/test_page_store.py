"""The page store, with a real WordPress, MariaDB, Apache and PHP-FPM."""

import os
import signal
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from webha_node.system import sql

from ..node.mariadb import PRESENT, server  # noqa: F401 (fixture)
from ..patch.wordpress import CODE
from .real_server import VOLUME, needs_apache
from .real_wordpress import DESKTOP, PHONE, WordPress, assert_cached, run_wordpress, wait_for, wait_for_next_second

pytestmark = [needs_apache, PRESENT, pytest.mark.skipif(not CODE.is_dir(), reason="needs wordpress")]
OFFICE = "127.7.7.7"


@pytest.fixture(scope="module")
def site(server) -> Iterator[WordPress]:  # noqa: ARG001, F811 (fixture)
    with run_wordpress(page_cache_cookies=["chat_*"], page_cache_parameters=["ref"], php_workers=8) as site:
        yield site


@pytest.fixture(params=["no .htaccess", ".htaccess"])
def with_and_without_htaccess(site, request) -> Iterator[None]:
    """With that file, a request takes one more internal redirect."""
    if request.param == ".htaccess":
        site.server.publish(".htaccess", "")
    yield
    (site.server.root / ".htaccess").unlink(missing_ok=True)


def test_page_is_cached_by_default_after_one_visit_and_survives_unrelated_changes(site):
    path, other = site.add_page("return 'first';"), site.add_page("return 'second';")
    site.warm(other)  # WordPress writes its rewrite rules at the first request
    assert not site.visit(path).is_hit
    site.wait_for_queue()
    site.change_post(other, "wp_update_post(['ID' => $id, 'post_title' => 'New']); add_option('unread', 1);")
    site.change_post(path, "update_post_meta($id, '_edit_lock', 1); wp_schedule_single_event(time() + 99, 'job');")
    wait_for_next_second()
    answer = site.visit(path, User_Agent=PHONE, Accept_Language="de")
    assert (answer.text, answer.is_hit, answer.headers["Cache-Control"]) == ("first", True, "max-age=1")
    assert site.visit(path, If_None_Match=answer.headers["ETag"]).status == 304


@pytest.mark.parametrize(
    ("query", "cookie"),
    [
        ("", "sbjs_current=typ%3Dtypein%7C%7C%7Csrc%3D%28direct%29; _ga=GA1.1.2; __cf_bm=a.b-c"),
        ("", "cookieyes-consent=consentid:abc,consent:yes,action:yes; chat_id=7"),
        ("?utm_source=letter&utm_medium=mail", ""),
        ("?gclid=abc&ref=partner", ""),
    ],
)
@pytest.mark.usefixtures("with_and_without_htaccess")
def test_harmless_cookies_and_tracking_parameters_cause_no_miss_and_never_reach_the_cached_page(site, query, cookie):
    path = site.add_page("return $_SERVER['REQUEST_URI'];")
    assert site.visit(path + query, Cookie=cookie).text == path + query
    site.wait_for_queue()
    for answer in (site.visit(path + query, Cookie=cookie), site.visit(f"{path}?fbclid=1"), site.visit(path)):
        assert (answer.text, answer.is_hit) == (path, True)


@pytest.mark.parametrize(
    "headers", [{"Cookie": "unknown=1"}, {"Cookie": "_ga=1, unknown=1"}, {"Accept": "application/json"}], ids=str
)
def test_unknown_cookie_or_media_type_gets_no_cached_page(site, headers):
    path = site.add_page("return 'page';")
    assert_cached(site, path, "page")
    assert not site.visit(path, **headers).is_hit


def test_other_query_parameters_get_pages_of_their_own(site):
    path = site.add_page("return $_GET['a'] ?? 'none';")
    for query, text in (("?a=1&utm_x=1", "1"), ("", "none"), ("?a=2", "2"), ("?a=1?utm_x=1", "1?utm_x=1")):
        assert_cached(site, path + query, text)


# By name: the page's code, the change, and the page's text before and after.
CHANGES = {
    "title": ("return get_the_title();", "wp_update_post(['ID' => $id, 'post_title' => 'New']);", "Title", "New"),
    "metadata": ("return get_post()->sea_view;", "update_post_meta($id, 'sea_view', 5);", "", "5"),
    "field named like a counter": ("return get_post()->views;", "update_post_meta($id, 'views', 'sea');", "", "sea"),
    "option read with SQL": (
        """return $GLOBALS['wpdb']->get_var("SELECT option_value FROM wp_options WHERE option_name = 'raw'");""",
        "add_option('raw', 'yes');",
        "",
        "yes",
    ),
    "new option": ("return get_option('added', 'no');", "add_option('added', 'yes');", "no", "yes"),
    "option": ("return get_option('posts_per_rss');", "update_option('posts_per_rss', 3);", "10", "3"),
    "transient": ("return get_transient('t') ?: 'no';", "set_transient('t', 'yes', 999);", "no", "yes"),
    "tag": ("return count(wp_get_post_tags(get_the_ID()));", "wp_set_post_tags($id, 'a,b');", "0", "2"),
    "comment": (
        "return count(get_comments(['post_id' => get_the_ID()]));",
        "wp_insert_comment(['comment_post_ID' => $id]);",
        "0",
        "1",
    ),
    "author": (
        "return get_the_author_meta('description');",
        "wp_update_user(['ID' => 1, 'description' => 'Writer']);",
        "",
        "Writer",
    ),
    "menu": ("return count(wp_get_nav_menus());", "wp_create_nav_menu('Main');", "0", "1"),
    "number of pages": (
        "return (new WP_Query(['post_type' => 'x', 'posts_per_page' => 1, 'order' => 'ASC']))->found_posts;",
        "wp_insert_post(['post_type' => 'x', 'post_title' => 'x', 'post_status' => 'publish']);",
        "0",
        "1",
    ),
    "plain SQL": (
        "return get_post()->post_excerpt;",
        """$wpdb->query("UPDATE wp_posts SET post_excerpt = 'new' WHERE ID = $id");""",
        "",
        "new",
    ),
    "password": ("return 'open';", "wp_update_post(['ID' => $id, 'post_password' => 'a']);", "open", "locked"),
    "draft": ("return 'open';", "wp_update_post(['ID' => $id, 'post_status' => 'draft']);", "open", "missing"),
    "deletion": ("return 'open';", "wp_delete_post($id, true);", "open", "missing"),
}


@pytest.mark.parametrize("name", CHANGES)
def test_change_shows_in_the_next_second(site, name):
    code, change, before, after = CHANGES[name]
    path = site.add_page(code)
    assert_cached(site, path, before)
    site.change_post(path, change)
    wait_for_next_second()
    with ThreadPoolExecutor(3) as pool:
        assert {answer.text for answer in pool.map(site.visit, [path] * 3) if answer.status != 307} == {after}


def test_change_during_a_render_is_not_missed(site):
    signal_file = site.server.store / "work/rendering"
    pause = f"if (isset($_SERVER['WEBHA_RESULT'])) {{ touch('{signal_file}'); sleep(2); }}"
    path = site.add_page(f"$title = get_the_title(); {pause} return $title;")
    site.visit(path)
    wait_for(signal_file.exists, "the shared page is being rendered")
    site.change_post(path, "wp_update_post(['ID' => $id, 'post_title' => 'New']);")
    site.wait_for_queue()
    assert site.visit(path).text == "New"


def test_page_expires_with_a_transient_that_it_shows(site):
    path = site.add_page("return get_transient('short') ?: 'gone';")
    site.run_php("set_transient('short', 'here', 8);")
    site.warm(path)
    time.sleep(9)
    assert site.visit(path).text == "gone"


def test_page_is_rendered_again_when_a_plugin_deletes_its_generated_style_sheet(site):
    site.server.publish("wp-content/cache/a.css", "")
    path = site.add_page("return is_file(WP_CONTENT_DIR . '/cache/a.css') ? '/wp-content/cache/a.css' : 'none';")
    assert_cached(site, path, "/wp-content/cache/a.css")
    (site.server.root / "wp-content/cache/a.css").unlink()
    wait_for_next_second()
    assert site.visit(path).text == "none"


@pytest.mark.parametrize("event", ["reload", "settings"])
def test_apache_reload_or_changed_settings_file_empties_the_store(site, event):
    text = site.server.write(f"/{event}", "old")
    path = site.add_page(f"return file_get_contents('{text}');")
    assert_cached(site, path, "old")
    text.write_text("new")
    if event == "reload":
        os.kill(int((site.server.folder / "pid").read_text()), signal.SIGUSR1)
    else:
        site.server.write(f"{VOLUME}/.webha-site/wp-config.local.php", "<?php")
    time.sleep(6 if event == "settings" else 2)
    wait_for(lambda: site.visit(path).text == "new", "the page is rendered again")


# By name: the page's code, and visitors with the text that each must get.
DIFFERENCES = {
    "wp_is_mobile": (
        "return wp_is_mobile() ? 'small' : 'large';",
        [({"User_Agent": PHONE}, "small"), ({"User_Agent": DESKTOP}, "large")],
    ),
    "own detection": (
        "return str_contains($_SERVER['HTTP_USER_AGENT'], 'Mobile') ? 'small' : 'large';",
        [({"User_Agent": DESKTOP}, "large"), ({"User_Agent": PHONE}, "small")],
    ),
    "language": (
        "return str_contains($_SERVER['HTTP_ACCEPT_LANGUAGE'] ?? '', 'de') ? 'Hallo' : 'Hello';",
        [({"Accept_Language": "en-GB"}, "Hello"), ({"Accept_Language": "de-AT,de"}, "Hallo"), ({}, "Hello")],
    ),
    "country": (
        "return ($_SERVER['HTTP_CF_IPCOUNTRY'] ?? '') === 'US' ? 'USD' : 'EUR';",
        [({"CF_IPCountry": "FR"}, "EUR"), ({"CF_IPCountry": "US"}, "USD")],
    ),
}


@pytest.mark.parametrize("name", DIFFERENCES)
@pytest.mark.parametrize("order", [1, -1])
def test_page_that_differs_by_device_language_or_country_is_cached_for_each_kind_of_visitor(site, name, order):
    code, visitors = DIFFERENCES[name]
    path = site.add_page(code)
    for headers, text in visitors[::order]:
        assert site.visit(path, **headers).text == text
        assert_cached(site, path, text, **headers)
    assert [site.visit(path, **headers).text for headers, _ in visitors] == [text for _, text in visitors]


@pytest.mark.parametrize(
    ("condition", "insider"),
    [
        (f"crc32($_SERVER['REMOTE_ADDR']) === crc32('{OFFICE}')", {"source": OFFICE}),
        ("isset($_SERVER['HTTP_X_SECRET'])", {"X_Secret": "1"}),
        ("isset($_SERVER['HTTP_REFERER'])", {"Referer": "https://search.example/"}),
        ("str_contains($_SERVER['HTTP_USER_AGENT'], 'bot')", {"User_Agent": "Searchbot"}),
        ("!empty($_SERVER['CONTENT_TYPE'])", {"Content_Type": "application/json"}),
        ("isset($_COOKIE['_ga'])", {"Cookie": "_ga=1"}),
        ("isset($_GET['utm_source'])", {}),
    ],
)
def test_restricted_content_never_reaches_the_next_visitor(site, condition, insider):
    path = site.add_page(f"return {condition} ? 'secret' : 'public';")
    assert site.visit(path + ("" if insider else "?utm_source=1"), **insider).text == "secret"
    site.warm(path + ("" if insider else "?utm_source=1"), **insider)
    assert site.visit(path).text == site.warm(path).text == "public"


@pytest.mark.parametrize("place", ["code", "option", "metadata", "table", "htaccess"])
def test_address_that_the_site_names_gets_its_own_page_after_an_outsiders_was_cached(site, place):
    office = f"127.9.{sum(place.encode()) % 256}.1"
    site.server.publish("wp-content/office.php", f"<?php return $_SERVER['REMOTE_ADDR'] === '{office}';")
    site.server.publish(".htaccess", f"SetEnvIf Remote_Addr {office} OFFICE\n" if place == "htaccess" else "")
    site.run_php(f"update_option('office', ['{office}']); update_user_meta(1, 'office', '{office}');")
    site.run_php(f"update_post_meta(1, 'office', '{office}');")
    condition = {
        "code": "(require WP_CONTENT_DIR . '/office.php')",
        "option": "in_array($_SERVER['REMOTE_ADDR'], get_option('office'))",
        "metadata": "$_SERVER['REMOTE_ADDR'] === get_post_meta(1, 'office', true)",
        "table": "get_users(['meta_key' => 'office', 'meta_value' => $_SERVER['REMOTE_ADDR']])",
        "htaccess": "isset($_SERVER['OFFICE'])",
    }[place]
    path = site.add_page(f"return {condition} ? 'secret' : 'public';")
    assert_cached(site, path, "public")
    for _ in range(2):
        assert site.visit(path).text == "public"
        assert site.visit(path, office).text == site.warm(path, office).text == "secret"
    assert site.visit(path).text == "public"
    (site.server.root / ".htaccess").unlink()


@pytest.mark.parametrize(
    ("code", "reason"),
    [
        ("return $_SERVER['REMOTE_ADDR'];", "differs between visitors"),
        ("return $_COOKIE['cookie_notice_accepted'] ?? 'ask';", "differs between visitors"),
        ("return '<input type=hidden value=' . uniqid() . '>';", "differs between visitors"),
        ("return '<input type=hidden value=' . md5(mt_rand()) . '>';", "differs between visitors"),
        ("return $_COOKIE['pll_language'] ?? 'en';", "differs between visitors"),
        ("update_option('seen', get_option('seen', 0) + 1);", "its data change with each request"),
        ("define('DONOTCACHEPAGE', true);", "DONOTCACHEPAGE"),
        ("setcookie('cart', '1');", "sets the cookie cart"),
        ("nocache_headers();", "not public"),
        ("header('Cache-Control: max-age=60', true, 404);", "status"),
    ],
)
def test_page_that_cannot_be_shared_is_always_rendered_and_says_why(site, code, reason):
    answer = site.warm(site.add_page(code))
    assert (answer.is_hit, answer.headers["X-Cache-Reason"]) == (False, reason)


@pytest.mark.parametrize(
    "code",
    [
        "$items = range(1, 50); shuffle($items); return implode(',', $items);",
        "return implode(',', get_posts(['orderby' => 'rand', 'fields' => 'ids']));",
        "return '<div id=' . uniqid('a') . '><!-- ' . microtime(true) . ' -->';",
        "return '<script>var started = ' . microtime(true) . '</script>';",
        "update_post_meta(get_the_ID(), 'post_views_count', (int) get_post()->post_views_count + 1);",
    ],
)
def test_random_order_unique_ids_timestamps_and_view_counters_do_not_prevent_caching(site, code):
    assert site.warm(site.add_page(code)).is_hit


def test_request_with_a_side_effect_is_not_repeated_in_the_background(site):
    path = site.add_page("add_post_meta(1, 'confirmed', 1);")
    site.warm(f"{path}?confirm=1")
    assert site.run_php("echo count(get_post_meta(1, 'confirmed'));") == "4"


def test_crowd_on_a_page_that_is_not_cached_causes_only_a_few_renders(site):
    log = site.server.store / "work/renders"
    path = site.add_page(f"file_put_contents('{log}', 'x', FILE_APPEND); usleep(300000); return 'page';")
    with ThreadPoolExecutor(24) as pool:
        assert {answer.text for answer in pool.map(site.visit, [path] * 24)} == {"page"}
    assert len(log.read_text()) < 20  # two or three, unless the machine is so busy that the visitors stop waiting


def test_popular_page_is_rendered_again_after_a_change_without_a_visitor(site):
    path = site.add_page("return get_the_title();")
    for _ in range(9):
        assert_cached(site, path, "Title", Accept_Encoding=f"none{_}")
    site.change_post(path, "wp_update_post(['ID' => $id, 'post_title' => 'New']); webha_withdraw_pages();")
    site.wait_for_sweep()
    site.wait_for_queue()
    answer = site.visit(path)
    assert (answer.text, answer.is_hit) == ("New", True)


def test_owner_can_turn_the_page_store_off_in_the_dashboard(site):
    path = site.add_page("return 'page';")
    assert_cached(site, path, "page")
    site.run_php("update_option('webha_page_cache', '0');")
    try:
        wait_for_next_second()
        assert not site.warm(path).is_hit
    finally:
        site.run_php("delete_option('webha_page_cache');")


def test_object_cache_hides_no_change_from_the_page_store(site):
    # This drop-in keeps the cache in a file between requests.
    saved = site.server.store / "work/objects"
    drop_in = site.server.root / "wp-content/object-cache.php"
    drop_in.write_text(f"""<?php require ABSPATH . WPINC . '/cache.php';
    add_action('muplugins_loaded', fn () => $GLOBALS['wp_object_cache'] = @unserialize(file_get_contents('{saved}')) ?: $GLOBALS['wp_object_cache']);
    register_shutdown_function(fn () => file_put_contents('{saved}', serialize($GLOBALS['wp_object_cache'])));""")  # noqa: E501 (lines of PHP)
    try:
        path = site.add_page("return get_the_title();")
        assert_cached(site, path, "Title")
        site.change_post(path, "wp_update_post(['ID' => $id, 'post_title' => 'New']);")
        wait_for_next_second()
        assert_cached(site, path, "New")
    finally:
        drop_in.unlink()


@contextmanager
def cause_outage(site: WordPress, kind: str) -> Iterator[None]:
    if kind == "database":
        moved = Path(sql.SOCKET_PATH).rename(f"{sql.SOCKET_PATH}.moved")
        try:
            yield
        finally:
            moved.rename(sql.SOCKET_PATH)
    elif kind == "workers":
        stall = site.server.write("/stall", "")
        path = site.add_page(f"while (is_file('{stall}')) {{ usleep(10000); clearstatcache(); }}")
        with ThreadPoolExecutor(12) as pool:
            for _ in range(12):
                pool.submit(site.visit, path, Cookie="session=1")
            time.sleep(1)
            try:
                yield
            finally:
                stall.unlink()
    else:
        subprocess.run(["pkill", "-STOP", "-s", str(site.server.fpm.pid)], check=True)
        try:
            wait_for(lambda: list(site.server.folder.glob("run/webha/stalled@*")), "the hang is noticed")
            yield
        finally:
            subprocess.run(["pkill", "-CONT", "-s", str(site.server.fpm.pid)], check=True)


@pytest.mark.parametrize("kind", ["database", "workers", "php"])
def test_cached_page_is_served_during_an_outage_but_an_unpublished_one_stays_gone(site, kind):
    popular, withdrawn = site.add_page("return 'popular';"), site.add_page("return 'withdrawn';")
    assert_cached(site, popular, "popular")
    assert_cached(site, withdrawn, "withdrawn")
    site.change_post(withdrawn, "wp_update_post(['ID' => $id, 'post_status' => 'draft']);")
    site.wait_for_sweep()
    with ThreadPoolExecutor(1) as pool:
        with cause_outage(site, kind):
            request = pool.submit(site.visit, withdrawn)
            for _ in range(3):
                wait_for_next_second()
                assert site.visit(popular).text == "popular"
        assert "withdrawn" not in request.result().body


@pytest.mark.usefixtures("with_and_without_htaccess")
def test_unpublished_page_stays_gone_if_the_database_fails_before_any_sweep(site):
    path = site.add_page("return 'withdrawn';")
    assert_cached(site, path, "withdrawn")
    site.wait_for_sweep()
    unpublish = "wp_update_post(['ID' => $id, 'post_status' => 'draft']);"
    site.is_active = False  # no sweep runs
    time.sleep(0.5)
    (site.server.store / "checked").touch()
    try:
        site.change_post(path, unpublish)
        with cause_outage(site, "database"):
            wait_for_next_second()
            assert [site.visit(path).status for _ in range(3)] == [307, 500, 500]
    finally:
        site.is_active = True
