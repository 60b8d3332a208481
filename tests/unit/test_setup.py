"""script/setup installs what each mode needs, once. A fake Python and a fake dpkg record the calls."""

import shutil
import subprocess
import tomllib

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from .stubs import ROOT

# Copies itself when it creates a virtual environment, and reports one package for each extra.
PYTHON = """#!/bin/sh
case "$*" in
    "-m venv "*) rm -rf "$4" && mkdir -p "$4/bin" && cp "$0" "$4/bin/python" ;;
    "-m pip "*) shift 4; echo "$@" >> "$ASKED"; sleep 0.2 ;;
    *version_info*) [ ! -e "$0.old" ] ;;
    *requires*) shift 2; echo "tool-of-$1" ;;
esac
"""
DPKG = """#!/bin/sh
shift 3
printf '%s=installed\\n' "$@"
"""


@pytest.fixture
def setup(tmp_path):
    """Run script/setup in a temporary folder, and return the arguments of each pip call, without the constraints."""
    (tmp_path / "script").mkdir()
    (tmp_path / "bin").mkdir()
    for name in ("script/setup", "pyproject.toml", "constraints.txt", ".python-version"):
        shutil.copy(ROOT / name, tmp_path / name)
    for name, text in (("python3", PYTHON), ("dpkg-query", DPKG)):
        (tmp_path / "bin" / name).write_text(text)
        (tmp_path / "bin" / name).chmod(0o755)
    pip_log = tmp_path / "asked"
    environment = {"PATH": f"{tmp_path}/bin:/usr/bin:/bin", "ASKED": str(pip_log), "WEBHA_PYTHON": "python3"}

    def run(*commands):
        pip_log.write_text("")
        processes = [
            subprocess.Popen([tmp_path / "script/setup", *arguments.split()], env=environment, stderr=subprocess.PIPE)
            for arguments in commands
        ]
        errors = [process.communicate()[1].decode() for process in processes]
        assert [process.returncode for process in processes] == [0] * len(commands), errors
        return pip_log.read_text().replace(str(tmp_path), "HERE").replace(" -c HERE/constraints.txt", "").splitlines()

    run.root = tmp_path
    return run


@pytest.mark.parametrize(
    ("command", "installed"),
    [
        ("", "-e HERE"),
        ("--no-lab", "-e HERE[test]"),
        ("--bench", "-e HERE[test]"),
        ("--cloud", "-e HERE[dev]"),
        ("--tests", "-e HERE[dev]"),
        ("--pictures", "-e HERE[pictures]"),
    ],
)
def test_setup_script_installs_dependencies_on_the_first_run_only(setup, command, installed):
    assert setup(command) == [installed]
    assert setup(command, "") == []


def test_setup_script_replaces_an_environment_with_an_older_python(setup):
    setup("")
    (setup.root / ".venv/bin/python.old").touch()
    (setup.root / ".venv/.stamp-").write_text("of an earlier commit")
    assert setup("") == ["-e HERE"]
    assert not (setup.root / ".venv/bin/python.old").exists()


def test_setup_script_refuses_an_older_python_before_it_changes_anything(setup):
    (setup.root / "bin/python3.old").touch()
    with pytest.raises(AssertionError, match=r"Python 3\.15 or later is needed.*WEBHA_PYTHON"):
        setup("")
    assert not (setup.root / ".venv").exists()


def test_setup_script_adds_extra_tools_without_reinstalling_the_project(setup):
    assert setup("") == ["-e HERE"]
    assert setup("--no-lab") == ["tool-of-test"]
    assert setup("--pictures") == ["tool-of-pictures"]
    assert setup("--tests") == ["tool-of-dev"]
    assert setup("--bench", "--cloud", "--no-lab", "--pictures", "") == []


def test_concurrent_setup_scripts_install_only_once(setup):
    assert setup("--no-lab", "--no-lab", "--bench") == ["-e HERE[test]"]


def test_setup_script_installs_the_pinned_versions(setup):
    for command in ("", "--no-lab"):
        setup(command)
        assert f"-c {setup.root}/constraints.txt" in (setup.root / "asked").read_text()


def test_every_dependency_and_tool_is_pinned_within_its_range():
    lines = (ROOT / "constraints.txt").read_text().splitlines()
    pins = [line.split("==") for line in lines if not line.startswith("#")]
    versions = {canonicalize_name(name): version for name, version in pins}
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    extras = project["optional-dependencies"]
    for text in (*project["dependencies"], *extras["openstack"], *extras["test"], *extras["dev"]):
        requirement = Requirement(text)
        if requirement.name != project["name"]:
            assert versions[canonicalize_name(requirement.name)] in requirement.specifier, text


@pytest.mark.parametrize("name", ["pyproject.toml", "constraints.txt"])
def test_setup_script_reinstalls_after_the_dependencies_change(setup, name):
    setup("--tests")
    with (setup.root / name).open("a") as file:
        file.write("# newer\n")
    assert setup("") == ["-e HERE"]
    assert setup("--no-lab") == ["tool-of-test"]


def test_setup_script_refuses_an_unknown_option(setup):
    result = subprocess.run([setup.root / "script/setup", "--labs"], capture_output=True, text=True, check=False)
    assert (result.returncode, "--labs" in result.stderr) == (1, True)
