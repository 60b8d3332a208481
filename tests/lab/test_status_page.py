"""The status page on real nodes: access control, a failover with its cause, and turning the page off."""

import json
import time
from pathlib import Path

import pytest

from tests.lab.nodes import (
    ROOT,
    VIP,
    converge,
    everywhere,
    find_active_node,
    lab,
    on,
    pyinfra,
    wait_for_healthy_cluster,
    wait_until,
)
from webha.secrets import status_page
from webha.secrets.keys import SECRETS_DIR
from webha_node.monitor.watch.failovers import HISTORY_PATH, parse_failovers

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.long]
STATUS_PAGE_OPTIONS = ("--data", "status_page=true")
STEPS = ("watch", "apache")
LIST_LEFTOVERS = "ls /run/webha-watch/status.html /etc/apache2/webha-status.htpasswd 2>/dev/null || :"


def fetch_status_page(*options: str, scheme: str = "https") -> str:
    return lab("run", "curl", "-sk", "-m", "30", *options, f"{scheme}://{VIP}/webha-status/", check=False)


def fetch_status_code(*options: str, scheme: str = "https") -> str:
    return fetch_status_page("-o", "/dev/null", "-w", "%{http_code}", *options, scheme=scheme).strip()


def test_status_page_requires_a_password_shows_a_failover_and_can_be_turned_off() -> None:
    for step in STEPS:
        converge(f"tasks/{step}.py", *STATUS_PAGE_OPTIONS)
    old_active = find_active_node()
    try:
        assert converge("tasks/apache.py", *STATUS_PAGE_OPTIONS).converged
        login = ("-u", f"{status_page.USER}:{(ROOT / SECRETS_DIR / status_page.PASSWORD_NAME).read_text().strip()}")
        wait_until(
            lambda: f"The site is served by {old_active}" in fetch_status_page(*login), 60, "the page says who serves"
        )
        assert (fetch_status_code(), fetch_status_code("-u", "webha:x"), fetch_status_code(*login, scheme="http")) == (
            "401",
            "401",
            "302",
        )

        on(old_active, f"crm node standby {old_active}")
        wait_until(lambda: f"from {old_active} to " in fetch_status_page(*login), 60, "the page tells the failover")
        wait_until(
            lambda: f"{old_active} was taken out of service" in fetch_status_page(*login),
            60,
            "the page tells its cause",
        )
    finally:
        on(old_active, f"crm node online {old_active}")
        wait_for_healthy_cluster()
        for step in STEPS:
            converge(f"tasks/{step}.py")
    assert "The site is served by" not in fetch_status_page(*login)  # the site answers there again
    assert set(everywhere(LIST_LEFTOVERS).values()) == {""}


def test_status_task_can_write_its_report_as_an_html_page(tmp_path: Path) -> None:
    html_file, report = tmp_path / "status.html", tmp_path / "status.json"
    run = pyinfra("tasks/status.py", "--data", f"html={html_file}", "--data", f"report={report}")
    assert run.code == 0, run.text[-3000:]
    assert json.loads(report.read_text())["healthy"]
    assert f"The site is served by {find_active_node()}" in html_file.read_text()
    assert "Nothing is wrong." in html_file.read_text()


def test_moves_of_the_virtual_ip_during_a_deploy_are_recorded_as_planned_work() -> None:
    start = time.time()

    def list_causes() -> list[str]:
        history = parse_failovers(on(find_active_node(), f"cat {HISTORY_PATH}", check=False))
        return [failover.code for failover in history if failover.at > start]

    try:
        converge("deploy.py", "--data", "galera_binlog=true")  # restarts MariaDB on one node at a time
    finally:
        converge("deploy.py")
    wait_for_healthy_cluster()
    wait_until(lambda: len(list_causes()) >= 2, 30, "a recorded move for each deploy")
    assert set(list_causes()) == {"planned"}
