"""script/bench starts the right module for each subcommand. A fake Python prints its arguments."""

import re
import shutil
import subprocess
from importlib.util import find_spec

import pytest

from tests.unit.stubs import ROOT

ALIASES = {
    "again": "rerun",
    "crowd": "load",
    "curve": "backup-growth",
    "first": "first-deploy",
    "hands": "admin-actions",
    "mishaps": "backup-failures",
    "place": "release-copy",
    "points": "restore-points",
    "told": "alerts",
}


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


@pytest.mark.parametrize(("alias", "name"), ALIASES.items())
def test_former_benchmark_name_starts_the_renamed_benchmark(run_bench, alias, name):
    expected = ["-m", f"tests.faults.{name.replace('-', '_')}", "--json", "my results.json"]
    assert run_bench(name, "--json", "my results.json") == expected
    assert run_bench(alias, "--json", "my results.json") == expected


def test_every_benchmark_in_the_header_starts_its_own_module(run_bench):
    names = re.findall(r"^# +script/bench ([a-z-]+)", (ROOT / "script/bench").read_text(), re.MULTILINE)
    modules = {run_bench(name)[1] for name in names}
    assert set(ALIASES.values()) <= set(names)
    assert len(modules) == len(names)
    assert [module for module in modules if find_spec(module) is None] == []


@pytest.mark.parametrize("arguments", [(), ("-h",), ("--help",)])
def test_help_lists_the_benchmarks_and_installs_nothing(run_bench, tmp_path, arguments):
    (tmp_path / "script/setup").unlink()
    names = re.findall(r"^ +script/bench ([a-z-]+)", "\n".join(run_bench(*arguments)), re.MULTILINE)
    assert {"deploy", *ALIASES.values()} <= set(names)
