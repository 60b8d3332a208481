"""The command ``webha pull``, which rebuilds a folder from a node or from the backups."""

import re
import shlex
import sys
from contextlib import chdir, suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import click

from webha.cli import options, project
from webha.cli.tasks import FolderError
from webha.console import ssh
from webha.console.cluster import load_cluster
from webha.secrets import credentials
from webha.settings import folder
from webha.settings.folder import InventoryEntry
from webha.settings.schema import Settings
from webha_node.system.hints import DEFAULT_INVENTORY
lazy from webha.console import pull as sources

_HOST_FORMAT = "[USER@]HOST[:PORT]"
_EXAMPLE = """\b
Example:  webha pull mycluster --from 192.0.2.11
          webha pull mycluster --backup-target s3:https://s3.example.org/points \\
              --node web1=192.0.2.21 --node web2=192.0.2.22 --node web3=192.0.2.23"""


class _Host(NamedTuple):
    name: str
    port: int | None
    user: str | None


def _parse_host(text: str) -> _Host:
    match = re.fullmatch(
        r"(?:(\w[\w.@-]*)@)?(?:(\w[\w.-]*)|\[([0-9a-fA-F:]+)\])(?::(\d{1,5}))?", text.strip(), re.ASCII
    )
    if not match:
        raise click.BadParameter(f"{text!r} is not {_HOST_FORMAT}, such as debian@192.0.2.11")
    return _Host(match[2] or match[3], int(match[4]) if match[4] else None, match[1])


@click.command(
    short_help="Rebuild a lost folder, or fetch the current secrets.",
    epilog=_EXAMPLE,
    params=[
        click.Argument(["directory"], type=click.Path(file_okay=False, path_type=Path), default="."),
        project.build_parsed_option(["--from", "host"], _HOST_FORMAT, _parse_host, "Any running node."),
        options.build_setting_option("backup_target", "TARGET", "The backup repository, if all nodes are lost."),
        project.build_node_option(
            "With --backup-target: a new machine; give three or more. restic is installed on the first."
        ),
        project.build_vip_option("With --backup-target: the virtual IP, if the new machines need another one."),
        options.build_setting_option("backup_host_key", "KEY"),
        options.build_setting_option("backup_s3_region", "REGION"),
        options.build_setting_option("backup_s3_lookup", "STYLE"),
        options.build_setting_option("cluster_name", "NAME", "The cluster, if the repository has several."),
        project.build_ssh_user_option(),
        click.Option(["-y", "--yes"], is_flag=True, help="Accept the fetched commands, hosts, URLs and paths unseen."),
        options.build_inventory_option(),
    ],
)
def pull(directory: Path, host: _Host | None, nodes: list[InventoryEntry], inventory: str, **values: Any) -> None:
    """Create DIRECTORY with the inventory, settings, rule files and secrets of an existing cluster.

    It shows what it has found, and asks before it writes the folder. In an existing folder and without options, it
    fetches the secrets that the nodes use, and shows the settings that differ. See docs/team.md.
    """
    ssh_user, confirm = values.pop("ssh_user"), partial(_confirm, values.pop("yes"))
    given = _read_repository_options(host, nodes, values)
    if not (host or given or (directory / inventory).is_file()):
        raise FolderError(
            f"{directory.absolute()} has no {inventory}. To create a folder, add --from or --backup-target."
        )
    is_new = not directory.exists()
    try:
        if host or given:
            _prepare_directory(directory)
        with chdir(directory):
            if host:
                user = host.user or ssh_user
                report = sources.pull_from_node(sources.build_login(host.name, host.port, user), user, confirm)
            elif given:
                _ask_for_credentials(given["backup_target"])
                report = sources.pull_from_repository(nodes, ssh_user, given, confirm)
            else:
                report = sources.pull_secrets(load_cluster(inventory, ()))
    except (ValueError, OSError, ssh.ConsoleError) as error:
        kind = FolderError if isinstance(error, (ValueError, ssh.InvalidSetupError)) else click.ClickException
        raise kind(str(error).replace(" secrets/", f" {directory / 'secrets'}/")) from error
    finally:
        if is_new:
            with suppress(OSError):  # it stays unless it is empty
                directory.rmdir()
    if host or given:
        next_command = "webha deploy    # shows the changes and asks" if host else "webha restore"
        report = [f"Created the cluster's folder in {directory.absolute()}", *report]
        report += ["", f"    cd {shlex.quote(str(directory))}", f"    {next_command}"]
    click.echo("\n".join(report))


def _read_repository_options(host: _Host | None, nodes: list[InventoryEntry], values: dict[str, Any]) -> dict[str, Any]:
    """Return the settings among the options, which are only for a pull from the backups."""
    given = {key: getattr(Settings(values), key) for key, value in values.items() if value is not None}
    if host and (given or nodes):
        raise click.UsageError("--from takes everything from the node: leave out the options for a backup")
    if (given or nodes) and not ("backup_target" in given and nodes):
        raise click.UsageError("to rebuild from a backup, give --backup-target, and --node for each new machine")
    project.require_valid_nodes(nodes, {})
    if given.get("vip") == project.NO_VIP:
        given["vip"] = None
    return given


def _prepare_directory(directory: Path) -> None:
    if existing := folder.list_project_files(directory):
        advice = "Name a new folder"
        if DEFAULT_INVENTORY in existing:
            advice += ", or run webha pull there without options to fetch only the secrets"
        raise FolderError(f"{directory.absolute()} has {', '.join(existing[:3])} already. {advice}.")
    directory.mkdir(parents=True, exist_ok=True)


def _ask_for_credentials(target: str) -> None:
    """On a terminal, ask for the repository's credentials that are neither in secrets/ nor in the environment."""
    questions = {"backup_password": "The repository's password"}
    if target.startswith("s3:"):
        questions |= {"backup_s3_id": "The access key's ID", "backup_s3_secret": "The access key's secret"}
    if target.startswith("rest:"):
        questions["backup_rest_password"] = "The password of the REST server's user"
    for name, question in questions.items():
        if sys.stdin is not None and sys.stdin.isatty() and not credentials.find_secret(name):
            credentials.write_secret_file(name, f"{click.prompt(question, hide_input=True)}\n")


def _confirm(is_confirmed: bool, lines: list[str]) -> None:
    click.echo("\n".join([*lines, ""]))
    with suppress(click.Abort):
        if is_confirmed or click.confirm("An intruder on a node could have changed these. Are they all yours?"):
            return
    raise FolderError("the folder was not written. To accept these values without the question, add --yes.")
