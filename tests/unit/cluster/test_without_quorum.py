"""Pacemaker's own scheduler on a node that has lost the majority."""

import shutil
import subprocess

import pytest

from webha.cluster.cib import Cib, Clone, DesiredCib, merge_desired_objects

from ..captured_facts import CONVERGED, read_capture
from ..stubs import NAMES

WEB = DesiredCib(clones=(Clone("WebServer-clone", "WebServer"),))


def test_web_server_clone_is_configured_to_run_without_quorum():
    bare = Cib("0.1", '<configuration><resources><primitive id="WebServer"/></resources></configuration>')
    assert 'name="requires" value="nothing"' in merge_desired_objects(bare, WEB)[0]


def list_supported_suites() -> list[str]:
    """Return the Debian releases whose CIB the local crm_simulate can read: its own and older ones."""
    if not shutil.which("crm_simulate"):
        return []
    output = subprocess.run(["crm_simulate", "--version"], capture_output=True, text=True, check=True).stdout
    return ["bookworm"] if output.startswith("Pacemaker 2") else list(CONVERGED)


@pytest.mark.skipif(not shutil.which("crm_simulate"), reason="needs Debian's package pacemaker-cli-utils")
@pytest.mark.parametrize("suite", list_supported_suites())
@pytest.mark.parametrize("survivor", NAMES)
def test_pacemaker_keeps_apache_running_but_not_the_virtual_ip_when_quorum_is_lost(
    tmp_path, monkeypatch, suite, survivor
):
    (tmp_path / "cib.xml").write_text(read_capture(suite, "cib").split("\n", 1)[1].rsplit("@@webha-end", 1)[0].strip())
    monkeypatch.setenv("CIB_shadow_dir", str(tmp_path))  # or it works in /var/lib/pacemaker
    lost = [f"--node-fail={name}" for name in NAMES if name != survivor]
    command = ("crm_simulate", "--xml-file", tmp_path / "cib.xml", "--quorum=false", *lost, "--simulate")
    output = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    summary = output.split("Transition Summary:")[1].split("Executing")[0]
    (line,) = (line for line in summary.splitlines() if "*" in line)
    assert "HA_VIP" in line
    assert "due to no quorum" in line
    assert "Stop" in line or "(blocked)" in line
