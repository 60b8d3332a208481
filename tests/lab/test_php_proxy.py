"""Pages on all nodes and the limits per client, through the real HAProxy. The tests build on each other."""

import itertools
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import pytest

from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.lab import nodes
from tests.lab.client import Client
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, everywhere, find_active_node, lab, on, wait_until
from tests.lab.restorepoints import CONFIRM
from webha.ground.manifest import NODE_ARCHIVE
from webha.proxy.files import ClientLimits
from webha.proxy.manifest import CONFIG_PATH, UNIT
from webha_node.gluster.verification import DOUBT_MARKER_PATH
from webha_node.monitor.watch.checks import get_overload_marker
from webha_node.site.web_server import SERVED_RELEASE_FILE

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
WORKERS = 12
COMMON = (*TARGET_OPTIONS, "--data", f"php_workers={WORKERS}", "--data", 'trusted_proxies=["10.0.0.1"]')
PLAIN = (*COMMON, *nodes.NO_CLIENT_LIMITS)
SHARED = (*PLAIN, "--data", "render_on_all_nodes=True")
LIMITED = (
    *COMMON,
    *("--data", "render_on_all_nodes=True"),
    *("--data", "client_limits=True"),
    *("--data", 'client_limits_exempt=["192.0.2.0/24"]'),
)
# Names the node that runs it, the node whose database it uses, and when it began and ended.
PAGE = """<?php isset($_GET['number']) || exit('<title>Front page</title>');
unset($_SERVER['WEBHA_PROXY']); // the stand-in for Drupal lacks Symfony
$began = microtime(true); $app_root = __DIR__; $site_path = 'sites/default';
require "$app_root/$site_path/settings.php"; $options = $databases['default']['default'];
$database = new mysqli('localhost', $options['username'], $options['password'], '', 0, $options['unix_socket']);
usleep((int) (($_GET['seconds'] ?? 0) * 1e6));
$writer = $database->query('SELECT @@hostname')->fetch_row()[0];
header('X-Probe: ' . implode(' ', [gethostname(), $writer, $began, microtime(true)]));"""
NODE_PYTHON = f"import sys, time; sys.path.insert(0, '{NODE_ARCHIVE}')"
_request_numbers = itertools.count(step=1000)


class Answer(NamedTuple):
    status: str
    seconds: str
    renderer: str = ""
    writer: str = ""
    began: str = "0"
    ended: str = "0"


def request_pages(
    count: int, *options: str, seconds: float = 1, client: str = "192.0.2.1", path: str = "/probe"
) -> list[Answer]:
    """Request ``count`` pages at once that no cache holds."""
    first = next(_request_numbers)
    output = lab(
        *("run", "curl", "-s", "-m", "60", "-Z", "--parallel-immediate", "--parallel-max", "200", "-o", "/dev/null"),
        *("-w", "%{http_code} %{time_total} %header{x-probe}\n", "-H", f"X-Forwarded-For: {client}", *options),
        f"http://{VIP}{path}?seconds={seconds}&number=[{first}-{first + count - 1}]",
        check=False,
    )
    return [Answer(*line.split()) for line in output.splitlines() if line[:3].isdigit()]


def list_renderers(*options: str, path: str = "/probe") -> set[str]:
    answers = request_pages(WORKERS, *options, path=path)
    assert [answer.status for answer in answers] == ["200"] * WORKERS
    return {answer.renderer for answer in answers}


def wait_for_renderers(expected: set[str]) -> None:
    wait_until(lambda: list_renderers() == expected, 90, f"pages from {', '.join(sorted(expected))}")


def wait_for_open_requests(node: str, count: int) -> None:
    command = "ss -Hx | grep -c php@main || :"
    wait_until(lambda: int(on(node, command)) >= count, 30, f"{count} open requests", pause=0.1)


def count_most_at_once(answers: list[Answer]) -> int:
    spans = [(float(answer.began), float(answer.ended)) for answer in answers if answer.status == "200"]
    return max(sum(began <= moment < ended for began, ended in spans) for moment, _ in spans)


def find_passive_node() -> str:
    return max(set(ADDRESSES) - {find_active_node()})


def add_page() -> None:
    """Make the page the nodes' front controller, until the next deploy sets it aside."""
    call = "fpm.clear_code_caches('/run/php/webha-health@main.sock')"
    clear = f'python3 -c "{NODE_PYTHON}; from webha_node.web import fpm; {call}"'
    write = f"tee other.php new.php >/dev/null <<'EOF'\n{PAGE}\nEOF"
    everywhere(f"cd /var/lib/webha/site/www; {write}\nmv new.php index.php; {clear}")


@pytest.fixture(scope="module", autouse=True)
def proxy() -> Iterator[None]:
    on("nodoha", f"rm -rf {TARGET} {DOCROOT}/.webha-backup; mkdir {TARGET}")
    nodes.converge("deploy.py", *PLAIN)
    with Client() as visitor:
        run = nodes.converge("deploy.py", *LIMITED)
    assert visitor.failed == 0
    assert "renders no pages" not in run.text
    yield
    on("nodoha", f"rm -rf {TARGET}")


@pytest.fixture
def page() -> None:
    add_page()
    wait_for_renderers(set(ADDRESSES))


def test_a_second_deploy_changes_nothing() -> None:
    rerun = nodes.converge("deploy.py", *LIMITED)
    assert rerun.converged, rerun.changed


@pytest.mark.usefixtures("page")
def test_other_nodes_render_only_the_excess_and_use_the_active_nodes_database() -> None:
    active = find_active_node()
    assert {request_pages(1, seconds=0)[0].renderer for _ in range(5)} == {active}
    assert {(answer.renderer, answer.writer) for answer in request_pages(WORKERS)} == {
        (name, active) for name in ADDRESSES
    }


@pytest.mark.usefixtures("page")
def test_requests_with_a_cookie_a_body_a_password_or_a_script_stay_on_the_active_node() -> None:
    active = {find_active_node()}
    for options in (("-b", "SESS1=1"), ("-d", "a=1"), ("-X", "GET", "-d", "a=1"), ("-X", "DELETE"), ("-u", "a:b")):
        assert list_renderers(*options) == active, options
    assert list_renderers(path="/other%2ephp") == active
    assert list_renderers("-b", "_ga=1") == set(ADDRESSES)


@pytest.mark.usefixtures("page")
def test_a_crawler_leaves_workers_for_sessions_and_its_rejected_pages_count_as_an_overload() -> None:
    active = find_active_node()
    on(active, f"rm -f {get_overload_marker('main')}")
    with ThreadPoolExecutor() as pool:
        crawl = pool.submit(request_pages, 60, seconds=8)
        wait_for_open_requests(active, 60)
        (session,) = request_pages(1, "-b", "SESS1=1", seconds=0)
    assert session.status == "200"
    assert float(session.ended) < min(float(answer.ended) for answer in crawl.result() if answer.status == "200")
    assert {answer.status for answer in crawl.result()} == {"200", "503"}
    wait_until(lambda: on(active, f"ls {get_overload_marker('main')}", check=False) != "", 30, "the overload marker")


def test_php_is_closed_to_clients_without_a_nodes_certificate() -> None:
    passive = find_passive_node()
    connect = f"openssl s_client -quiet -alpn database:main -connect {ADDRESSES[find_active_node()]}:8083"
    assert "MariaDB" not in on(passive, f"timeout 3 {connect} 2>&1 | tr -cd '[:print:]'; :")
    assert "MariaDB" in on(passive, f"timeout 3 {connect} -cert /etc/mysql/webha-node.pem 2>&1 | tr -cd '[:print:]'; :")
    tunnels = "/run/webha-proxy/site@main"
    assert on(passive, f"runuser -u nobody -- ls {tunnels} 2>/dev/null || echo denied") == "denied"


@pytest.mark.usefixtures("page")
@pytest.mark.parametrize(
    ("fault", "repair"),
    [
        pytest.param(
            f"systemctl stop webha-docroot.timer webha-docroot; echo other > {SERVED_RELEASE_FILE}",
            "systemctl start webha-docroot.timer",
            id="another release",
        ),
        pytest.param(
            f"systemctl stop webha-docroot.timer webha-docroot; touch {DOUBT_MARKER_PATH}",
            f"rm {DOUBT_MARKER_PATH}; systemctl start webha-docroot.timer",
            id="brick in doubt",
        ),
        pytest.param("crm_standby -v on", "crm_standby -D", id="out of service"),
    ],
)
def test_a_node_that_is_not_ready_gets_no_pages_until_it_is(fault: str, repair: str) -> None:
    passive = find_passive_node()
    on(passive, fault)
    try:
        wait_for_renderers(set(ADDRESSES) - {passive})
    finally:
        on(passive, repair)
    wait_for_renderers(set(ADDRESSES))


@pytest.mark.usefixtures("page")
def test_one_client_gets_a_few_workers_while_its_other_requests_wait() -> None:
    answers = request_pages(30, "-b", "SESS1=1", seconds=0.3, client="203.0.113.1")
    assert [answer.status for answer in answers] == ["200"] * 30
    assert count_most_at_once(answers) < WORKERS
    assert count_most_at_once(request_pages(30, "-b", "SESS1=1", seconds=2)) == WORKERS  # an exempt address


@pytest.mark.usefixtures("page")
def test_a_flood_is_rejected_and_fails_no_other_visitor() -> None:
    with ThreadPoolExecutor() as pool:
        flood = pool.submit(request_pages, 200, seconds=0.5, client="2001:db8::1")
        others = []
        while not flood.done():
            others += request_pages(1, seconds=0, client="2001:db8:1::1")
    assert {answer.status for answer in others} == {"200"}
    assert {answer.status for answer in flood.result()} == {"200", "503"}
    assert count_most_at_once(flood.result()) < WORKERS


@pytest.mark.usefixtures("page")
def test_repeated_logins_are_delayed_and_then_rejected_for_that_client_only() -> None:
    limits, login = ClientLimits(), {"path": "/user/%6cogin", "client": "203.0.113.2"}
    form = ("-d", "a=1", "-H", "X-Forwarded-Proto: https")  # a login without encryption is redirected
    prompt = request_pages(limits.prompt_logins, *form, **login)
    # HAProxy estimates the rate from two fixed periods, so its count is a little low after a period has ended.
    request_pages(5, *form, seconds=0, **login)
    delayed = request_pages(5, *form, **login)
    assert {answer.status for answer in prompt + delayed} == {"200"}
    assert min(float(answer.seconds) for answer in delayed) >= limits.delay_seconds
    request_pages(limits.most_logins, *form, seconds=0, **login)
    assert Counter(answer.status for answer in request_pages(3, *form, **login)) == {"503": 3}
    assert request_pages(1, path="/", client="203.0.113.2")[0].status == "200"
    assert request_pages(1, *form, path="/user/login", client="203.0.113.3")[0].status == "200"


@pytest.mark.usefixtures("page")
def test_a_backup_waits_for_the_pages_on_other_nodes() -> None:
    active = find_active_node()
    close_gate = "from webha_node.backup import gate; assert gate.close_gate(0.5); print(time.time())"
    with ThreadPoolExecutor() as pool:
        pages = pool.submit(request_pages, 8, seconds=5)
        wait_for_open_requests(active, 8)
        closed_at = float(on(active, f'python3 -c "{NODE_PYTHON}; {close_gate}"'))
    assert {answer.renderer for answer in pages.result()} > {active}
    assert closed_at > max(float(answer.ended) for answer in pages.result())


def test_all_nodes_still_render_after_a_refused_restore_and_after_a_restore_of_the_uploads() -> None:
    nodes.converge("tasks/backup.py", *LIMITED)
    assert "confirm=hacloud" in nodes.expect_refusal("tasks/restore.py", *LIMITED)
    add_page()
    wait_for_renderers(set(ADDRESSES))
    restore = nodes.converge("tasks/restore.py", *LIMITED, *CONFIRM, "--data", "part=files")
    assert "restored the uploads from the point" in restore.text
    wait_for_renderers(set(ADDRESSES))


def test_a_site_with_its_own_database_settings_is_rendered_only_by_the_active_node() -> None:
    local = f"{DOCROOT}/sites/default/settings.local.php"
    on("nodoha", f"cp -a {local} /root/local.php; echo \"\\$databases['default']['default']['port'] = 0;\" >> {local}")
    try:
        assert f"because {local} chooses" in nodes.converge("tasks/drupal.py", *LIMITED).text
        add_page()
        assert list_renderers() == {find_active_node()}
    finally:
        on("nodoha", f"cat /root/local.php > {local}; rm /root/local.php")
    nodes.converge("tasks/drupal.py", *LIMITED)


def test_all_nodes_render_again_after_the_ca_is_replaced() -> None:
    nodes.converge("tasks/rotate.py", *LIMITED, "--data", "part=ca")
    add_page()
    wait_for_renderers(set(ADDRESSES))


@pytest.mark.usefixtures("page")
def test_a_killed_proxy_returns_and_one_that_hangs_moves_the_address() -> None:
    first = find_active_node()
    on(first, f"systemctl kill --signal=KILL {UNIT}")
    wait_until(lambda: request_pages(1, seconds=0)[0].status == "200", 30, "a page")
    assert find_active_node() == first
    on(first, f"systemctl kill --signal=STOP {UNIT}")
    try:
        wait_until(lambda: f" {VIP}/" not in on(first, "ip -o address"), 120, "the address to leave")
    finally:
        on(first, f"systemctl kill --signal=CONT {UNIT}")
    nodes.wait_for_healthy_cluster()
    wait_for_renderers(set(ADDRESSES))
    assert {answer.writer for answer in request_pages(WORKERS)} == {find_active_node()} != {first}


def test_turning_both_settings_off_removes_the_proxy_and_fails_no_request() -> None:
    nodes.converge("tasks/drupal.py", *LIMITED)  # brings back the site's own front controller
    with Client() as visitor:
        nodes.converge("deploy.py", *SHARED)
        nodes.converge("deploy.py", *PLAIN)
    assert visitor.failed == 0
    leftovers = (
        f"pgrep -x haproxy; ls -d {CONFIG_PATH} /run/webha-proxy /usr/local/lib/webha/health/render* 2>/dev/null; :"
    )
    assert set(everywhere(leftovers).values()) == {""}
    rerun = nodes.converge("deploy.py", *PLAIN)
    assert rerun.converged, rerun.changed
