"""Encoding and syntax checks for the user's Python files: inventory.py and group_data."""

import ast
import builtins
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from symtable import symtable

from webha.ground.user_text import read_user_text

GROUP_DATA_DIR = "group_data"
# A group in INI, a variable in any format, or the hosts in YAML.
_ANSIBLE_INVENTORY = re.compile(r"^\[[\w:]+\]\s*$|\bansible_(host|user|port)[\"']?\s*[=:]|^ +hosts:\s*$", re.MULTILINE)
_VALUE_TYPES = (ast.Constant, ast.List, ast.Tuple, ast.Dict, ast.JoinedStr)
_CONSTANT_SPELLINGS = {
    **dict.fromkeys(("true", "yes"), "True"),
    **dict.fromkeys(("false", "no"), "False"),
    **dict.fromkeys(("null", "none", "nil"), "None"),
    "on": "True",
    "off": 'False, or "off" in quotes',
}


def find_data_files(inventory: str, folders: Iterable[str]) -> Iterator[Path]:
    """Yield the files that pyinfra reads for an inventory.

    This follows make_inventory_from_files in pyinfra_cli/inventory.py.
    """
    inventory_path = Path(inventory)
    if inventory_path.is_file():
        yield inventory_path
    for folder in dict.fromkeys((Path(GROUP_DATA_DIR), inventory_path.parent / GROUP_DATA_DIR, *map(Path, folders))):
        yield from sorted(folder.glob("*.py") if folder.is_dir() else [folder] if folder.is_file() else [])


def describe_file_problem(path: Path) -> str:
    """Return why Python cannot read the file and how to fix it, or an empty string if it can.

    The message gives the line number but never quotes the line, which may contain a secret.
    """
    try:
        text = read_user_text(path)
    except ValueError as error:
        return str(error)
    syntax_error = _describe_syntax_error(path, text)
    if _ANSIBLE_INVENTORY.search(text) and (path.suffix != ".py" or syntax_error):
        return (
            f"{path} looks like an Ansible inventory, but pyinfra-webha needs its own, in Python. To create a folder "
            "with one, run webha init FOLDER --node NAME=ADDRESS, with --node for each machine"
        )
    if syntax_error:
        return syntax_error
    tree = ast.parse(text)
    return (
        _describe_colon(path, tree) or _describe_addition_to_default(path, tree) or _describe_unknown_name(path, tree)
    )


def _describe_syntax_error(path: Path, text: str) -> str:
    try:
        compile(text, str(path), "exec")
    except SyntaxError as error:
        return f"{path}, line {error.lineno}: {error.msg}"
    return ""


def _describe_colon(path: Path, tree: ast.Module) -> str:
    """Return a hint if the file has ``name: value``, which is valid Python but sets nothing, else an empty string."""
    for node in tree.body:
        if isinstance(node, ast.AnnAssign) and node.value is None and isinstance(node.annotation, _VALUE_TYPES):
            return f"{path}, line {node.lineno}: a colon sets nothing in Python: write {ast.unparse(node.target)} = …"
    return ""


def _describe_addition_to_default(path: Path, tree: ast.Module) -> str:
    """Return a hint if the file has ``name += …`` without setting the name first, else an empty string."""
    earlier = ""
    for node in tree.body:
        if isinstance(node, ast.AugAssign) and isinstance(node.target, ast.Name):
            name = node.target.id
            if not re.search(rf"\b{name}\b|import \*|\b(exec|globals|locals|vars)\(", earlier):
                return (
                    f"{path}, line {node.lineno}: {name} is not set earlier in this file, and its default is unknown "
                    f"here: write the whole value, as {name} = …"
                )
        earlier += f"{ast.unparse(node)}\n"
    return ""


def _describe_unknown_name(path: Path, tree: ast.Module) -> str:
    """Return a hint if the file has text without quotes, or YAML's or JSON's spelling of True, False or None."""
    # The symbol table knows every way to bind a name, except for a star import and exec().
    symbols = symtable(ast.unparse(tree), str(path), "exec").get_symbols()
    unknown = {symbol.get_name() for symbol in symbols if not (symbol.is_local() or symbol.is_declared_global())}
    has_star_import = any(isinstance(node, ast.alias) and node.name == "*" for node in ast.walk(tree))
    if has_star_import or unknown & {"exec", "globals", "locals", "vars"}:
        return ""
    unknown -= {*dir(builtins), "__file__"}
    for statement in (node for node in tree.body if isinstance(node, (ast.Assign, ast.AnnAssign))):
        for node in (node for node in ast.walk(statement) if isinstance(node, ast.Name) and node.id in unknown):
            if hint := _CONSTANT_SPELLINGS.get(node.id.lower()):
                return f"{path}, line {node.lineno}: Python does not know {node.id}: write {hint}"
            return f'{path}, line {node.lineno}: this line has a name that is not defined: put text in "quotes"'
    return ""
