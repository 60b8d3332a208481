"""Apache's modules: PHP and its MPM are enabled, whatever was changed by hand."""

import hashlib
import subprocess

import pytest

from webha.apache import operations
from webha.apache.facts import Apache
from webha.apache.state import ApacheState, list_required_modules, parse_running_mpm
from webha.machine.facts import Files
from webha.machine.state import FileState

from ..captured_facts import CONVERGED, parse_capture
from ..stubs import execute_operation, fake_program, get_stdin

SITE = "<VirtualHost *:80>\n"
DEPLOYED_SITE_FILE = FileState("644", "root:root", hashlib.sha256(SITE.encode()).hexdigest())
REQUIRED_MODULES = list_required_modules(["rewrite"])


def run_sites_operation(*enabled):
    server = ApacheState(True, True, frozenset(enabled), frozenset({"webha"}), 1000.0, 900.0)
    files = {"/etc/apache2/sites-available/webha.conf": DEPLOYED_SITE_FILE}
    return execute_operation(
        operations.sites, {"webha": SITE}, {}, REQUIRED_MODULES, 8081, facts={Apache: server, Files: files}
    )


def test_required_apache_modules_always_include_the_event_mpm_and_the_fastcgi_proxy():
    modules = list_required_modules(["rewrite", "proxy"])
    assert modules == ("rewrite", "proxy", "alias", "setenvif", "env", "mpm_event", "proxy_fcgi", "http2")
    assert list_required_modules(["rewrite", "proxy"], encrypted=True) == (*modules, "ssl")


@pytest.mark.parametrize(
    ("enabled", "idle"),
    [
        (REQUIRED_MODULES, True),
        ((*REQUIRED_MODULES, "ssl"), True),
        (("rewrite", "mpm_event"), False),
        ((*REQUIRED_MODULES, "php8.4"), False),
        ((*REQUIRED_MODULES, "mpm_worker"), False),
    ],
)
def test_apache_modules_are_corrected_if_one_is_disabled_or_another_mpm_is_enabled(enabled, idle):
    assert run_sites_operation(*enabled).idle is idle


def test_mpm_prefork_is_disabled_before_mpm_event_is_enabled(tmp_path):
    """a2enmod refuses to enable a second MPM. A temporary folder stands in for /etc/apache2."""
    configuration, tools, log = tmp_path / "apache2", tmp_path / "bin", tmp_path / "log"
    for folder in ("mods-enabled", "sites-available", "sites-enabled"):
        (configuration / folder).mkdir(parents=True)
    (configuration / "envvars").write_text("")
    (configuration / "mods-enabled/mpm_prefork.load").write_text("")
    for name in ("a2enmod", "a2dismod", "a2ensite", "apache2"):
        fake_program(tools, name, f'case $1 in -t) ;; *) echo {name} "$@" >> {log};; esac')
    environment = {"PATH": f"{tools}:/usr/sbin:/usr/bin:/sbin:/bin"}
    for command in run_sites_operation("rewrite", "mpm_prefork").commands:
        text = command.get_raw_value().replace("/etc/apache2", str(configuration))
        result = subprocess.run(
            ["sh", "-c", text], input=get_stdin(command), env=environment, capture_output=True, text=True, check=False
        )
        assert (result.returncode, result.stderr) == (0, "")
    assert log.read_text().splitlines() == 2 * [
        "a2dismod -q -f mpm_prefork",
        "a2enmod -q alias env http2 mpm_event proxy proxy_fcgi rewrite setenvif",
        "a2ensite -q webha",
    ]


STATUS = "Total Accesses: 7\nServerMPM: {}\nParentServerConfigGeneration: 1\n"


@pytest.mark.parametrize(
    ("status", "mpm"), [(STATUS.format("event"), "mpm_event"), (STATUS.format("prefork"), "mpm_prefork"), ("", None)]
)
def test_running_mpm_is_parsed_from_apache_server_status(status, mpm):
    assert parse_running_mpm(status) == mpm


def test_apache_state_recorded_on_a_real_node_is_parsed_as_running_the_prefork_mpm():
    for suite in CONVERGED:
        server = parse_capture(suite, "apache")
        assert server.mpm == "mpm_prefork" in server.modules
        assert not server.has_mpm_mismatch


def run_reload_operation(mpm, changed_at=900.0):
    server = ApacheState(True, True, frozenset(REQUIRED_MODULES), frozenset({"webha"}), 1000.0, changed_at, mpm=mpm)
    return execute_operation(operations.reload_apache, 8081, facts={Apache: server})


def test_apache_with_the_wrong_mpm_is_restarted_instead_of_reloaded():
    """Seen on 2.4: AH00534, "The MPM cannot be changed during restart"; Apache then exits without a report."""
    for changed_at in (900.0, 2000.0):
        stop_command, wait_command = run_reload_operation("mpm_prefork", changed_at).texts
        assert "kill -TERM" in stop_command
        assert "USR1" not in stop_command
        assert "Pacemaker to start Apache again" in wait_command
    assert run_reload_operation("mpm_event").idle
    assert run_reload_operation(None).idle
    assert "kill -USR1" in run_reload_operation("mpm_event", 2000.0).text
