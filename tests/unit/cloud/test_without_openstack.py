"""Without openstacksdk, the OpenStack step fails with an install hint, and everything else works."""

import json
import subprocess
import sys
import tomllib

from webha.cloud import neutron
from webha.cloud.state import parse_project

from ..stubs import ROOT

# Make these imports fail, as in an environment without the openstack extra.
HIDE_SDK = "import runpy, sys; sys.modules |= dict.fromkeys(('openstack', 'keystoneauth1')); "
RUN_NEUTRON = "sys.argv = ['neutron', *sys.argv[1:]]; runpy.run_module('webha.cloud.neutron', run_name='__main__')"


def run_without_sdk(code, *arguments, stdin=""):
    command = [sys.executable, "-c", HIDE_SDK + code, *arguments]
    return subprocess.run(command, input=stdin, cwd=ROOT, capture_output=True, text=True, check=False)


def test_missing_openstacksdk_message_gives_the_same_pip_command_as_the_install_guide():
    (extra,) = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["optional-dependencies"]["openstack"]
    assert f"pip install '{extra}'" in neutron.SDK_MISSING_MESSAGE
    assert f"pip install '{extra}'" in (ROOT / "docs/openstack.md").read_text()
    assert "\n" not in neutron.SDK_MISSING_MESSAGE


def test_openstack_query_without_openstacksdk_returns_the_install_hint_as_its_error():
    result = run_without_sdk(RUN_NEUTRON, "observe", "--cloud", "lab")
    assert (result.returncode, result.stderr) == (0, "")
    assert json.loads(result.stdout) == {"problem": neutron.SDK_MISSING_MESSAGE}
    assert parse_project(result.stdout).problem == neutron.SDK_MISSING_MESSAGE


def test_openstack_change_without_openstacksdk_fails_with_only_the_install_hint():
    result = run_without_sdk(RUN_NEUTRON, "apply", "--cloud", "lab", stdin="[]")
    assert (result.returncode, result.stdout, result.stderr) == (1, "", f"{neutron.SDK_MISSING_MESSAGE}\n")


def test_cloud_and_reset_modules_can_be_imported_without_openstacksdk():
    result = run_without_sdk("import webha.cloud.operations, webha.cloud.facts, webha.reset.operations")
    assert result.returncode == 0, result.stderr


def test_import_error_inside_openstacksdk_names_the_module_that_is_really_missing(tmp_path):
    (tmp_path / "keystoneauth1.py").write_text("import missing_beneath")
    result = run_without_sdk(
        f"del sys.modules['keystoneauth1']; sys.path.insert(0, {str(tmp_path)!r}); {RUN_NEUTRON}", "observe"
    )
    assert "No module named 'missing_beneath'" in result.stderr
