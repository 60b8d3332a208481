"""script/bench starts the right module for each subcommand. A fake Python prints its arguments."""

import re
import shutil
import subprocess
from importlib.util import find_spec

import pytest

from tests.unit.stubs import ROOT


@pytest.fixture
def run_bench(tmp_path):
    """Run a copy of script/bench, and return the arguments that it passes to Python."""
    stubs = {"script/setup": "", "script/find-drupal": "", ".venv/bin/python": 'printf "%s\\n" "$@"'}
    for name, command in stubs.items():
        stub = tmp_path / name
        stub.parent.mkdir(parents=True, exist_ok=True)
        stub.write_text(f"#!/bin/sh\n{command}\n")
        stub.chmod(0o755)
    script = shutil.copy(ROOT / "script/bench", tmp_path / "script")
    return lambda *arguments: subprocess.check_output([script, *arguments], text=True).splitlines()


def test_benchmark_gets_its_arguments_unchanged(run_bench):
    expected = ["-m", "tests.faults.first_deploy", "--json", "my results"]
    assert run_bench("first-deploy", "--json", "my results") == expected


def test_every_benchmark_in_the_header_starts_its_own_module(run_bench):
    names = re.findall(r"^# +script/bench ([a-z-]+)", (ROOT / "script/bench").read_text(), re.MULTILINE)
    modules = {run_bench(name)[1] for name in names}
    assert "first-deploy" in names
    assert len(modules) == len(names)
    assert [module for module in modules if find_spec(module) is None] == []


@pytest.mark.parametrize("arguments", [(), ("-h",), ("--help",)])
def test_help_lists_the_benchmarks_and_installs_nothing(run_bench, tmp_path, arguments):
    (tmp_path / "script/setup").unlink()
    names = re.findall(r"^ +script/bench ([a-z-]+)", "\n".join(run_bench(*arguments)), re.MULTILINE)
    assert {"deploy", "first-deploy"} <= set(names)
