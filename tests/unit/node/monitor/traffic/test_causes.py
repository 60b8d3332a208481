"""The report's first cause is the one that an operator would name."""

import pytest

from webha.console.traffic import format_reports
from webha_node.monitor.site_health import are_pages_failing
from webha_node.monitor.traffic import cpu_use, php_logs
from webha_node.monitor.traffic.tally import Subject
from webha_node.protocol import ReadTraffic

from .records import START, format_hit, format_request


def add_ordinary_traffic(recording, seconds=600, start=START):
    for second in range(start, start + seconds, 2):
        address = f"192.0.2.{second % 50}"
        recording.add_requests([format_hit(second), format_hit(second, "/shop/")])
        recording.add_requests([format_request(second, "/cart/", ms=300, address=address, php="session")])


def add_slow_pages(recording, start=START, seconds=180, **evidence):
    """Add a slow product page every five seconds, each with the given keys and seconds."""
    for second in range(start, start + seconds, 5):
        recording.add_requests(
            [format_request(second, f"/product/p{second % 35}/", ms=2500, address=f"192.0.2.{second % 9}")]
        )
        for subject, (key, cost) in evidence.items():
            recording.find_tally(second).add(subject, key, cost)


def add_cpu_use(recording, consumer):
    for second in range(START, START + 180, 20):
        for name, seconds in {cpu_use.CAPACITY: 40, cpu_use.BUSY: 39, consumer: 25}.items():
            recording.find_tally(second).add(Subject.CPU, name, seconds)


def build_trace(component, activity):
    return f"{component}\t{activity}\tsync.php", 0


def get_headline(recording, **period):
    text = format_reports([recording.report(**period)], ReadTraffic(4e9, 4e9), has_several_sites=False)
    return text.partition("\n")[0]


def test_healthy_site_with_a_few_slow_requests_and_a_stray_error_has_no_cause(recording):
    add_ordinary_traffic(recording)
    for second, file in enumerate(("a.php", "b.php", "c.php", "d.php")):
        recording.add_requests([format_request(START + second, "/wp-admin/", ms=3000, php="session")])
        recording.find_tally(START).add(Subject.TRACES, f"plugin woocommerce\t{php_logs.CODE}\t{file}")
    recording.add_requests([format_request(START + 99, "/old/", status=500)])
    assert get_headline(recording) == "No cause found: there are too few errors to tell."


@pytest.mark.parametrize(
    ("evidence", "words"),
    [
        (
            {"traces": build_trace("plugin stock", php_logs.SLEEP)},
            ["plugin stock is slow", "/product/* takes 2.5 s", "deactivate stock"],
        ),
        ({"traces": build_trace("module stock", php_logs.CODE)}, ["module stock is slow", "logs slow"]),
        (
            {"traces": build_trace("plugin stock", php_logs.NETWORK), "hosts": ("erp.example.org", 2)},
            ["plugin stock waits for the outside service erp.example.org"],
        ),
        (
            {"traces": build_trace("plugin stock", php_logs.DATABASE), "queries": ("SELECT ? FROM stock", 2)},
            ["slow query of the plugin stock: SELECT ? FROM stock"],
        ),
        (
            {
                "traces": build_trace("plugin stock", php_logs.DATABASE),
                "queries": ("COMMIT", 2),
                "disks": ("web2", 0.4),
            },
            ["disk of web2 is slow"],
        ),
        ({}, ["/product/* takes 2.5 s, in no single place"]),
    ],
)
def test_slow_pages_are_explained_by_where_they_waited_also_an_hour_later(recording, evidence, words):
    add_ordinary_traffic(recording, 4000)
    add_slow_pages(recording, **evidence)
    headline = get_headline(recording, until=START + 4000)
    assert [word for word in words if word not in headline] == [], headline


@pytest.mark.parametrize(
    ("consumer", "words"),
    [
        (cpu_use.name_cron_consumer("main"), "heavy cron job"),
        (cpu_use.name_site_consumer("blog"), "the site blog uses the CPUs"),
        (cpu_use.name_site_consumer("main"), "more uncached requests than the node can serve"),
    ],
)
def test_slow_pages_on_a_busy_node_are_explained_by_who_used_the_cpus(recording, consumer, words):
    add_slow_pages(recording)
    add_cpu_use(recording, consumer)
    assert words in get_headline(recording)


def test_plugin_that_overloads_the_cpus_is_named_although_most_samples_fall_elsewhere(recording):
    add_slow_pages(recording, traces=build_trace("plugin stock", php_logs.CODE))
    add_cpu_use(recording, cpu_use.name_site_consumer("main"))
    for second in range(180):
        recording.find_tally(START + second).add(Subject.TRACES, f"plugin woocommerce\tcomputes\t{second % 6}.php")
    assert "the plugin stock is slow" in get_headline(recording)


@pytest.mark.parametrize(
    ("fields", "line"),
    [
        ({"agent": "Mozilla/5.0 (compatible; BadBot/2)"}, 'blocked_clients = ["BadBot"]'),
        ({}, 'blocked_clients = ["203.0.113.7"]'),
        ({"php": "cookie chat_id"}, 'page_cache_cookies = ["chat_id"]'),
        ({"reason": "sets the cookie PHPSESSID"}, "find its name in the code, and turn that off."),
    ],
)
def test_crawler_or_cookie_is_named_with_the_line_that_helps(recording, fields, line):
    add_ordinary_traffic(recording, 180)
    recording.add_requests(
        format_request(START + n / 3, f"/?s={n}", ms=400, address="203.0.113.7", **fields) for n in range(540)
    )
    assert get_headline(recording).endswith(line)


@pytest.mark.parametrize(
    ("url", "fields", "words"),
    [
        ("/wp-admin/admin-ajax.php", {"php": "method POST"}, "requests for /wp-admin/admin-ajax.php take 100%"),
        ("/node/1", {"reason": "its data change with each request"}, "out of the page cache: its data change"),
    ],
)
def test_many_quick_requests_that_miss_the_cache_are_named_before_the_site_is_slow(recording, url, fields, words):
    recording.add_requests(
        format_request(START + n / 7, url, address=f"192.0.2.{n % 20}", **fields) for n in range(840)
    )
    assert words in get_headline(recording)


def test_cause_that_goes_on_comes_before_a_worse_one_that_has_ended(recording):
    add_slow_pages(recording, seconds=900, traces=build_trace("plugin first", php_logs.SLEEP))
    add_slow_pages(recording, START + 1200, 60, traces=build_trace("plugin second", php_logs.SLEEP))
    assert "plugin second" in get_headline(recording, until=START + 1260)
    assert "now over): the plugin first" in get_headline(recording, until=START + 3600)


def test_control_characters_in_a_url_or_a_user_agent_do_not_reach_the_terminal(recording):
    recording.add_requests([format_request(START, "/%1b]0;x%07", agent="\x1b[2J\x07")])
    text = format_reports([recording.report()], ReadTraffic(4e9, 4e9), has_several_sites=False)
    assert "\\x1b[2J" in text
    assert text.replace("\n", "").isprintable()


def add_failures(recording, seconds=80, urls=9, addresses=9, **fields):
    for n in range(seconds // 2):
        url, address = f"/node/{n % urls}", f"198.51.100.{n % addresses}"
        recording.add_requests([format_request(START + 2 * n, url, address=address, **{"status": 500} | fields)])


@pytest.mark.parametrize(
    ("failures", "is_broken"),
    [
        ({}, True),
        ({"status": 200, "body": 0}, True),
        ({"status": 200, "body": 0, "sent": 0}, False),  # the visitors have left
        ({"urls": 1}, False),
        ({"addresses": 1}, False),
        ({"agent": "Mozilla/5.0 (compatible; Googlebot/2.1)"}, False),
        ({"status": 503, "state": "maintenance"}, False),
        ({"seconds": 30}, False),
    ],
)
def test_site_is_broken_only_if_several_pages_keep_failing_for_several_visitors(recording, failures, is_broken):
    add_ordinary_traffic(recording, 80)
    add_failures(recording, **failures)
    assert are_pages_failing(recording.read_records()) is is_broken


def test_site_is_no_longer_broken_once_enough_pages_have_worked(recording):
    add_ordinary_traffic(recording, 100)
    add_failures(recording)
    assert not are_pages_failing(recording.read_records())


def test_one_new_error_does_not_revive_earlier_failures(recording):
    add_failures(recording)
    recording.add_requests([format_request(START + 170, status=500)])
    assert not are_pages_failing(recording.read_records())
