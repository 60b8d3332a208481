"""The status page on real nodes: who gets it, that it tells a failover with its cause, and that nothing is left of
it.
"""

import json
from pathlib import Path

import pytest

from tests.lab.nodes import ROOT, VIP, converge, eventually, everywhere, holder, lab, on, pyinfra, whole
from webha.secrets import status_page
from webha.secrets.keys import SECRETS_DIR

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.long]
ON = ("--data", "status_page=true")
STEPS = ("watch", "apache")
LEFT = "ls /run/webha-watch/status.html /etc/apache2/webha-status.htpasswd 2>/dev/null || :"


def ask(*options: str, scheme: str = "https") -> str:
    return lab("run", "curl", "-sk", "-m", "30", *options, f"{scheme}://{VIP}/webha-status/", check=False)


def code(*options: str, scheme: str = "https") -> str:
    return ask("-o", "/dev/null", "-w", "%{http_code}", *options, scheme=scheme).strip()


def test_status_page_requires_a_password_shows_a_failover_and_can_be_turned_off() -> None:
    for step in STEPS:
        converge(f"tasks/{step}.py", *ON)
    former = holder()
    try:
        assert converge("tasks/apache.py", *ON).converged
        login = ("-u", f"{status_page.USER}:{(ROOT / SECRETS_DIR / status_page.PASSWORD_NAME).read_text().strip()}")
        eventually(lambda: f"The site is served by {former}" in ask(*login), 60, "the page says who serves")
        assert (code(), code("-u", "webha:x"), code(*login, scheme="http")) == ("401", "401", "302")

        on(former, f"crm node standby {former}")
        eventually(lambda: f"from {former} to " in ask(*login), 60, "the page tells the failover")
        eventually(lambda: f"{former} was taken out of service" in ask(*login), 60, "the page tells its cause")
    finally:
        on(former, f"crm node online {former}")
        whole()
        for step in STEPS:
            converge(f"tasks/{step}.py")
    assert "The site is served by" not in ask(*login)  # the site answers there again
    assert set(everywhere(LEFT).values()) == {""}


def test_status_task_can_write_its_report_as_an_html_page(tmp_path: Path) -> None:
    page, report = tmp_path / "status.html", tmp_path / "status.json"
    run = pyinfra("tasks/status.py", "--data", f"html={page}", "--data", f"report={report}")
    assert run.code == 0, run.text[-3000:]
    assert json.loads(report.read_text())["healthy"]
    assert f"The site is served by {holder()}" in page.read_text()
    assert "Nothing is wrong." in page.read_text()
