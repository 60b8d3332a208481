"""The loader of the shell scripts that are stored as files."""

import ast
import subprocess

import pytest

from webha.ground import scripts

from ..stubs import ROOT


def test_variable_with_quotes_and_shell_syntax_reaches_a_shell_script_unchanged(tmp_path, monkeypatch):
    (tmp_path / "layer/scripts").mkdir(parents=True)
    (tmp_path / "layer/scripts/echo.sh").write_text('#!/bin/sh\n# Print.\n# $TEXT: the text\nprintf %s "$TEXT"\n')
    monkeypatch.setattr(scripts, "_PACKAGE_DIR", tmp_path)
    text = 'it\'s $(false) "a"\n*'
    script = scripts.load_script("layer/echo", TEXT=text)
    assert subprocess.run(["sh", "-euc", script], capture_output=True, text=True, check=True).stdout == text
    with pytest.raises(TypeError, match="takes the variables"):
        scripts.load_script("layer/echo", OTHER=text)


def test_every_shell_script_file_is_used_and_is_passed_the_variables_that_it_declares():
    """Some scripts are loaded only in rare operations, which no other unit test runs."""
    calls = [
        node
        for path in (ROOT / "src/webha").rglob("*.py")
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Call) and ast.unparse(node.func) == "load_script"
    ]
    for call in calls:
        scripts.load_script(call.args[0].value, **{keyword.arg: "" for keyword in call.keywords})
    files = {f"{path.parents[1].name}/{path.stem}" for path in (ROOT / "src/webha").glob("*/scripts/*.sh")}
    assert files == {call.args[0].value for call in calls}
