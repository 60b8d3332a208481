"""The shell scripts that Pacemaker and systemd run on the nodes, run here with other programs in their places."""

import os
import subprocess
from types import SimpleNamespace

import pytest

from webha.apache.state import RESOURCE_AGENT_PATH
from webha.ground.render import render

from ..stubs import NAMES, fake_program

NODES = [SimpleNamespace(name=name, address=f"10.0.0.{133 + i}") for i, name in enumerate(NAMES)]
STANDARD_AGENT = "/usr/lib/ocf/resource.d/heartbeat/apache"


@pytest.fixture
def here(tmp_path):
    """Where a script's programs are, and what runs it there: its standard input, its environment."""

    def run(text, *arguments, stdin="", **environment):
        (tmp_path / "script").write_text(text)
        path = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
        return subprocess.run(
            ["sh", tmp_path / "script", *arguments],
            input=stdin,
            capture_output=True,
            text=True,
            env=path | environment,
            timeout=20,
            check=False,
        )

    run.program = lambda name, body=":": fake_program(tmp_path, name, f'echo "{name} $*" >> {tmp_path}/done\n{body}')
    run.done = lambda: (tmp_path / "done").read_text().splitlines() if (tmp_path / "done").exists() else []
    run.folder = tmp_path
    return run


@pytest.mark.parametrize(("code", "passed"), [(6, 1), (0, 0), (1, 1), (2, 2), (5, 5), (7, 7), (8, 8)])
def test_apache_resource_agent_reports_a_configuration_error_as_local_and_passes_other_exit_codes_on(
    here, code, passed
):
    here.program("apache-agent", f'echo "$OCF_RESKEY_configfile"; exit {code}')
    text = render("apache/agent.sh.j2")
    assert text.count(STANDARD_AGENT) == 1
    done = here(
        text.replace(STANDARD_AGENT, str(here.folder / "apache-agent")), "monitor", OCF_RESKEY_configfile="x.conf"
    )
    assert (done.returncode, done.stdout) == (passed, "x.conf\n")
    assert here.done() == ["apache-agent monitor"]


@pytest.mark.parametrize(
    ("action", "parent", "ended"),
    [("start", "gone", True), ("start", "alive", False), ("start", None, True), ("stop", "gone", False)],
)
def test_apache_resource_agent_kills_orphaned_workers_only_before_a_start(here, action, parent, ended):
    here.program("apache-agent", "exit 0")
    here.program("pkill", "exit 1")
    pid = here.folder / "apache2.pid"
    if parent is not None:
        pid.write_text(f"{os.getpid() if parent == 'alive' else 99999999}\n")
    text = render("apache/agent.sh.j2").replace(STANDARD_AGENT, str(here.folder / "apache-agent"))
    done = here(text.replace("/run/apache2/apache2.pid", str(pid)), action, OCF_RESKEY_configfile="x.conf")
    assert done.returncode == 0
    killing = ["pkill -KILL -f apache2 .*-f x.conf( |$)"] if ended else []
    assert here.done() == [*killing, f"apache-agent {action}"]


def test_apache_resource_agent_is_installed_where_pacemaker_looks_for_ocf_webha_apache():
    assert RESOURCE_AGENT_PATH == "/usr/lib/ocf/resource.d/webha/apache"
    assert STANDARD_AGENT != RESOURCE_AGENT_PATH


@pytest.mark.parametrize(
    ("template", "values"),
    [
        ("apache/agent.sh.j2", {}),
    ],
)
def test_apache_resource_agent_has_a_shebang_and_valid_shell_syntax(template, values):
    text = render(template, **values)
    assert text.startswith("#!/bin/sh\n")
    subprocess.run(["sh", "-n"], input=text, text=True, check=True)


@pytest.mark.parametrize(
    ("running", "page", "stock_agent_runs"), [(True, 0, False), (True, 22, True), (False, 0, True)]
)
def test_apache_monitor_skips_the_stock_resource_agent_only_if_apache_is_healthy(here, running, page, stock_agent_runs):
    here.program("apache-agent", "exit 7")
    here.program("curl", f"exit {page}")
    (here.folder / "apache2.pid").write_text("42\n")
    (here.folder / "42").mkdir()
    (here.folder / "42/comm").write_text("apache2\n" if running else "bash\n")
    text = render("apache/agent.sh.j2").replace(STANDARD_AGENT, str(here.folder / "apache-agent"))
    text = text.replace("/run/apache2", str(here.folder)).replace("/proc", str(here.folder))
    done = here(text, "monitor", OCF_RESKEY_configfile=__file__, OCF_RESKEY_statusurl="http://127.0.0.1/status")
    assert (done.returncode, "apache-agent monitor" in here.done()) == (7 if stock_agent_runs else 0, stock_agent_runs)
