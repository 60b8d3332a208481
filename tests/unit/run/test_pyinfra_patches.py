"""The single module that touches pyinfra's internals."""

# ruff: noqa: ARG001, ARG005  # the stand-ins for pyinfra's functions are there for their signatures
import ast
import inspect
import os
import re
import subprocess
import sys
import typing
from pathlib import Path

import pyinfra_cli.cli
import pytest
from pyinfra.api import arguments, util
from pyinfra.api.exceptions import PyinfraError
from pyinfra_cli import exceptions

from webha.run import pyinfra_patches
from webha.run.pyinfra_patches import Patch

from ..lock.control import CHANGE, TASK, Control
from ..stubs import NAMES, ROOT

PATCHES = {
    patch
    for value in vars(pyinfra_patches).values()
    for patch in (value if type(value) is tuple else [value])
    if isinstance(patch, Patch)
}
# Gives one of pyinfra's functions another signature, as a later release might.
CHANGE_SIGNATURE = """
import pyinfra.api.host, pyinfra.api.state, pyinfra_cli.cli, pyinfra_cli.exceptions
original = {function}
{function} = lambda *arguments, added=None, **kwargs: original(*arguments, **kwargs)
"""


@pytest.fixture
def control(tmp_path: Path) -> Control:
    return Control(tmp_path / "control", tmp_path / "nodes")


def list_changed_nodes(control: Control) -> list[str]:
    return [name for name in NAMES if (control.nodes / name / "changed").exists()]


def run_webha_with_changed_signature(control: Control, function: str) -> subprocess.CompletedProcess[str]:
    (control.place / "deploy.py").write_text(TASK + CHANGE)
    program = f"from webha.cli import runner\n{CHANGE_SIGNATURE.format(function=function)}runner.main()"
    return subprocess.run(
        [sys.executable, "-P", "-c", program, "compact", "inventory.py", "deploy.py", "-y"],
        cwd=control.place,
        env={**os.environ, "NODES": str(control.nodes)},
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )


@pytest.mark.parametrize("patch", sorted(PATCHES), ids=lambda patch: f"{patch.class_name or patch.module}.{patch.name}")
def test_installed_pyinfra_has_the_expected_signature_for_each_patched_function(patch):
    patch.check()


def test_missing_pyinfra_function_is_reported_with_the_pip_command_that_fixes_it(monkeypatch):
    monkeypatch.delattr(pyinfra_cli.cli, "_do_confirm")
    with pytest.raises(PyinfraError, match=r"has no pyinfra_cli\.cli\._do_confirm, .* pip install 'pyinfra>=3\.10"):
        pyinfra_patches.CONFIRM.wrap(print)
    assert not hasattr(pyinfra_cli.cli, "_do_confirm")


@pytest.mark.parametrize(
    ("function", "description"),
    [
        (lambda: None, "()"),
        (lambda hosts: None, "(hosts)"),
        (lambda *, state: None, "(*, state)"),
        (lambda state, force=False: None, "(state, force=False)"),
        (None, " as a value"),
    ],
)
def test_pyinfra_function_with_another_signature_is_reported_and_not_patched(monkeypatch, function, description):
    monkeypatch.setattr(pyinfra_cli.cli, "disconnect_all", function)
    message = f"disconnect_all{description}, but pyinfra-webha expects disconnect_all(state). Install"
    with pytest.raises(PyinfraError, match=re.escape(message)):
        pyinfra_patches.DISCONNECT.wrap(print)
    assert pyinfra_cli.cli.disconnect_all is function


def test_patch_applied_twice_to_a_pyinfra_function_runs_only_once_per_call(monkeypatch):
    monkeypatch.setattr(pyinfra_cli.cli, "disconnect_all", lambda state: [state])
    for _ in range(2):
        pyinfra_patches.DISCONNECT.wrap(lambda disconnect, state: ["wrapper", *disconnect(state)])
    assert pyinfra_cli.cli.disconnect_all("state") == ["wrapper", "state"]


@pytest.mark.parametrize(
    "function",
    [
        "pyinfra_cli.cli.disconnect_all",
        "pyinfra.api.state.State.fail_hosts",
        "pyinfra.api.host.Host.run_shell_command",
    ],
)
def test_deploy_stops_before_any_change_if_a_pyinfra_function_it_must_patch_has_a_new_signature(control, function):
    with (control.place / "config.py").open("a") as file:
        file.write(CHANGE_SIGNATURE.format(function=function))
    run = control.run(CHANGE)
    assert run.code == 1
    assert re.search(f"nothing was changed .* expects {function.rpartition('.')[2]}.* pip install", run.err)
    assert "Traceback" not in run.err
    assert list_changed_nodes(control) == control.locks() == []


def test_webha_command_exits_with_a_one_line_error_if_pyinfra_is_incompatible_with_a_required_patch(control):
    run = run_webha_with_changed_signature(control, "pyinfra_cli.cli.disconnect_all")
    assert run.returncode == 3
    assert re.fullmatch(r"Refused: nothing was changed .* expects disconnect_all\(state\).*\n", run.stderr)
    assert list_changed_nodes(control) == []


def test_webha_command_falls_back_to_plain_pyinfra_output_if_it_cannot_patch_pyinfras_printing(control):
    run = run_webha_with_changed_signature(control, "pyinfra_cli.cli.print_results")
    assert run.returncode == 0
    assert "Starting operation: A change" in run.stderr
    assert "Grand total" in run.stderr
    assert list_changed_nodes(control) == list(NAMES)


def test_pyinfra_error_printer_with_a_changed_signature_is_skipped_and_the_others_are_still_patched(monkeypatch):
    def show(self, file=None):
        return "pyinfra's"

    monkeypatch.setattr(exceptions.WrappedError, "show", lambda self, stream=None: show(self))
    monkeypatch.setattr(exceptions.UnexpectedExternalError, "show", show)
    monkeypatch.setattr(exceptions.UnexpectedInternalError, "show", show)
    pyinfra_patches.wrap_error_display(lambda *_: "patched")
    assert exceptions.WrappedError.show(None) == "pyinfra's"
    assert exceptions.UnexpectedExternalError.show(None) == "patched"


def test_pyinfra_speed_patches_leave_a_function_alone_if_other_code_has_already_replaced_it(monkeypatch):
    monkeypatch.setattr(util, "stack", list)
    monkeypatch.setattr(util, "getframeinfo", inspect.getframeinfo)
    monkeypatch.setattr(arguments, "get_type_hints", typing.get_type_hints)
    expected_arguments = arguments.all_global_arguments()
    pyinfra_patches.install_fast_introspection()
    assert (util.stack, util.getframeinfo) == (list, pyinfra_patches.get_frame_location)
    assert arguments.all_global_arguments() == arguments.all_global_arguments() == expected_arguments
    assert arguments.get_type_hints.cache_info().hits == 1


def test_group_data_is_parsed_once_for_all_its_settings_and_again_after_an_edit(tmp_path, monkeypatch):
    (tmp_path / "inventory.py").write_text("nodes = ['web1']\n")
    (tmp_path / "group_data").mkdir()
    parsed, parse = [], ast.parse
    monkeypatch.setattr(ast, "parse", lambda text, *rest, **names: parsed.append(text) or parse(text, *rest, **names))
    monkeypatch.chdir(tmp_path)
    for text, names in (("import os\na = b = 1\n", {"a", "b"}), ("import os as a\nos = b = 1\n", {"os", "b"})):
        (tmp_path / "group_data/all.py").write_text(text)
        inventory, _ = pyinfra_patches.load_inventory("inventory.py", {})
        assert (set(inventory.get_data()), parsed.count(text)) == (names, 1)


def test_only_the_patches_module_uses_pyinfras_internals():
    internals = re.compile(r"(import|from) pyinfra_cli|\"pyinfra_cli|__closure__|meta\._\w|SSHConnector\.\w+ =")
    files = [*ROOT.glob("src/**/*.py"), *ROOT.glob("tasks/*.py")]
    assert [path.name for path in files if internals.search(path.read_text())] == ["pyinfra_patches.py"]
