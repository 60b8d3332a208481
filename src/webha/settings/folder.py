"""The project folder that ``webha init`` creates.

It contains wrappers that run the package's tasks, the settings that the user has to choose, and the manual.
"""

import ast
import json
import os
import posixpath
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from typing import Any

from webha.ground.package_data import DATA_ROOT, MONITORING_DIR, TASKS_DIR
from webha.settings.schema import Settings

# The settings that only the owner of the machines can choose. All others use the package's default, and can be set in
# the same file.
INITIAL_SETTINGS = (
    "cluster_name",
    "domain",
    "vip",
    "vip_netmask",
    "server_name",
    "site_title",
    "site_admin_mail",
    "openstack_cloud",
    "floating_ip",
)
# The package's defaults for these are the how-to's, which belong to a real school.
_PLACEHOLDERS = {"domain": "cluster.internal", "server_name": "www.example.org", "floating_ip": None}
_USER_FILES = ("inventory.py", "group_data/all.py")
CHECKSUMS_FILE = ".webha-checksums"
_NODE_LINES_PATTERN = re.compile(r'(^    \(".+_login}\),\n)+', re.MULTILINE)
# A project folder gets all pages in docs/ but these, which are for developers or need the repository's other files.
_REPOSITORY_PAGES = ("api.md", "development.md", "lab.md", "tested-failures.md")
_MANUAL_FILES = (
    "CHANGELOG.md",
    "docs/gaps.svg",  # used by failover.md
    *(f"docs/{page.name}" for page in sorted(DATA_ROOT.glob("docs/*.md")) if page.name not in _REPOSITORY_PAGES),
)
_LINK_PATTERN = re.compile(r"\[([^\]]+)\]\(([^)\s#]*)([^)\s]*)\)")
_MAX_INLINE_LENGTH = 60  # a longer dictionary gets a line for each entry
# Dumps, archives and exports hold the visitors' data and the site's keys. A site's code in a subfolder keeps its own.
_IGNORED_PATHS = (
    *("/secrets/", "/.venv/", "__pycache__/", "pyinfra-debug.log", "/*.sql", "*.sql.*", "/*.tar", "/*.tar.*", "/*.tgz"),
    *("/*.zip", "/*.wpress", "/export*/", "/uploads/", "/files/", "/private/"),
)


@dataclass(frozen=True)
class InventoryEntry:
    """A node for a new inventory. ``ssh_host`` is set if the control machine reaches it at another address."""

    name: str
    address: str
    ssh_host: str | None = None
    ssh_port: int | None = None
    settings: tuple[tuple[str, Any], ...] = ()  # those in which this node differs from the others


def build_package_files() -> dict[str, str]:
    """Return the files that the package maintains in a project folder, as a mapping from path to text."""
    files = {name: _read(DATA_ROOT / name) for name in ("config.py", "deploy.py")}
    for path in sorted(TASKS_DIR.glob("*.py")):
        usage = ast.get_docstring(ast.parse(_read(path))) or path.stem
        files[f"tasks/{path.name}"] = f'"""{usage}"""\n\nfrom webha.run.folder import task\n\ntask("{path.stem}")\n'
    files |= {name: _replace_dead_links(name) for name in _MANUAL_FILES}
    return files | {f"monitoring/{path.name}": _read(path) for path in sorted(MONITORING_DIR.iterdir())}


def compute_checksum(content: bytes) -> str:
    """Return a file's checksum. It ignores the line endings, which git may convert."""
    return sha256(content.replace(b"\r\n", b"\n")).hexdigest()[:16]


def format_checksums(files: Mapping[str, str]) -> str:
    """Return the text of ``CHECKSUMS_FILE`` for these files."""
    lines = [f"{compute_checksum(text.encode())} {name}\n" for name, text in files.items()]
    return "".join(["# By these checksums, webha refresh tells the package's files from yours.\n", *lines])


def _read(path: Path) -> str:
    return path.read_text(encoding="utf-8")


def _render_inventory(nodes: Sequence[InventoryEntry], ssh_user: str | None) -> str:
    text = _read(DATA_ROOT / "inventory.py")
    if ssh_user:
        text = text.replace('"WEBHA_SSH_USER", "root"', f'"WEBHA_SSH_USER", {_format_python_literal(ssh_user)}')
    if not nodes:
        return text
    lines = []
    for node in nodes:
        fields: dict[str, Any] = {"ssh_hostname": node.ssh_host or node.address}
        fields |= {"ssh_port": node.ssh_port} if node.ssh_port else {}
        fields |= {"address": node.address} if node.ssh_host else {}
        fields |= node.settings
        entries = "".join(f'"{key}": {_format_python_literal(value)}, ' for key, value in fields.items())
        lines.append(f"    ({_format_python_literal(node.name)}, {{{entries}**_login}}),\n")
    return _NODE_LINES_PATTERN.sub(lambda _: "".join(lines), text)


def _render_group_data(settings: Mapping[str, Any]) -> str:
    values = {key: getattr(Settings, key) for key in INITIAL_SETTINGS} | _PLACEHOLDERS | dict(settings)
    assignments = "".join(f"{key} = {_format_python_literal(value)}\n" for key, value in values.items())
    docstring = '"""Your settings. All others have their default: see docs/data.md, or run webha settings."""'
    return f"{docstring}\n\n{assignments}"


def _replace_dead_links(name: str) -> str:
    """Return a manual page in which each link to a file outside the project folder says where that file is."""

    def replace_link(link: re.Match[str]) -> str:
        text, target = link[1], posixpath.normpath(posixpath.join(posixpath.dirname(name), link[2]))
        if not link[2] or "://" in link[2] or target in _MANUAL_FILES:
            return link[0]
        location = f"{target} in the package's repository"
        return location if target.endswith(text) else f"{text} ({location})"

    return _LINK_PATTERN.sub(replace_link, _read(DATA_ROOT / name))


def _format_python_literal(value: object) -> str:
    if isinstance(value, dict) and len(repr(value)) > _MAX_INLINE_LENGTH:
        entries = [f"{_format_python_literal(key)}: {_format_python_literal(item)},\n" for key, item in value.items()]
        return "{\n" + re.sub(r"(?m)^(?=.)", "    ", "".join(entries)) + "}"
    return json.dumps(value, ensure_ascii=False) if isinstance(value, str) else repr(value)


def list_project_files(directory: Path) -> list[str]:
    """Return the files in ``directory`` that a new project folder would overwrite."""
    return [name for name in (*_USER_FILES, *build_package_files()) if os.path.lexists(directory / name)]


def require_no_project(directory: Path) -> None:
    """Raise FileExistsError if ``directory`` has one of the files of a project folder."""
    if existing := list_project_files(directory):
        advice = "Rename that, or name a new folder"
        if {"inventory.py", "deploy.py"} & set(existing):
            advice = "Name a new folder, or run 'webha refresh' to update this one"
        raise FileExistsError(f"{directory} has {', '.join(existing[:3])} already: nothing was written. {advice}")


def complete_gitignore(directory: Path) -> bool:
    """Add the missing lines to the folder's .gitignore, which the user may have edited. Return True if any were."""
    path = directory / ".gitignore"
    lines = path.read_bytes().splitlines() if path.exists() else []
    missing = [pattern for pattern in _IGNORED_PATHS if pattern.encode() not in map(bytes.strip, lines)]
    if missing:
        with path.open("a", encoding="utf-8") as file:
            file.write("\n".join([*[""] * bool(lines), *missing, ""]))
    return bool(missing)


def create_project_folder(
    directory: Path,
    nodes: Sequence[InventoryEntry] = (),
    ssh_user: str | None = None,
    settings: Mapping[str, Any] | None = None,
) -> None:
    """Write a new project folder. What is not given gets a placeholder.

    Raises FileExistsError, without writing anything, if one of the files already exists.
    """
    require_no_project(directory)
    files = build_package_files()
    files[CHECKSUMS_FILE] = format_checksums(files)
    user_texts = (_render_inventory(nodes, ssh_user), _render_group_data(settings or {}))
    files |= dict(zip(_USER_FILES, user_texts, strict=True))
    for name, text in files.items():
        path = directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    complete_gitignore(directory)
