"""The owner's commands in an update. Those that change the database are part of ``activate_release``."""

import re
import shlex
from collections.abc import Iterable
from pathlib import Path

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.ground import shell
from webha.ground.base64_stream import Base64Lines
from webha.machine.facts import Files
from webha.machine.operations import Commands
from webha.run.fact_cache import operation
from webha.run.remote import NodeRunner, get_fact_from_hosts, run_or_refuse
from webha.settings.schema import Settings
from webha.site import wp_cli
from webha.site.facts import SiteReleases, read_releases
from webha.site.operations import find_active_node
from webha_node import protocol
from webha_node.site.application import UpdateCommands
from webha_node.site.layout import get_release_dir
from webha_node.site.model import Site
from webha_node.site.tools import WP_CLI_BUNDLE
from webha_node.system.hints import TaskHint

_QUOTED_TEXT = re.compile(r"""'[^']*'|"(?:\\.|[^"\\])*"|\\.""")
_SHELL_OPERATOR = re.compile(r"&&|;\s|\s(\|\|?|<|2?>>?)[\s/&]")


def read_update_commands(data: Settings) -> UpdateCommands:
    """Return the site's commands. Raises PyinfraError for one that would not do what it seems to."""
    site = data.site
    for line in (*site.database_commands, *site.after_commands):
        if _SHELL_OPERATOR.search(_QUOTED_TEXT.sub("x", line)):
            raise PyinfraError(
                f"the command {line!r} needs a shell, but runs without one: list each command by itself, or use "
                "sh -c '…'"
            )
    return UpdateCommands(
        tuple(site.database_commands),
        tuple(site.after_commands),
        site.url,
        wp_cli.get_node_path(data.wp_cli_checksum),
        data.site_update_dump,
        list_check_paths(data),
        data.downgrade or site.staging_of is not None,
        data.force or site.staging_of is not None,
        data.discard,
    )


def list_check_paths(data: Settings) -> tuple[str, ...]:
    """Return the pages that must work after a change if they did before it."""
    return tuple(dict.fromkeys(("/", *data.site_check_paths))) if data.check_pages else ()


def needs_wp_cli(commands: UpdateCommands) -> bool:
    return any(shlex.split(line)[0] == "wp" for line in (*commands.database_commands, *commands.after_commands))


@operation()
def supply_wp_cli(source: str, checksum: str, release: str | None, nodes: Iterable[str], where: Site) -> Commands:
    """Send wp-cli to the nodes that lack it, unless the release has its own. Run this on one node only.

    + source: URL or path of the phar
    + checksum: its checksum
    + release: name of the release, which must be unpacked on this node; None for the active one
    + nodes: names of all nodes in the cluster
    + where: location of the site
    """
    if release is None:
        volume = host.get_fact(SiteReleases, root=where.root, vip=where.vip)
        release = (volume and volume.running) or ""
    own, phar = str(get_release_dir(Path(where.root), release) / WP_CLI_BUNDLE), wp_cli.get_node_path(checksum)
    files = get_fact_from_hosts(Files, nodes, paths=(own, phar))
    lacking = [name for name, found in files.items() if found is None or not found[phar].exists]
    if not lacking or any(found is not None and found[own].exists for found in files.values()):
        host.noop("wp-cli is there")
        return
    all_nodes = NodeRunner()

    def send_phar() -> None:
        content = Base64Lines(wp_cli.fetch_phar(source, checksum))
        all_nodes.run_on_all(lacking, shell.build_script(wp_cli.build_install_script(checksum), stdin=content), 600)

    yield from run_or_refuse(send_phar)


@operation()
def run_after_commands(commands: UpdateCommands, nodes: Iterable[str], where: Site) -> Commands:
    """Run the commands that follow an update on the active node, unless they have succeeded since that update.

    Run this on one node only. If a command fails, the new release stays active.

    + commands: the owner's commands
    + nodes: names of all nodes in the cluster
    + where: location of the site
    """
    volumes = read_releases(where, nodes)
    active_node = find_active_node(volumes)
    if not volumes[active_node].commands_due:
        host.noop("no command is due")
        return
    all_nodes = NodeRunner(root=where.root)
    request = protocol.RunAfterCommands(commands.after_commands, commands.url, commands.wp_cli)
    yield from run_or_refuse(
        lambda: all_nodes.call_program(active_node, request),
        f"{{}}. The new release stays active. To repeat site_after_commands, run {TaskHint('site')}".format,
    )
