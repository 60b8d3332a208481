"""The web tier on real nodes: PHP-FPM's failures, shared state, maintenance mode, diverging code, and the handler
switch.
"""

import json
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from shlex import quote

import pytest

from tests.lab.browser import needs_chromium
from tests.lab.client import Client
from tests.lab.nodes import (
    ADDRESSES,
    AS_SITE,
    DOCROOT,
    VIP,
    everywhere,
    find_active_node,
    lab,
    on,
    page,
    pyinfra,
    wait_for_healthy_cluster,
    wait_until,
)

pytestmark = pytest.mark.needs("deployed")
MPM = "curl -s 'http://127.0.0.1:8081/server-status?auto' | sed -n 's/^ServerMPM: //p'"
WEBROOT = "/var/lib/webha/site/www"


def read_problems(tmp_path: Path, layer: str) -> list[str]:
    pyinfra("tasks/status.py", "--data", "recheck=True", "--data", f"report={tmp_path / 'report'}")
    return json.loads((tmp_path / "report").read_text())["layers"][layer]["problems"]


@contextmanager
def publish_script(name: str, text: str) -> Iterator[None]:
    """Put a PHP file on the volume and wait until every node serves it."""
    on("nodoha", f"printf %s {quote(text)} > {DOCROOT}/{name}")
    try:
        wait_until(lambda: all(everywhere(f"ls {WEBROOT}/{name} 2>/dev/null || :").values()), 40, f"{name} is linked")
        yield
    finally:
        on("nodoha", f"rm {DOCROOT}/{name}")


def test_php_session_is_shared_by_all_nodes() -> None:
    with publish_script("visits.php", "<?php session_start(); echo $_SESSION['n'] = ($_SESSION['n'] ?? 0) + 1;"):
        request = "curl -s -b PHPSESSID=labvisits http://127.0.0.1/visits.php"
        first, *later = (int(on(name, request)) for name in ADDRESSES)
    assert later == [first + 1, first + 2]


def test_drupal_maintenance_mode_is_reported_by_status_and_does_not_fail_a_deploy(tmp_path: Path) -> None:
    def set_mode(action: str) -> None:
        request = quote(json.dumps({"root": WEBROOT, "host": VIP, "action": action}))
        on(find_active_node(), f"echo {request} | {AS_SITE} php /usr/local/lib/webha/drupal-update.php")

    wait_for_healthy_cluster()
    set_mode("close")
    try:
        (problem,) = read_problems(tmp_path, "vip")
        assert "maintenance mode" in problem
        run = pyinfra("tasks/vip.py", "-y")
        assert (run.code, "is closed or in maintenance mode" in run.text) == (0, True)
    finally:
        set_mode("open")


def test_file_added_to_one_nodes_local_web_root_is_kept_and_reported_by_status(tmp_path: Path) -> None:
    on("nodoha2", f"echo mine > {WEBROOT}/mine.txt; systemctl start webha-docroot.service")
    try:
        assert on("nodoha2", f"cat {WEBROOT}/mine.txt") == "mine"
        problems = [line for line in read_problems(tmp_path, "drupal") if "mine.txt" in line]
        assert [line.partition(",")[0] for line in problems] == ["nodoha2: its code differs from the release"]
    finally:
        on("nodoha2", f"rm -f {WEBROOT}/mine.txt")


def test_drupal_cron_script_shuts_down_the_drupal_kernel_before_it_exits() -> None:
    if "Stand-in" not in page():
        pytest.skip("only the stand-in logs the end of its kernel")
    assert "the kernel has terminated" in on(
        find_active_node(), f"{AS_SITE} php /usr/local/lib/webha/drupal-cron.php 2>&1"
    )


@needs_chromium
def test_page_cache_never_shows_a_drupal_users_pages_to_other_visitors() -> None:
    if "Stand-in" in page():
        pytest.skip("needs a real Drupal in WEBHA_DRUPAL_ARCHIVE")
    lab("run", sys.executable, "-m", "tests.lab.browser", "drupal")


def test_cached_pages_are_served_while_a_passive_node_loses_power() -> None:
    wait_for_healthy_cluster()
    passive = min(set(ADDRESSES) - {find_active_node()})
    try:
        with Client(path="/?cacheable") as client:
            assert "X-Cache: " in lab("run", "curl", "-si", f"http://{VIP}/?cacheable")
            lab("cut", passive)
            time.sleep(20)
        assert client.failed == 0
    finally:
        lab("boot", passive)
    wait_for_healthy_cluster()


def test_hung_php_fpm_is_restarted_automatically() -> None:
    wait_for_healthy_cluster()
    active = find_active_node()
    on(active, "pkill -STOP php-fpm")
    try:
        alive = "curl -s -m 2 'http://127.0.0.1:8081/?alive' || :"
        wait_until(lambda: on(active, alive) == "alive", 90, "systemd restarts PHP-FPM")
    finally:
        on(active, "pkill -CONT php-fpm || :")
    wait_for_healthy_cluster()
