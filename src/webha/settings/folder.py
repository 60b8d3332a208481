"""The project folder that ``webha init`` creates.

It contains wrappers that run the package's tasks, the settings that the user has to choose, and the manual.
"""

import ast
import json
import re
from pathlib import Path

from webha.ground.package_data import DATA_ROOT, MANUAL_DIR, MONITORING_DIR, TASKS_DIR
from webha.settings.schema import Settings

# The settings that only the owner of the machines can choose. All others use the package's default, and can be set in
# the same file.
INITIAL_SETTINGS = (
    "cluster_name",
    "domain",
    "vip",
    "vip_netmask",
    "server_name",
    "failover",
    "drupal_site_name",
    "drupal_admin_mail",
    "openstack_cloud",
    "floating_ip",
)
# The package's defaults for these are the how-to's, which belong to a real school.
_PLACEHOLDERS = {"domain": "cluster.internal", "server_name": "www.example.org", "floating_ip": None}
_COPIED_FILES = ("inventory.py", "config.py", "deploy.py")
# The manual pages for cluster operators.
MANUAL_PAGES = (
    "install.md",
    "going-live.md",
    "fencing.md",
    "recovery.md",
    "sites.md",
    "web-server.md",
    "api.md",
    "operations.md",
    "monitoring.md",
    "troubleshooting.md",
    "errors.md",
    "backup.md",
    "security.md",
    "data.md",
    "manual-changes.md",
    "failover.md",
    "failures.md",
    "performance.md",
    "gaps.svg",  # used by failover.md
)
_LINK_PATTERN = re.compile(r"\[([^\]]+)\]\(([^)\s#]*)([^)\s]*)\)")
# Matches parentheses that contain only links, such as "([why](decisions/…))". Their text is useless without the links.
_PARENTHESIZED_LINKS_PATTERN = re.compile(rf" \({_LINK_PATTERN.pattern}(?:, {_LINK_PATTERN.pattern})*\)")
_GITIGNORE_TEXT = "/secrets/\n/.venv/\n__pycache__/\npyinfra-debug.log\n"


def build_project_files() -> dict[str, str]:
    """Return the files of a new project folder, as a mapping from path to text."""
    files = {name: (DATA_ROOT / name).read_text() for name in _COPIED_FILES}
    for path in sorted(TASKS_DIR.glob("*.py")):
        usage = ast.get_docstring(ast.parse(path.read_text())) or path.stem
        files[f"tasks/{path.name}"] = f'"""{usage}"""\n\nfrom webha.run.folder import task\n\ntask("{path.stem}")\n'
    values = {key: getattr(Settings, key) for key in INITIAL_SETTINGS} | _PLACEHOLDERS
    assignments = "".join(f"{key} = {_format_python_literal(value)}\n" for key, value in values.items())
    files["group_data/all.py"] = (
        '"""What only you can decide. Every other key has the package\'s default (docs/data.md); '
        'one that is set here wins."""\n\n'
        f"{assignments}"
    )
    files |= {f"docs/{name}": _remove_dead_links((MANUAL_DIR / name).read_text()) for name in MANUAL_PAGES}
    files |= {f"monitoring/{path.name}": path.read_text() for path in sorted(MONITORING_DIR.iterdir())}
    files[".gitignore"] = _GITIGNORE_TEXT
    return files


def _remove_dead_links(page: str) -> str:
    """Return a manual page without its links to files that are not in the project folder."""
    page = _PARENTHESIZED_LINKS_PATTERN.sub(
        lambda aside: aside[0] if any(map(_has_available_target, _LINK_PATTERN.finditer(aside[0]))) else "", page
    )
    return _LINK_PATTERN.sub(lambda link: link[0] if _has_available_target(link) else link[1], page)


def _has_available_target(link: re.Match[str]) -> bool:
    return link[2] in ("", *MANUAL_PAGES) or "://" in link[2]


def _format_python_literal(value: str | int | None) -> str:
    return json.dumps(value) if isinstance(value, str) else repr(value)


def create_project_folder(directory: Path) -> list[str]:
    """Write a new project folder and return the paths of its files.

    Raises FileExistsError, without writing anything, if one of the files already exists.
    """
    files = build_project_files()
    existing = [name for name in files if (directory / name).exists()]
    if existing:
        raise FileExistsError(f"{directory} has {', '.join(existing)} already: nothing was written. Name a new folder")
    for name, text in files.items():
        path = directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return list(files)
