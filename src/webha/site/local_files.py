"""Detect site files that exist on one node only.

Such files are missing after a failover, and no restore point contains them.
"""

from dataclasses import dataclass
from shlex import quote

from webha.ground.conversions import JsonSerializable
from webha.ground.problem import (
    Problem,
    build_problem,
)
from webha.ground.scripts import load_script
from webha.ground.text import split_lines
from webha_node.site.apps import APPS
from webha_node.site.code_repair import build_changed_files_script
from webha_node.site.webroot import get_document_root
from webha_node.system.hints import TaskHint

# Drupal's settings for upload directories. Their values are relative to the served directory.
UPLOAD_PATH_SETTINGS = "file_private_path file_public_path"


@dataclass(frozen=True)
class NodeLocalPath(JsonSerializable):
    """A path of the site that resolves to a location outside the volume.

    ``kind`` is ``link``, ``code`` (a file that is not part of the release) or the name of the setting that holds the
    path. ``where`` is the symlink or the settings file. ``leads`` is the resolved path.
    """

    kind: str
    where: str
    leads: str


def build_local_paths_script(root: str, served: str = "") -> str:
    """Return the shell script that finds node-local files.

    It checks only the known locations, so it costs the volume just a few lookups.
    """
    uploads = " ".join(dict.fromkeys(app.uploads for app in APPS.values()))
    first_changed_file = build_first_changed_file_script(root)
    script = load_script(
        "site/list_local_paths",
        ROOT=root,
        UPLOADS=uploads,
        SERVED=served or get_document_root(root),
        SETTINGS=UPLOAD_PATH_SETTINGS,
    )
    return f"{script}\n{first_changed_file} | sed 's/^/code\\t\\t/'"


def build_first_changed_file_script(root: str) -> str:
    """Return a shell script that prints one changed or added file of this node's code, if there is any."""
    return build_changed_files_script(root) + r" | tr '\t\n\0' '  \n' | head -n 1"


def parse_local_paths(output: str) -> tuple[NodeLocalPath, ...]:
    """Parse the output of :func:`build_local_paths_script`. Raises ValueError if it is malformed."""
    paths = []
    for line in dict.fromkeys(filter(None, split_lines(output))):
        kind, where, leads = line.split("\t")
        paths.append(NodeLocalPath(kind, where, leads))
    return tuple(paths)


def describe_local_paths(paths: tuple[NodeLocalPath, ...], root: str) -> list[Problem]:
    """Return a warning for each node-local directory, with instructions to move it onto the volume."""
    consequence = (
        "which each node has for itself: after a failover those files are missing, and no restore point has them"
    )
    problems = []
    for entry in paths:
        if entry.kind == "link":
            text = f"{entry.where} leads to {entry.leads}, {consequence}"
            command = f"cd {root} && rm {quote(entry.where)} && cp -a {quote(entry.leads)} {quote(entry.where)}"
            problems.append(build_problem("uploads-local", text, command, f"on the node that has them, {command}"))
        elif entry.kind != "code":
            text, target = f"{entry.kind} is {entry.leads}, {consequence}", f"{root}/sites/default/private"
            advice = f"copy them to {target} (cp -a), and name 'sites/default/private' in {entry.where}"
            problems.append(build_problem("uploads-local", text, f"cp -aT {quote(entry.leads)} {target}", advice))
    return problems


def describe_changed_code(paths: tuple[NodeLocalPath, ...]) -> list[Problem]:
    """Return a warning if a file was added to or changed in this node's copy of the release."""
    text, step = "its code differs from the release, so the other nodes serve something else", TaskHint("drupal")
    return [
        build_problem("code-changed", f"{text} ({entry.leads})", step, f"to set the changed files aside, run {step}")
        for entry in paths
        if entry.kind == "code"
    ]
