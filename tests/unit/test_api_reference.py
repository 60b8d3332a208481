"""docs/api.md is current, and documents every argument with a valid example."""

import ast
from importlib import import_module

import pytest

from tests import api_reference

ENTRIES = list(api_reference.list_entries())


def test_api_reference_page_is_up_to_date():
    assert api_reference.PAGE.read_text() == api_reference.render_page(), "run python -m tests.api_reference"


@pytest.mark.parametrize("entry", ENTRIES, ids=lambda entry: f"{entry.module}.{entry.name}")
def test_api_reference_describes_every_argument_and_its_example_matches_the_signature(entry):
    assert set(entry.arguments) == set(entry.signature.parameters)
    calls = [node for node in ast.walk(ast.parse(entry.example)) if isinstance(node, ast.Call)]
    if entry.kind == "fact":
        call = next(call for call in calls if call.args and ast.unparse(call.args[0]) == entry.name)
        positional = call.args[1:]
    else:
        call = next(call for call in calls if ast.unparse(call.func).rpartition(".")[2] == entry.name)
        positional = call.args
    keywords = {keyword.arg: None for keyword in call.keywords if keyword.arg in entry.signature.parameters}
    assert {keyword.arg for keyword in call.keywords} - set(keywords) <= {"name", "_if"}
    entry.signature.bind(*positional, **keywords)


def test_api_reference_examples_use_only_existing_classes():
    known = {name for module in api_reference.list_modules() for name in vars(module)}
    known |= set(vars(import_module("pathlib")))
    nodes = [node for entry in ENTRIES for node in ast.walk(ast.parse(entry.example))]
    known |= {name for node in nodes if isinstance(node, ast.ImportFrom) for name in vars(import_module(node.module))}
    used = {node.id for node in nodes if isinstance(node, ast.Name)}
    assert {name for name in used if name[0].isupper()} - known == set()
