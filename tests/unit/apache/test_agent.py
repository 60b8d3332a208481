"""Apache's resource agent, run with fake programs in place of those that it calls."""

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
def run_script(tmp_path):
    """A function that runs a script with fake programs on its PATH. Its attributes add them and list their calls."""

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

    run.add_program = lambda name, body=":": fake_program(
        tmp_path, name, f'echo "{name} $*" >> {tmp_path}/done\n{body}'
    )
    run.read_calls = lambda: (tmp_path / "done").read_text().splitlines() if (tmp_path / "done").exists() else []
    run.folder = tmp_path
    return run


@pytest.mark.parametrize(("stock_status", "expected_status"), [(6, 1), (0, 0), (1, 1), (2, 2), (5, 5), (7, 7), (8, 8)])
def test_apache_resource_agent_turns_a_config_error_into_a_generic_error_and_keeps_other_exit_codes(
    run_script, stock_status, expected_status
):
    run_script.add_program("apache-agent", f'echo "$OCF_RESKEY_configfile"; exit {stock_status}')
    text = render("apache/agent.sh.j2")
    assert text.count(STANDARD_AGENT) == 1
    result = run_script(
        text.replace(STANDARD_AGENT, str(run_script.folder / "apache-agent")), "monitor", OCF_RESKEY_configfile="x.conf"
    )
    assert (result.returncode, result.stdout) == (expected_status, "x.conf\n")
    assert run_script.read_calls() == ["apache-agent monitor"]


@pytest.mark.parametrize(
    ("action", "parent", "kills_workers"),
    [("start", "gone", True), ("start", "alive", False), ("start", None, True), ("stop", "gone", False)],
)
def test_apache_resource_agent_kills_orphaned_workers_only_before_a_start(run_script, action, parent, kills_workers):
    run_script.add_program("apache-agent", "exit 0")
    run_script.add_program("pkill", "exit 1")
    pid = run_script.folder / "apache2.pid"
    if parent is not None:
        pid.write_text(f"{os.getpid() if parent == 'alive' else 99999999}\n")
    text = render("apache/agent.sh.j2").replace(STANDARD_AGENT, str(run_script.folder / "apache-agent"))
    result = run_script(text.replace("/run/apache2/apache2.pid", str(pid)), action, OCF_RESKEY_configfile="x.conf")
    assert result.returncode == 0
    kill_calls = ["pkill -KILL -f apache2 .*-f x.conf( |$)"] if kills_workers else []
    assert run_script.read_calls() == [*kill_calls, f"apache-agent {action}"]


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
    ("is_running", "curl_status", "stock_agent_runs"), [(True, 0, False), (True, 22, True), (False, 0, True)]
)
def test_apache_monitor_calls_the_standard_ocf_agent_only_if_apache_is_down_or_its_status_url_fails(
    run_script, is_running, curl_status, stock_agent_runs
):
    run_script.add_program("apache-agent", "exit 7")
    run_script.add_program("curl", f"exit {curl_status}")
    (run_script.folder / "apache2.pid").write_text("42\n")
    (run_script.folder / "42").mkdir()
    (run_script.folder / "42/comm").write_text("apache2\n" if is_running else "bash\n")
    text = render("apache/agent.sh.j2").replace(STANDARD_AGENT, str(run_script.folder / "apache-agent"))
    text = text.replace("/run/apache2", str(run_script.folder)).replace("/proc", str(run_script.folder))
    result = run_script(text, "monitor", OCF_RESKEY_configfile=__file__, OCF_RESKEY_statusurl="http://127.0.0.1/status")
    assert (result.returncode, "apache-agent monitor" in run_script.read_calls()) == (
        7 if stock_agent_runs else 0,
        stock_agent_runs,
    )
