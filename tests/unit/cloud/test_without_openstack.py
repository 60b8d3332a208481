"""Where openstacksdk is not installed: one sentence, and all but the cloud's step goes on as ever."""

import json
import subprocess
import sys
import tomllib

from webha.cloud import neutron
from webha.cloud.state import parse_project

from ..stubs import ROOT

# What Python finds under these names is nothing, as in an environment without the extra.
BEGIN = "import runpy, sys; sys.modules |= dict.fromkeys(('openstack', 'keystoneauth1')); "
RUN = "sys.argv = ['neutron', *sys.argv[1:]]; runpy.run_module('webha.cloud.neutron', run_name='__main__')"


def python(code, *words, stdin=""):
    command = [sys.executable, "-c", BEGIN + code, *words]
    return subprocess.run(command, input=stdin, cwd=ROOT, capture_output=True, text=True, check=False)


def test_missing_openstacksdk_message_gives_the_same_pip_command_as_the_install_guide():
    (extra,) = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["optional-dependencies"]["openstack"]
    assert f"pip install '{extra}'" in neutron.SDK_MISSING_MESSAGE
    assert f"pip install '{extra}'" in (ROOT / "docs/install.md").read_text()
    assert "\n" not in neutron.SDK_MISSING_MESSAGE


def test_openstack_query_without_openstacksdk_returns_the_install_hint_as_its_error():
    done = python(RUN, "observe", "--cloud", "lab")
    assert (done.returncode, done.stderr) == (0, "")
    assert json.loads(done.stdout) == {"problem": neutron.SDK_MISSING_MESSAGE}
    assert parse_project(done.stdout).problem == neutron.SDK_MISSING_MESSAGE


def test_openstack_change_without_openstacksdk_fails_with_only_the_install_hint():
    done = python(RUN, "apply", "--cloud", "lab", stdin="[]")
    assert (done.returncode, done.stdout, done.stderr) == (1, "", f"{neutron.SDK_MISSING_MESSAGE}\n")


def test_cloud_and_reset_modules_can_be_imported_without_openstacksdk():
    done = python("import webha.cloud.operations, webha.cloud.facts, webha.reset.operations")
    assert done.returncode == 0, done.stderr


def test_missing_dependency_of_openstacksdk_is_reported_under_its_own_module_name(tmp_path):
    (tmp_path / "keystoneauth1.py").write_text("import missing_beneath")
    done = python(f"del sys.modules['keystoneauth1']; sys.path.insert(0, {str(tmp_path)!r}); {RUN}", "observe")
    assert "No module named 'missing_beneath'" in done.stderr
