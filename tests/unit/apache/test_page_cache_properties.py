"""Whatever requests came before, a plain request gets the application's own answer, with a real Apache and PHP-FPM."""

import json
import random
import time
from concurrent.futures import ThreadPoolExecutor

from .real_server import needs_apache, run_apache

pytestmark = needs_apache
LIFETIME, SEEDS = 1, (1, 2, 3, 4)
# The page repeats everything about the request that an application could act on, and when it was rendered. The first
# segment of the path chooses how it behaves.
APPLICATION = """<?php
$kind = explode('/', $_SERVER['REQUEST_URI'])[1];
if ($kind !== 'silent') {
    header('Cache-Control: ' . ($kind === 'private' ? 'private' : 'public, max-age=600'));
}
header('Content-Type: ' . ($kind === 'api' ? 'application/vnd.api+json' : 'text/html'));
header('ETag: "1"');
header('Last-Modified: Mon, 01 Jan 2024 00:00:00 GMT');
$kind === 'language' && header('Vary: Accept-Language');
if (isset($_SERVER['HTTP_IF_NONE_MATCH']) || isset($_SERVER['HTTP_IF_MODIFIED_SINCE'])) {
    http_response_code(304);
    exit;
}
http_response_code(isset($_SERVER['HTTP_RANGE']) ? 206 : ($kind === 'missing' ? 404 : 200));
$names = ['COOKIE', 'AUTHORIZATION', 'X_HTTP_METHOD_OVERRIDE', 'X_ORIGINAL_URL', 'X_FORWARDED_HOST', 'HOST'];
$seen = array_filter(array_map(fn ($name) => $_SERVER["HTTP_$name"] ?? '', array_combine($names, $names)));
$personal = in_array($kind, ['private', 'silent', 'late', 'language']) ? $_SERVER['HTTP_ACCEPT_LANGUAGE'] ?? '' : '';
$content = file_get_contents('php://input');
echo str_repeat(' ', 9000);
isset($_SERVER['HTTP_X_CRASH']) && missing_function();
$kind === 'late' && define('DONOTCACHEPAGE', true);
echo json_encode([
    'request' => [$_SERVER['REQUEST_METHOD'], $_SERVER['REQUEST_URI'], $content, $personal, $seen],
    'time' => microtime(true),
]);
"""
PATHS = ("/public/a", "/public/a?b", "/api/a", "/missing/a", "/language/a", "/private/a", "/silent/a", "/late/a")
REQUEST_VARIATIONS = (
    *({"method": method} for method in ("HEAD", "POST", "PUT", "DELETE", "OPTIONS", "PURGE")),
    *({name: '"1"'} for name in ("If_None_Match", "If_Match", "If_Range")),
    *({name: "Mon, 01 Jan 2024 00:00:00 GMT"} for name in ("If_Modified_Since", "If_Unmodified_Since")),
    *({"Cache_Control": value} for value in ("no-cache", "no-store", "max-stale=600", "only-if-cached")),
    *({"Cookie": value} for value in ("_ga=1", "SESS=1", "_ga=1; SESS=1")),
    {"If_Match": '"x"'},
    {"Range": "bytes=0-9"},
    {"content": b"a=b"},
    {"Authorization": "Bearer a"},
    {"Accept_Encoding": "gzip"},
    {"Accept_Language": "de"},
    {"Host": "other.example"},
    {"X_Forwarded_Host": "other.example"},
    {"X_HTTP_Method_Override": "DELETE"},
    {"X_Original_URL": "/other"},
    {"X_Webha_Storable": "1"},
    {"X_Crash": "1"},
)


def check_random_requests(server, seed):
    """Send 150 random requests, each followed by a plain one. Return how many of those came from the cache."""
    generator, hits, history = random.Random(seed), 0, []  # noqa: S311 (repeatable test data)
    for _ in range(150):
        path = f"{generator.choice(PATHS)}{seed}"
        request = {"Host": "site"} | {
            name: value
            for variation in generator.sample(REQUEST_VARIATIONS, generator.randint(1, 3))
            for name, value in variation.items()
        }
        history.append((path, request))
        server.ask(path, "http", **request)
        if generator.random() < 0.02:
            time.sleep(LIFETIME + 0.2)
        begin = time.time()
        status, body, headers = server.ask(path, "http", Host="site")
        context = f"seed {seed}, after {[request for sent, request in history if sent == path][-3:]}"
        assert status == (404 if path.startswith("/missing") else 200), context
        page = json.loads(body)
        assert page["request"] == ["GET", path, "", "", {"HOST": "site"}], context
        assert page["time"] > begin - LIFETIME - 2, context  # HTTP counts a page's age in whole seconds
        assert "X-Webha-Storable" not in headers
        hits += headers.get("X-Cache", "").startswith("HIT")
    return hits


def test_random_requests_cannot_poison_the_cached_page_that_a_normal_visitor_gets():
    with run_apache(app="php", page_cache_seconds=LIFETIME, php_workers=8) as server, ThreadPoolExecutor(4) as pool:
        server.publish("index.php", APPLICATION)
        assert all(pool.map(lambda seed: check_random_requests(server, seed), SEEDS)), "the cache was never used"
