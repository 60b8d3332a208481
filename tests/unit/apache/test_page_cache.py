"""The page cache, with a real Apache and PHP-FPM."""

import http.client
import json
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from itertools import pairwise

import pytest

from .real_server import needs_apache, run_apache

pytestmark = needs_apache
# Each render has its own body. The query chooses the headers; files beside the script make it fail.
PAGE = """<?php
usleep((int) ($_GET['sleep'] ?? 0));
if (is_file(__DIR__ . '/status')) {
    $status = (int) file_get_contents(__DIR__ . '/status');
    header("HTTP/1.1 $status Some Words");
    exit("failed with $status");
}
if (($_GET['control'] ?? null) !== '') {
    header('Cache-Control: ' . ($_GET['control'] ?? 'public, max-age=3600'));
}
isset($_GET['control']) && header('Last-Modified: Mon, 01 Jan 2024 00:00:00 GMT');
isset($_GET['control']) || header('Expires: Sun, 19 Nov 1978 05:00:00 GMT'); // as Drupal does
header('Date: Mon, 01 Jan 2024 00:00:00 GMT'); // as Drupal does
isset($_GET['cookie']) && setcookie('session', 'secret');
isset($_GET['vary']) && header("Vary: {$_GET['vary']}");
while (isset($_GET['unbuffered']) && ob_get_level()) { ob_end_flush(); }
echo json_encode(['render' => uniqid('', true), 'filler' => bin2hex(random_bytes(30000))] + $_SERVER);
isset($_GET['finish']) && fastcgi_finish_request();
"""
# Answers conditional requests itself, as Drupal's page cache and WordPress's feeds do.
VALIDATED_PAGE = """<?php
header('Cache-Control: public, max-age=3600');
header('ETag: "1"');
header('Last-Modified: Mon, 01 Jan 2024 00:00:00 GMT');
header("Content-Type: {$_GET['type']}");
if (isset($_GET['early']) && (isset($_SERVER['HTTP_IF_NONE_MATCH']) || isset($_SERVER['HTTP_IF_MODIFIED_SINCE']))) {
    http_response_code(304);
    exit;
}
echo 'the page';
"""
RULES = """<Location /staff>
Require ip 127.0.0.2
</Location>
<Files closed.php>
Require ip 127.0.0.2
</Files>
CacheDisable /disabled
SetEnvIf Request_URI ^/excluded/ no-cache
<Location /section>
CacheDisable on
</Location>
<Location /variable>
SetEnv no-cache 1
</Location>
"""


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    rules = tmp_path_factory.mktemp("cache") / "rules.conf"
    rules.write_text(RULES)
    with run_apache(app="php", page_cache_seconds=30, apache_rules=str(rules)) as server:
        for name in ("index.php", "other.php", "closed.php"):
            server.publish(name, PAGE)
        yield server


@pytest.fixture
def short_cache_server():
    with run_apache(app="php", page_cache_seconds=2) as server:
        server.publish("index.php", PAGE)
        yield server


def fetch(server, path, **arguments):
    status, body, _ = server.ask(path, **arguments)
    assert status == 200, body
    return body


@pytest.mark.parametrize("path", ["/", "/a/page", "/a/page?x=1", "/other.php?x=1", "/index.php"])
@pytest.mark.parametrize("encoding", ["identity", "gzip"])
def test_cached_page_is_rendered_once_despite_browser_reloads_and_analytics_cookies(server, path, encoding):
    first = fetch(server, path, Accept_Encoding=encoding)
    reload = {"Cache_Control": "no-cache", "Pragma": "no-cache", "Cookie": "_ga=GA1.2; _gid=3"}
    assert fetch(server, path, Accept_Encoding=encoding, **reload) == first


def test_page_cache_key_consists_of_scheme_host_path_and_query(server):
    requests = [{"path": path} for path in ("/key", "//key", "/%6bey", "/key?a", "/key?b", "/key/", "/", "/index.php")]
    requests += [{"path": "/key", **more} for more in ({"scheme": "http"}, {"Host": "b"}, {"X_Forwarded_Host": "b"})]
    assert len({fetch(server, **request) for request in requests}) == len(requests)


@pytest.mark.parametrize(("path", "script"), [("/seen?a=b%20c", "/index.php"), ("/other.php?a=b%20c", "/other.php")])
def test_php_sees_the_original_url_and_no_cookies_behind_the_page_cache(server, path, script):
    server_variables = json.loads(fetch(server, path, Cookie="_ga=1"))
    assert (server_variables["REQUEST_URI"], server_variables["QUERY_STRING"]) == (path, "a=b%20c")
    assert (server_variables["SCRIPT_NAME"], server_variables["PHP_SELF"], server_variables["SCRIPT_FILENAME"]) == (
        script,
        script,
        f"{server.root}{script}",
    )
    assert not server_variables.get("PATH_INFO")
    assert "HTTP_COOKIE" not in server_variables


@pytest.mark.parametrize(
    "credentials", [{"Cookie": "SESS1=a"}, {"Cookie": "_ga=1; SESS1=a"}, {"Authorization": "Bearer a"}], ids=str
)
def test_requests_with_a_session_or_authorization_bypass_the_page_cache(server, credentials):
    personal = fetch(server, "/account", **credentials)
    public = fetch(server, "/account")
    assert len({personal, public, fetch(server, "/account", **credentials)}) == 3
    ((name, value),) = credentials.items()
    assert json.loads(personal)[f"HTTP_{name.upper()}"] == value


@pytest.mark.parametrize(
    "query", ["cookie", "control=private,max-age=9", "control=no-store", "control=no-cache,max-age=9", "control="]
)
def test_private_response_is_not_stored_in_the_page_cache(server, query):
    assert fetch(server, f"/private?{query}") != fetch(server, f"/private?{query}")


@pytest.mark.parametrize("path", ["/staff/plan", "/closed.php"])
def test_apache_access_rules_also_apply_to_cached_pages(server, path):
    assert fetch(server, path, source="127.0.0.2") == fetch(server, path, source="127.0.0.2")
    assert server.ask(path)[0] == 403


def test_cached_page_cannot_be_fetched_through_its_internal_cache_url(server):
    page = fetch(server, "/staff/plan", source="127.0.0.2")
    status, body, _ = server.ask(f"/webha-cache/{json.loads(page)['REDIRECT_WEBHA_CACHE_KEY']}")
    assert (status, body == page) == (404, False)


def test_only_one_of_many_concurrent_requests_refreshes_an_expired_cached_page(short_cache_server):
    old = fetch(short_cache_server, "/crowd?sleep=1500000")
    time.sleep(3)
    with ThreadPoolExecutor(12) as pool:
        pages = set(pool.map(lambda _: fetch(short_cache_server, "/crowd?sleep=1500000"), range(12)))
    # On a busy machine, the new page can expire before the last request arrives. Its refresh then follows the first.
    starts = sorted(json.loads(page)["REQUEST_TIME_FLOAT"] for page in pages - {old})
    assert starts
    assert all(later - earlier > 1.5 for earlier, later in pairwise(starts))


@pytest.mark.parametrize("query", ["", "finish", "vary=Cookie"])
def test_concurrent_page_cache_misses_render_the_page_once(server, query):
    with ThreadPoolExecutor(20) as pool:
        (page,) = set(pool.map(lambda _: fetch(server, f"/cold?sleep=1000000&{query}"), range(20)))
    assert json.loads(page)["REQUEST_URI"].startswith("/cold")


@pytest.mark.parametrize("query", ["cookie", "control=private,max-age=9", "control="])
def test_concurrent_requests_for_a_private_page_are_rendered_separately(server, query):
    with ThreadPoolExecutor(4) as pool:
        assert len(set(pool.map(lambda _: fetch(server, f"/crowd?sleep=300000&{query}"), range(8)))) == 8


@pytest.mark.parametrize("query", ["vary=Accept-Language", "unbuffered"])
def test_response_with_a_vary_header_or_unbuffered_output_is_not_shared_between_concurrent_visitors(server, query):
    def fetch_language(language):
        page = fetch(server, f"/languages?sleep=1500000&{query}", Accept_Language=language)
        return json.loads(page)["HTTP_ACCEPT_LANGUAGE"]

    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(fetch_language, ("de", "en", "es"))) == ["de", "en", "es"]


def test_page_cache_seconds_caps_the_applications_max_age(short_cache_server):
    first = fetch(short_cache_server, "/")
    time.sleep(3)
    assert fetch(short_cache_server, "/") != first


def test_expired_cached_page_is_served_only_after_a_500_or_while_php_is_down(short_cache_server):
    pages = {status: fetch(short_cache_server, f"/{status}") for status in (500, 403, 404, 503, "down")}
    time.sleep(3)
    short_cache_server.publish("status", "500")
    assert fetch(short_cache_server, "/500") == pages[500]
    for status in (403, 404, 503):
        short_cache_server.publish("status", str(status))
        if status == 503:
            code, _, headers = short_cache_server.ask("/503")
            assert (code, headers["Location"]) == (307, "/503")
        assert short_cache_server.ask(f"/{status}")[:2] == (status, f"failed with {status}")
    short_cache_server.fpm.terminate()
    short_cache_server.fpm.wait(30)
    assert fetch(short_cache_server, "/down") == pages["down"]
    assert short_cache_server.ask("/never-seen")[0] == 503


@pytest.mark.parametrize(
    "condition",
    [
        {"If_Match": '"x"'},
        {"If_Unmodified_Since": "Sun, 01 Jan 2023 00:00:00 GMT"},
        {"If_None_Match": '"1"'},
        {"If_Modified_Since": "Mon, 01 Jan 2024 00:00:00 GMT"},
        {"Range": "bytes=0-1"},
    ],
    ids=str,
)
def test_conditional_request_does_not_change_the_cached_page_for_the_next_visitor(server, condition):
    server.publish("validated.php", VALIDATED_PAGE)
    path = f"/validated.php?type=text/html&early&{next(iter(condition))}"
    server.ask(path, **condition)
    assert fetch(server, path) == "the page"


def test_cached_page_keeps_its_body_and_status_200_after_it_expires_and_is_cached_again(short_cache_server):
    short_cache_server.publish("index.php", VALIDATED_PAGE)
    paths = ["/jsonapi?type=application/vnd.api%2Bjson", "/feed/?type=text/xml&early"]
    for pause in (0, 0, 3, 0, 3, 0):
        time.sleep(pause)
        assert [short_cache_server.ask(path)[:2] for path in paths] == [(200, "the page")] * 2


def test_a_cached_page_is_answered_with_304_if_the_browser_has_it(server):
    server.publish("validated.php", VALIDATED_PAGE)
    fetch(server, "/validated.php?type=text/plain")
    assert server.ask("/validated.php?type=text/plain", If_None_Match='"1"')[0] == 304


LATE_CHANGES = {
    "DONOTCACHEPAGE": "define('DONOTCACHEPAGE', true);",
    "no-store": "@header('Cache-Control: no-store');",
    "cookie": "@setcookie('cart', '1');",
    "fatal error": "missing_function();",
    "out of memory": "ini_set('memory_limit', '4M'); str_repeat('x', 1 << 24);",
    "fatal error at shutdown": "register_shutdown_function(fn () => missing_function());",
}
PUBLIC = "<?php header('Cache-Control: public, max-age=60'); echo uniqid('', true), str_repeat('.', 9000); "


@pytest.mark.parametrize("change", LATE_CHANGES)
def test_page_that_becomes_private_or_crashes_after_its_first_output_is_not_cached(server, change):
    name = f"late{list(LATE_CHANGES).index(change)}.php"
    server.publish(name, PUBLIC + LATE_CHANGES[change])
    assert "HIT" not in "".join(server.ask(f"/{name}")[2].get("X-Cache", "") for _ in range(2))


def test_page_truncated_by_a_php_error_does_not_replace_the_cached_copy(short_cache_server):
    short_cache_server.publish("index.php", PUBLIC + "is_file(__DIR__ . '/broken') && missing_function(); echo 'end';")
    good = fetch(short_cache_server, "/")
    short_cache_server.publish("broken", "")
    time.sleep(3)
    assert [fetch(short_cache_server, "/") for _ in range(2)] == [good, good]


@pytest.mark.parametrize("ending", ["echo 'a'; echo ob_get_clean(), 'b';", "echo 'x'; ob_clean(); echo 'ab';"])
def test_page_cache_loses_no_output_of_a_php_script_that_uses_output_buffering(server, ending):
    name = f"buffer{len(ending)}.php"
    server.publish(name, PUBLIC + ending)
    assert fetch(server, f"/{name}").endswith("." * 9000 + "ab")


@pytest.mark.parametrize("path", ["/disabled/a", "/excluded/a", "/section/a", "/variable/a", "/any?vary=*"])
def test_page_is_not_cached_if_custom_apache_rules_or_its_vary_header_exclude_it(server, path):
    assert fetch(server, path) != fetch(server, path)


@pytest.mark.parametrize("headers", [{"X_HTTP_Method_Override": "DELETE"}, {"X_Original_URL": "/b"}, {"content": b"a"}])
def test_response_is_not_cached_if_the_request_has_a_body_or_a_method_or_url_override_header(server, headers):
    path = f"/override?{next(iter(headers))}"
    assert fetch(server, path, **headers) != fetch(server, path)


@pytest.mark.parametrize("kind", ["text/event-stream", "text/html"])
def test_flushed_php_output_reaches_the_visitor_while_the_script_still_runs(server, kind):
    name = f"stream{len(kind)}.php"
    wait = f"for ($i = 0; $i < 100 && !is_file(__DIR__ . '/{name}.go'); $i++) {{ usleep(100000); clearstatcache(); }}"
    headers = f"header('Content-Type: {kind}'); header('Cache-Control: max-age=60');"
    server.publish(
        name, f"<?php {headers} echo \"first\\n\"; @ob_flush(); flush(); {wait} echo $i < 100 ? 'soon' : 'late';"
    )
    with closing(http.client.HTTPConnection("127.0.0.1", server.ports["http"], timeout=60)) as connection:
        connection.request("GET", f"/{name}")
        response = connection.getresponse()
        assert response.readline() == b"first\n"
        server.publish(f"{name}.go", "")
        assert response.read() == b"soon"


@pytest.mark.parametrize(("setting", "lifetime"), [(None, None), (False, None), (True, "30")])
def test_php_is_told_the_page_cache_lifetime_only_if_the_page_cache_public_setting_is_on(setting, lifetime):
    with run_apache(
        app="php", page_cache_seconds=30, **({} if setting is None else {"page_cache_public": setting})
    ) as server:
        server.publish("index.php", PAGE)
        assert json.loads(fetch(server, "/")).get("WEBHA_CACHE_SECONDS") == lifetime


@pytest.mark.parametrize(
    "rule", ["set Cache-Control no-store", "always set Cache-Control private", "add Set-Cookie a=1", "set Vary *"]
)
def test_page_made_private_by_an_htaccess_header_rule_is_neither_cached_nor_shared(server, rule):
    folder = f"rule{len(rule)}"
    server.publish(f"{folder}/.htaccess", f"Header {rule}\n")
    server.publish(f"{folder}/a.php", PAGE)
    with ThreadPoolExecutor(3) as pool:
        assert len(set(pool.map(lambda _: fetch(server, f"/{folder}/a.php?sleep=200000"), range(6)))) == 6


def test_php_page_that_closes_all_output_buffers_redirects_to_itself_and_is_then_served_in_full(server):
    server.publish("collect.php", PUBLIC + "for ($all = ''; ob_get_level(); $all .= ob_get_clean()); echo $all, 'end';")
    status, _, headers = server.ask("/collect.php")
    assert (status, headers["Location"]) == (307, "/collect.php")
    assert fetch(server, "/collect.php").endswith("." * 9000 + "end")


@pytest.mark.parametrize(
    "rules",
    [
        '<If "%{REQUEST_URI} !~ /open/">\nRequire all denied\n</If>\n',
        "SetEnvIf Request_URI open OPEN\nOrder deny,allow\nDeny from all\nAllow from env=OPEN\n",
    ],
    ids=["Require", "Allow"],
)
def test_htaccess_access_rules_match_the_visitors_url_and_not_the_internal_cache_url(server, rules):
    folder = f"url{len(rules)}"
    server.publish(f"{folder}/.htaccess", rules)
    for name in ("open.php", "other.php"):
        server.publish(f"{folder}/{name}", PAGE)
    assert fetch(server, f"/{folder}/open.php") == fetch(server, f"/{folder}/open.php")
    assert server.ask(f"/{folder}/other.php")[0] == 403


def test_apache_access_rule_for_index_php_also_protects_all_cached_pages_that_it_generated(tmp_path):
    (tmp_path / "rules.conf").write_text("<Files index.php>\nRequire ip 127.0.0.2\n</Files>\n")
    with run_apache(app="drupal", apache_rules=str(tmp_path / "rules.conf")) as server:
        server.publish("index.php", PAGE)
        for path in ("/", "/a/page"):
            assert fetch(server, path, source="127.0.0.2") == fetch(server, path, source="127.0.0.2")
            assert server.ask(path)[0] == 403
