"""The project folder that ``webha init`` creates.

It contains wrappers that run the package's tasks, the settings that the user has to choose, and the manual.
"""

import ast
import json
import re
from pathlib import Path

from webha.ground.shipped import MANUAL, MONITORING, ROOT, TASKS
from webha.settings.schema import Settings

# The settings that only the owner of the machines can choose. All others use the package's default, and can be set in
# the same file.
DECIDE = (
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
_COPIED = ("inventory.py", "config.py", "deploy.py")
# The manual pages for cluster operators.
PAGES = (
    "install.md",
    "sites.md",
    "web-server.md",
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
_LINK = re.compile(r"\[([^\]]+)\]\(([^)\s#]*)([^)\s]*)\)")
# Matches parentheses that contain only links, such as "([why](decisions/…))". Their text is useless without the links.
_ASIDE = re.compile(rf" \({_LINK.pattern}(?:, {_LINK.pattern})*\)")
_IGNORED = "/secrets/\n/.venv/\n__pycache__/\npyinfra-debug.log\n"


def contents() -> dict[str, str]:
    """Return the files of a new project folder, as a mapping from path to text."""
    files = {name: (ROOT / name).read_text() for name in _COPIED}
    for path in sorted(TASKS.glob("*.py")):
        usage = ast.get_docstring(ast.parse(path.read_text())) or path.stem
        files[f"tasks/{path.name}"] = f'"""{usage}"""\n\nfrom webha.run.folder import task\n\ntask("{path.stem}")\n'
    assignments = "".join(f"{key} = {_written(getattr(Settings, key))}\n" for key in DECIDE)
    files["group_data/all.py"] = (
        '"""What only you can decide. Every other key has the package\'s default (docs/data.md); one that is set here wins."""\n\n'
        f"{assignments}"
    )
    files |= {f"docs/{name}": _alone((MANUAL / name).read_text()) for name in PAGES}
    files |= {f"monitoring/{path.name}": path.read_text() for path in sorted(MONITORING.iterdir())}
    files[".gitignore"] = _IGNORED
    return files


def _alone(page: str) -> str:
    """Return a manual page without its links to files that are not in the project folder."""
    page = _ASIDE.sub(lambda aside: aside[0] if any(map(_stays, _LINK.finditer(aside[0]))) else "", page)
    return _LINK.sub(lambda link: link[0] if _stays(link) else link[1], page)


def _stays(link: re.Match[str]) -> bool:
    return link[2] in ("", *PAGES) or "://" in link[2]


def _written(value: str | int | None) -> str:
    return json.dumps(value) if isinstance(value, str) else repr(value)


def make(directory: Path) -> list[str]:
    """Write a new project folder and return the paths of its files.

    Raises FileExistsError, without writing anything, if one of the files already exists.
    """
    files = contents()
    existing = [name for name in files if (directory / name).exists()]
    if existing:
        raise FileExistsError(f"{directory} has {', '.join(existing)} already: nothing was written. Name a new folder")
    for name, text in files.items():
        path = directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return list(files)
