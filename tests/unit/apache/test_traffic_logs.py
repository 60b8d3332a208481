"""What the real Apache, PHP-FPM, MariaDB and WordPress log becomes the right report, and blocking works."""

import json
import socket
import time
from pathlib import Path

import pytest

from webha.galera.manifest import SLOW_LOG_VARIABLES
from webha_node.monitor import notices
from webha_node.monitor.traffic import php_logs, query_log
from webha_node.monitor.traffic.query_log import QUERY_LOG
from webha_node.system import sql

from ..node.mariadb import PRESENT, server
from ..node.monitor.traffic.records import recording
from ..patch.wordpress import CODE
from .real_server import needs_apache
from .real_wordpress import run_wordpress, wait_for

__all__ = ["recording", "server"]
pytestmark = [needs_apache, PRESENT, pytest.mark.skipif(not CODE.is_dir(), reason="needs wordpress")]
_PLUGIN = """<?php
function stock_sleep() { usleep(1800000); }
function stock_fetch($url) { wp_remote_get($url, ['timeout' => 1]); }
function stock_fail() { echo str_repeat('x', 9000); flush(); stock_missing('hunter2'); }
"""


@pytest.fixture
def site(server):  # noqa: ARG001 (WordPress needs the database)
    with run_wordpress(blocked_clients=["127.0.0.9", "127.0.1.0/24", "Bad.Bot/2"]) as wordpress:
        wordpress.server.publish("wp-content/mu-plugins/stock.php", _PLUGIN)
        yield wordpress


def read_report(site, recording):
    def read_lines(name):
        path = site.server.folder / name
        return path.read_bytes().splitlines(keepends=True) if path.exists() else []

    site.visit("/wp-content/themes/test/style.css?last=1")
    wait_for(lambda: b"?last=1" in b"".join(read_lines("access.log")), "Apache has logged the last request")
    recording.add_requests(line for line in read_lines("access.log") if b"?last=1" not in line)
    php_logs.count_errors(read_lines("error.log"), recording.find_tally)
    php_logs.count_traces(read_lines("php-slow.log"), recording.find_tally)
    return recording.report()


def test_log_says_why_each_request_bypassed_the_cache_and_leaves_out_the_nodes_own_checks(site, recording):
    path = site.add_page("return 'text';")
    site.warm(path)
    site.visit(path, Cookie="_ga=hunter2; chat_id=hunter2; other=1")
    site.visit(path, Cookie="chat_id=1; wordpress_logged_in_0123456789abcdef=hunter2")
    site.server.ask(path, method="POST", content=b"", Host="localhost")
    site.visit(path, Cookie="webha-check=1")
    site.visit(path, "127.0.0.2", Cookie="webha-check=1")
    report = read_report(site, recording)
    reasons = {row["reason"]: row["count"] for row in report["uncached"] if row["reason"] != "not compared yet"}
    assert reasons == {"cookie chat_id": 1, "session": 1, "method POST": 1, "cookie webha-check": 1}
    assert report["results"]["hit"] == 1
    assert "hunter2" not in (site.server.folder / "access.log").read_text()


def test_report_names_the_slow_plugin_the_outside_host_and_a_fatal_error_after_output(site, recording):
    site.visit(site.add_page(""), Cookie="x=1")  # PHP samples a request once, and the first may still be compiling then
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = f"http://127.0.0.1:{silent.getsockname()[1]}/?key=hunter2"
        codes = ("stock_sleep();", f"stock_fetch('{url}');", "stock_fail();")
        statuses = [site.visit(site.add_page(code), Cookie="x=1").status for code in codes]
    report = read_report(site, recording)
    assert statuses == [200, 200, 200]
    assert {
        "component": "mu-plugin stock",
        "activity": "sleeps",
        "file": "stock.php",
        "count": 1,
        "seconds": 0,
    } in report["waits"]
    assert [row["host"] for row in report["hosts"]] == ["127.0.0.1"]
    assert [(row["component"], row["message"], row["place"]) for row in report["fatal_errors"]] == [
        ("mu-plugin stock", "Error: Call to undefined function stock_missing()", "stock.php:4")
    ]
    assert report["errors"] == 1
    assert "hunter2" not in json.dumps(report)


def test_empty_page_is_not_cached_so_each_visit_counts_as_an_error(site, recording):
    assert site.warm(site.add_page("exit;")).headers["X-Cache-Reason"] == "empty"
    assert read_report(site, recording)["errors"] == 4


def test_slow_query_is_read_from_mariadbs_log_without_its_values(site):
    log = Path(sql.SOCKET_PATH).with_name("slow.log")
    settings = "".join(f"SET GLOBAL {name} = {value}; " for name, value in SLOW_LOG_VARIABLES.items())
    assert sql.run_query(settings.replace(str(QUERY_LOG), str(log)), seconds=10).returncode == 0
    site.run_php("""$wpdb->query("SELECT SLEEP(0.4)\\nFROM wp_users WHERE user_pass <> 'hunter2'");""")
    sql.run_query("SET GLOBAL slow_query_log = OFF", seconds=10)
    queries = [query for query in query_log.parse_queries([log.read_bytes()]) if "SLEEP" in query.text]
    assert [(query.user, query.text) for query in queries] == [
        ("web", "SELECT SLEEP(?) FROM wp_users WHERE user_pass <> ?")
    ]
    assert queries[0].seconds >= 0.4
    assert queries[0].ended_at <= time.time()


def test_blocked_addresses_and_user_agents_get_403_also_for_a_cached_page(site):
    path = site.add_page("return 'text';")
    assert site.warm(path, "127.0.0.2").is_hit
    sources = ("127.0.0.9", "127.0.1.77", "127.0.0.2")
    assert [site.visit(path, source).status for source in sources] == [403, 403, 200]
    agents = ("Mozilla/5.0 (compatible; bad.bot/2.1)", "BadxBot/2")
    assert [site.visit(path, "127.0.0.2", User_Agent=agent).status for agent in agents] == [403, 200]
    assert site.visit(path, "127.0.0.1", User_Agent=agents[0]).status == 200  # the node's own checks


def test_only_administrators_see_a_notice_and_each_new_topic_is_mailed_once(site):
    def publish(*topics):
        site.server.write(
            str(notices.get_notices_path("main")), json.dumps({topic: notices.TEXTS[topic] for topic in topics})
        )

    def mail(result="true"):
        send = f"function ($_, $mail) {{ echo $mail['to'], $mail['message']; return {result}; }}"
        hook = f"add_filter('pre_wp_mail', {send}, 10, 2);"
        return site.run_php(f"{hook} Webha\\Notices\\mail_administrator();")

    def show(user):
        return site.run_php(f"wp_set_current_user({user}); $pagenow = 'edit.php'; do_action('admin_notices');")

    site.run_php(
        "$wpdb->update($wpdb->options, ['option_value' => 'owner@shop.test'], ['option_name' => 'admin_email']);"
    )
    assert mail() == ""
    publish("node")
    assert ("has failed" in show(1), show(0)) == (True, "")
    assert mail().startswith("owner@shop.testA machine of the cluster has failed")
    assert mail() == ""
    publish("node", "backup")
    assert "no recent, working backup" in mail("false")
    assert mail() == ""  # a failure is tried again in an hour
