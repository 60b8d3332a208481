"""The commands that create a project folder and refresh it: ``webha init`` and ``webha refresh``."""

import re
import shlex
import sys
from collections.abc import Callable, Sequence
from functools import partial
from ipaddress import IPv4Address
from itertools import combinations
from pathlib import Path
from typing import Any

import click

from webha.cli import options
from webha.cli.tasks import FolderError
from webha.ground.inventory import MIN_CLUSTER_NODES, Node, find_identity_problems, find_inventory_problems
from webha.settings import folder, folder_refresh
from webha.settings.folder import InventoryEntry
from webha.settings.schema import Settings

NODE_FORMAT = "NAME=ADDRESS[,SSH_HOST[:PORT]]"
NO_VIP = "none"
_INIT_EXAMPLE = """\b
Example:  webha init mycluster --vip 192.0.2.10 --server-name www.example.org \\
              --node web1=192.0.2.11 --node web2=192.0.2.12 --node web3=192.0.2.13"""


def parse_node(text: str) -> InventoryEntry:
    match = re.fullmatch(r"([^=\s]+)=([^,\s]+)(?:,([\w.:-]+))?", text.strip(), re.ASCII)
    if not match:
        raise click.BadParameter(f"{text!r} is not {NODE_FORMAT}, such as web1=192.0.2.11")
    with_port = re.fullmatch(r"([\w.-]+):(\d{1,5})", match[3] or "")
    ssh_host, ssh_port = (with_port[1], int(with_port[2])) if with_port else (match[3], None)
    try:
        return InventoryEntry(match[1], str(IPv4Address(match[2])), ssh_host, ssh_port)
    except ValueError:
        raise click.BadParameter(f"{match[2]!r} is not an IPv4 address") from None


def _parse_further_node(others: Sequence[InventoryEntry], text: str) -> InventoryEntry:
    node = parse_node(text)
    nodes = _build_nodes([*others, node])
    if problems := _find_similar_names(nodes) + find_identity_problems(nodes):
        raise click.BadParameter(problems[0])
    return node


def _build_nodes(entries: Sequence[InventoryEntry]) -> tuple[Node, ...]:
    return tuple(Node(entry.name, entry.address, entry.name) for entry in entries)


def _find_similar_names(nodes: Sequence[Node]) -> list[str]:
    pairs = combinations((node.name for node in nodes), 2)
    return [
        f"{first} and {second} count as the same name, because host names ignore case: rename one node"
        for first, second in pairs
        if first.lower() == second.lower()
    ]


def parse_vip(text: str) -> str:
    text = text.strip()
    return NO_VIP if text.lower() in (NO_VIP, "null") else str(options.validate_value("vip", text))


def _parse_free_vip(nodes: Sequence[InventoryEntry], settings: dict[str, Any], text: str) -> str:
    vip = parse_vip(text)
    if vip != NO_VIP and (problems := _find_node_problems(nodes, settings | {"vip": vip})):
        raise click.BadParameter("; ".join(problems))
    return vip


def _parse_server_name(text: str) -> str:
    """Return the host name, which may have been pasted as the URL of the site's front page."""
    url = re.fullmatch(r"https?://([^/]+)/?", text.strip())
    return str(options.validate_value("server_name", url[1] if url else text.strip()))


def parse_ssh_user(text: str) -> str:
    if not re.fullmatch(r"\w[\w.@-]*", text, re.ASCII):
        raise click.BadParameter(f"{text!r} is not a user name")
    return text


def build_parsed_option(
    names: list[str], metavar: str, parse: Callable[[str], Any], description: str, *, multiple: bool = False
) -> click.Option:
    """Return an option whose value, or each of whose values, goes through ``parse``."""

    def parse_value(_context: click.Context, _parameter: click.Parameter, value: Any) -> Any:
        return list(map(parse, value)) if multiple else None if value is None else parse(value)

    return click.Option(names, multiple=multiple, metavar=metavar, callback=parse_value, help=description)


def build_node_option(description: str) -> click.Option:
    return build_parsed_option(["--node", "nodes"], NODE_FORMAT, parse_node, description, multiple=True)


def build_vip_option(description: str) -> click.Option:
    return build_parsed_option(["--vip"], "ADDRESS", parse_vip, description)


def build_ssh_user_option() -> click.Option:
    description = "The account for SSH; root by default. Any other needs sudo without a password."
    return build_parsed_option(["--ssh-user"], "NAME", parse_ssh_user, description)


@click.command(
    short_help="Create the folder for a new cluster.",
    epilog=_INIT_EXAMPLE,
    params=[
        click.Argument(["directory"], type=click.Path(path_type=Path)),
        build_node_option(
            "A machine; give three or more. Add SSH_HOST if you reach it at another address than the nodes do."
        ),
        build_vip_option(f"The virtual IP: a free address in the nodes' subnet, or '{NO_VIP}' behind a load balancer."),
        options.build_setting_option("vip_netmask", "LENGTH"),
        build_parsed_option(["--server-name"], "NAME", _parse_server_name, "The site's host name."),
        options.build_setting_option("cluster_name", "NAME"),
        options.build_setting_option("app", "APP"),
        build_ssh_user_option(),
    ],
)
def init(directory: Path, nodes: list[InventoryEntry], ssh_user: str | None, **given: str | None) -> None:
    """Create DIRECTORY with an inventory, settings, the tasks and the manual.

    On a terminal, it asks for the nodes, the virtual IP and the site's name unless they are given. Otherwise it writes
    placeholders for them.
    """
    settings: dict[str, Any] = {key: value for key, value in given.items() if value is not None}
    try:
        folder.require_no_project(directory)
        require_valid_nodes(nodes, settings | {"vip": None})  # no answer below could correct the options
        if sys.stdin is not None and sys.stdin.isatty():
            if not nodes and (nodes := _ask_for_nodes()) and ssh_user is None:
                ssh_user = click.prompt("SSH user (root, or one with sudo)", "root", value_proc=parse_ssh_user)
            settings |= _ask_for_settings(nodes, settings)
        placeholders = [
            *([] if nodes else ["the nodes in inventory.py"]),
            *(f"{key} in group_data/all.py" for key in ("vip", "server_name") if key not in settings),
        ]
        if "vip_netmask" in settings:
            settings["vip_netmask"] = int(settings["vip_netmask"])
        if settings.get("vip") == NO_VIP:
            settings["vip"] = None
        require_valid_nodes(nodes, settings)
        folder.create_project_folder(directory, nodes, ssh_user, settings)
    except OSError as error:
        raise click.ClickException(str(error)) from error
    click.echo(f"Created the cluster's folder in {directory.absolute()}")
    if placeholders:
        click.echo(f"Replace the placeholders: {', '.join(placeholders)}.")
    if settings.get("vip", "") is None:
        click.echo("Put the load balancer's addresses into web_sources in group_data/all.py (docs/load-balancer.md).")
    click.echo("" if directory == Path() else f"\n    cd {shlex.quote(str(directory))}")
    click.echo(
        "    webha deploy    # shows the changes and asks\n"
        "    webha status\n\n"
        "The manual starts at docs/install.md. If you have a site already, read docs/moving-in.md before you deploy."
    )


def _ask_for_nodes() -> list[InventoryEntry]:
    click.echo("Enter each machine as NAME=ADDRESS, such as web1=192.0.2.11. Press Enter to leave placeholders.")
    nodes: list[InventoryEntry] = []
    while len(nodes) < MIN_CLUSTER_NODES:
        node = _ask(f"Node {len(nodes) + 1}", partial(_parse_further_node, nodes))
        if node is not None:
            nodes.append(node)
        elif not nodes:
            break
    return nodes


def _ask_for_settings(nodes: Sequence[InventoryEntry], given: dict[str, Any]) -> dict[str, Any]:
    parse_free = partial(_parse_free_vip, nodes, given)
    questions: dict[str, tuple[str, Callable[[str], Any]]] = {
        "vip": (f"Virtual IP (a free address in the nodes' subnet, or '{NO_VIP}')", parse_free),
        "server_name": ("The site's host name", _parse_server_name),
    }
    answers = {key: _ask(*question) for key, question in questions.items() if key not in given}
    return {key: answer for key, answer in answers.items() if answer is not None}


def _ask(question: str, parse: Callable[[str], Any]) -> Any:
    """Ask until ``parse`` accepts the answer; return None for an empty answer."""
    return click.prompt(question, "", show_default=False, value_proc=lambda text: parse(text) if text.strip() else None)


def require_valid_nodes(entries: Sequence[InventoryEntry], settings: dict[str, Any]) -> None:
    if problems := _find_node_problems(entries, settings):
        raise click.UsageError("\n    ".join(["nothing was written:", *problems]))


def _find_node_problems(entries: Sequence[InventoryEntry], settings: dict[str, Any]) -> list[str]:
    if not entries:
        return []
    nodes = _build_nodes(entries)
    netmask = int(settings.get("vip_netmask", Settings.vip_netmask))
    problems = _find_similar_names(nodes) + find_inventory_problems(nodes, settings.get("vip"), netmask)
    if len(nodes) < MIN_CLUSTER_NODES:
        problems = [f"a cluster needs {MIN_CLUSTER_NODES} nodes or more: give --node for each"]
    elif any("is outside" in problem for problem in problems):
        problems.append(
            "The virtual IP and the nodes must share a subnet. For a larger subnet, give --vip-netmask. For another "
            "network, leave out --vip"
        )
    return problems


@click.command(short_help="Update a folder after upgrading this package.", epilog="Example:  webha refresh")
@click.argument("directory", type=click.Path(path_type=Path), default=".")
def refresh(directory: Path) -> None:
    """Bring the tasks, deploy.py, config.py, the manual and monitoring/ up to the installed version.

    It never touches inventory.py, group_data/, secrets/ or a file that you have edited. The new version of an edited
    file is written beside it as FILE.new. The cluster itself changes with the next deploy.
    """
    if not (directory / "inventory.py").is_file() or not (directory / "tasks").is_dir():
        raise FolderError(f"{directory.absolute()} is not a cluster's folder: it needs inventory.py and tasks/.")
    if (directory / "src/webha").is_dir():
        raise FolderError(
            f"{directory.absolute()} is a clone of the package itself (pyinfra-webha), not a cluster's folder: update "
            "it with git."
        )
    try:
        result = folder_refresh.refresh_project_folder(directory)
    except OSError as error:
        raise click.ClickException(f"{error}. Fix that, and run 'webha refresh' again.") from error
    click.echo(f"{len(result.written)} files updated, {len(result.removed)} removed.")
    for name, new_name in result.edited.items():
        click.echo(f"{name} has your changes and was kept. Compare it with {new_name}.")
    for line in folder_refresh.describe_retired_lines(directory):
        click.echo(line)
    if result.written:
        click.echo("'webha deploy' shows what this version changes on the cluster.")
