"""The archive of the nodes' programs: reproducible, complete, and with a separate digest for each program."""

import ast
import json
import marshal
import os
import subprocess
import sys
import zipfile
from copy import deepcopy
from hashlib import sha256
from pathlib import Path
from shutil import rmtree
from unittest.mock import patch

import pytest
from pyinfra.api.exceptions import PyinfraError

import webha_node
from lab.patience import scale_timeout
from webha.ground.manifest import MANAGED_HEADER, build_program_command
from webha.programs.archive import build_zipapp
from webha.programs.node_values import _compute_confirm_seconds
from webha.run import context, inputs
from webha_node import PROGRAMS, entry

from ..prepared import prepare
from ..stubs import NAMES

SOURCES = Path(webha_node.__file__).parent
OPTIONAL_PROGRAMS = {
    "backup_target": "/srv/backup",
    "https": "acme",
    "server_name": "www.example.org",
    "further_sites": {},
}
UNIT = "webha-some.service"
# Runs ``digest`` for each program in a process without the others' modules. Each module is compiled only once.
DIGEST_SCRIPT = """
import functools, os, sys, zipimport
sys.path.insert(0, sys.argv[1])
zipimport._compile_source = functools.cache(zipimport._compile_source)
from webha_node import PROGRAMS
for name in PROGRAMS.values():
    __import__(name)
for name in [one for one in sys.modules if one.partition(".")[0] == "webha_node"]:
    del sys.modules[name]
from webha_node import entry
for name in sys.argv[3:]:
    if not os.fork():
        os._exit(entry.main(["digest", name, sys.argv[2]]))
    if os.wait()[1]:
        sys.exit(1)
"""


@pytest.fixture(scope="module")
def values_by_node():
    return prepare("tasks/vip.py", **OPTIONAL_PROGRAMS).values


@pytest.fixture
def values(values_by_node):
    """node.json of the default inventory's first node."""
    return deepcopy(values_by_node[NAMES[0]])


def install_archive(folder, values):
    """Return a function that runs the archive from ``folder``.

    /etc/webha, /run/webha and the systemd units are redirected there.
    """
    for name in ("etc", "units"):
        (folder / name).mkdir(exist_ok=True)
    (folder / "etc/node.json").write_text(json.dumps(values))
    (folder / "units" / UNIT).write_text("[Unit]\n")
    changes: dict[str, str] = {}

    def run(*args, script=None):
        path = folder / "node.pyz"
        path.write_bytes(build_zipapp())
        with zipfile.ZipFile(path) as packed:
            text = {name: packed.read(name).decode() for name in packed.namelist()}
        text["webha_node/values.py"] = text["webha_node/values.py"].replace("/etc/webha", f"{folder}/etc")
        text["webha_node/digest.py"] = (
            text["webha_node/digest.py"]
            .replace("/etc/systemd/system", f"{folder}/units")
            .replace("/run/webha", f"{folder}/run")
        )
        text["__main__.py"] = text["__main__.py"].replace("/run/webha", f"{folder}/run")
        for name, addition in changes.items():
            text[name] += addition
        with zipfile.ZipFile(path, "w") as packed:
            for name, content in text.items():
                packed.writestr(name, content)
        program = [path] if script is None else ["-c", script, path]
        return subprocess.run(
            [sys.executable, "-Iu", *program, *args],
            capture_output=True,
            text=True,
            check=False,
            timeout=scale_timeout(180),
        )

    run.folder, run.values, run.changes = folder, values, changes
    return run


def compute_digests(node):
    result = node(UNIT, *PROGRAMS, script=DIGEST_SCRIPT)
    assert (result.returncode, result.stderr) == (0, "")
    digests = dict(zip(PROGRAMS, result.stdout.splitlines(), strict=True))
    assert {len(digest) for digest in digests.values()} == {64}
    return digests


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("node")


@pytest.fixture(scope="module")
def baseline(folder, values_by_node):
    """The digests of what is in ``folder`` when a test begins."""
    return compute_digests(install_archive(folder, values_by_node[NAMES[0]]))


@pytest.fixture
def node(folder, values):
    yield install_archive(folder, values)
    run = folder / "run"
    run.unlink() if run.is_file() else rmtree(run, ignore_errors=True)


def find_changed_programs(node, baseline):
    return {name for name, digest in compute_digests(node).items() if digest != baseline[name]}


def test_python_zipapp_for_the_nodes_is_byte_identical_when_rebuilt_from_the_same_sources(tmp_path, monkeypatch):
    first = build_zipapp()
    for path in SOURCES.rglob("*.py"):
        copy = tmp_path / "webha_node" / path.relative_to(SOURCES)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(path.read_bytes())
        os.utime(copy, (1, 1))
    monkeypatch.setattr(webha_node, "__file__", str(tmp_path / "webha_node/__init__.py"))
    build_zipapp.cache_clear()
    try:
        assert sha256(build_zipapp()).digest() == sha256(first).digest()
    finally:
        build_zipapp.cache_clear()


def test_python_zipapp_for_the_nodes_starts_with_a_shebang_and_a_written_by_pyinfra_webha_comment():
    first, second, *_ = build_zipapp().split(b"\n")
    assert first == b"#!/usr/bin/python3"
    assert MANAGED_HEADER.encode() in second


def test_node_config_file_has_exactly_one_section_per_helper_program(values):
    assert MANAGED_HEADER in values.pop("")
    assert set(values) == set(PROGRAMS)


def test_node_config_file_differs_between_nodes_only_in_the_node_name_whichever_task_writes_it(values_by_node):
    for name, sections in values_by_node.items():
        assert [sections[program]["name"] for program in ("backup", "galera-keeper", "guard", "ready")] == [name] * 4
        assert json.dumps(sections).replace(f'"name": "{name}"', "") == json.dumps(values_by_node[NAMES[0]]).replace(
            f'"name": "{NAMES[0]}"', ""
        )
    for task in ("cluster", "gluster"):
        assert prepare(f"tasks/{task}.py", **OPTIONAL_PROGRAMS).values == values_by_node


def test_node_config_file_contains_no_secret(values):
    assert "secret" not in json.dumps(values)


def test_changing_one_helper_programs_code_changes_only_that_programs_checksum(node, baseline):
    assert compute_digests(node) == baseline
    node.changes["webha_node/failover/ready.py"] = "# more\n"
    assert find_changed_programs(node, baseline) == {"ready"}


def test_changing_a_shared_module_changes_the_checksum_of_every_helper_program_that_imports_it(node, baseline):
    node.changes["webha_node/system/vip.py"] = "# more\n"
    assert find_changed_programs(node, baseline) == {
        "acme",
        "acme-renewal",
        "backup",
        "checks",
        "inspection",
        "bricks",
        "console",
        "copy",
        "departure",
        "editor",
        "docroot-keeper",
        "guard",
        "handover",
        "ready",
        "site",
        "traffic",
        "upgrade-hook",
        "upgrades",
        "upkeep",
        "watch",
    }


def test_changing_a_module_that_one_helper_program_imports_changes_only_that_programs_checksum(node, baseline):
    node.changes["webha_node/galera/keeper.py"] = "# more\n"
    assert find_changed_programs(node, baseline) == {"galera-keeper"}


def test_changing_one_helper_programs_settings_changes_only_that_programs_checksum(node, baseline):
    node.values["guard"]["patience"] += 1
    (node.folder / "etc/node.json").write_text(json.dumps(node.values))
    assert find_changed_programs(node, baseline) == {"guard"}


def test_changing_a_helper_programs_systemd_unit_changes_the_programs_checksum(node, baseline):
    (node.folder / "units" / UNIT).write_text("[Unit]\n# more\n")
    assert find_changed_programs(node, baseline) == set(PROGRAMS)


def test_helper_program_on_a_node_writes_its_own_checksum_to_a_file_at_startup(node):
    node.changes["webha_node/failover/handover.py"] = "\n\ndef main(values):\n    print(values.vip)\n"
    result = node("handover", UNIT)
    assert (result.returncode, result.stdout, result.stderr) == (0, "10.0.0.250\n", "")
    assert (node.folder / "run" / f"{UNIT}.sha256").read_text() == node("digest", "handover", UNIT).stdout
    assert node("digest", "handover", UNIT).stdout.strip() == compute_digests(node)["handover"]


@pytest.mark.parametrize("damage", ["", "{}", '{"handover": {"vip": 5}}'])
def test_invalid_node_config_file_stops_a_helper_program_with_a_message_instead_of_a_traceback(node, damage):
    (node.folder / "etc/node.json").write_text(damage)
    result = node("handover")
    assert result.returncode == entry.EXIT_CONFIG_ERROR
    assert result.stderr.endswith("; deploy again\n")
    assert "Traceback" not in result.stderr


@pytest.mark.parametrize("args", [(), ("nothing",), ("digest",), ("digest", "guard"), ("guard", "a", "b")])
def test_python_zipapp_for_the_nodes_prints_usage_for_invalid_arguments(args, capsys):
    assert entry.main(args) == entry.EXIT_USAGE
    assert "galera-keeper" in capsys.readouterr().err


def test_systemd_unit_runs_the_python_zipapp_with_the_program_name_and_unit_name_as_arguments():
    assert build_program_command("guard", "webha-guard.service").split()[-3:] == [
        "/usr/local/lib/webha/node.pyz", "guard", "webha-guard.service",
    ]  # fmt: skip


@pytest.mark.parametrize("path", sorted(SOURCES.rglob("*.py")), ids=lambda path: str(path.relative_to(SOURCES)))
def test_code_that_runs_on_the_nodes_imports_only_the_standard_library_and_only_at_module_level(path):
    """The archive may be replaced while a program runs, so a late import would read another version."""
    tree = ast.parse(path.read_text(), feature_version=(3, 11))
    imports = [statement for statement in ast.walk(tree) if isinstance(statement, (ast.Import, ast.ImportFrom))]
    assert all(statement in tree.body for statement in imports)
    for statement in imports:
        names = (
            [statement.module] if isinstance(statement, ast.ImportFrom) else [alias.name for alias in statement.names]
        )
        assert {name.split(".")[0] for name in names} <= {*sys.stdlib_module_names, "webha_node"}


def test_helper_program_on_a_node_runs_even_if_it_cannot_write_its_checksum_file(node):
    node.changes["webha_node/failover/handover.py"] = "\n\ndef main(values):\n    print(values.vip)\n"
    (node.folder / "run").write_text("not a folder")
    result = node("handover", UNIT)
    assert (result.returncode, result.stdout) == (0, "10.0.0.250\n")
    assert "no note of what this was started with" in result.stderr


def test_invalid_values_for_the_node_config_file_are_refused_before_anything_is_deployed():
    with (
        pytest.raises(PyinfraError, match=r"the nodes' values: \S+\.root is '', expected a text"),
        patch.object(context, "validate_settings"),
        patch.object(inputs, "validate_settings"),
    ):
        prepare("tasks/cluster.py", site_mount_point="")


@pytest.mark.parametrize(
    ("nodes", "token", "seconds"), [(3, 1000, 0.15), (3, 9000, 0.15), (4, 1000, 0.3), (5, 3000, 0.9)]
)
def test_node_loss_confirmation_time_grows_with_the_corosync_token_only_above_three_nodes(nodes, token, seconds):
    assert _compute_confirm_seconds(nodes, token) == seconds


class TestBytecodeCache:
    @pytest.fixture
    def bytecode(self, node):
        """The bytecode of a program that has run once."""
        (node.folder / "run").mkdir()
        node.changes["webha_node/failover/handover.py"] = "\n\ndef main(values):\n    print('source')\n"
        assert node("handover").stdout == "source\n"
        return node.folder / "run/compiled/webha_node.failover.handover"

    def test_cached_bytecode_is_reused_and_readable_only_by_root(self, node, bytecode):
        other = compile("print('kept'); raise SystemExit", "", "exec")
        bytecode.write_bytes(bytecode.read_bytes()[:8] + marshal.dumps(other))
        assert node("handover").stdout == "kept\n"
        assert bytecode.parent.stat().st_mode & 0o777 == 0o700

    def test_cached_bytecode_is_replaced_when_the_source_changes_at_the_same_size(self, node, bytecode):
        before = sorted(bytecode.parent.iterdir())
        node.changes["webha_node/failover/handover.py"] = "\n\ndef main(values):\n    print('SOURCE')\n"
        assert node("handover").stdout == "SOURCE\n"
        assert sorted(bytecode.parent.iterdir()) == before

    @pytest.mark.parametrize("size", [0, 8, 100])
    def test_truncated_cached_bytecode_is_recompiled(self, node, bytecode, size):
        bytecode.write_bytes(bytecode.read_bytes()[:size])
        result = node("handover")
        assert (result.stdout, result.stderr) == ("source\n", "")
        assert bytecode.stat().st_size > size
