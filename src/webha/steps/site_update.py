"""The operations that an update, a patch, a promotion and a copy share. ``step`` begins their names."""

from collections.abc import Sequence
from dataclasses import replace

from pyinfra.context import host

from webha.ground.inventory import Node
from webha.machine import operations as machine
from webha.patch.operations import assert_same_release, store_updates
from webha.patch.plan import PatchPlan
from webha.programs.values import build_program_files
from webha.run import context
from webha.settings.schema import Settings
from webha.site import operations, update_commands
from webha.site.settings_files import render_update_script
from webha.site.source.requested import RequestedRelease
from webha_node.site.application import UpdateCommands
from webha_node.site.model import Site


def install_programs_and_update_script(step: str, data: Settings, nodes: Sequence[Node]) -> None:
    """Install the node programs, and the script that updates the site's database."""
    machine.managed_files(
        name=f"{step}: programs on the nodes",
        files=[*build_program_files(nodes), *render_update_script(data.site.app, data.site.root)],
    )


def supply_wp_cli(step: str, data: Settings, nodes: list[str], site: Site, release: str | None = None) -> None:
    """Send wp-cli to the nodes, unless that release of ``site``, or else its active one, has its own."""
    update_commands.supply_wp_cli(
        name=f"{step}: wp-cli on the nodes",
        source=data.wp_cli_phar,
        checksum=data.wp_cli_checksum,
        release=release,
        nodes=nodes,
        where=site,
    )


def unpack_and_activate(
    step: str, data: Settings, nodes: list[str], release: RequestedRelease, commands: UpdateCommands, *, title: str
) -> None:
    """Add the operations that switch the site to ``release``. ``title`` names the last one."""
    site = data.site
    operations.unpack_release(
        name=f"{step}: release unpacked",
        wanted=release,
        where=site,
        php_version=site.php_version,
        php_settings=tuple(data.php_settings),
    )

    if update_commands.needs_wp_cli(commands):
        supply_wp_cli(step, data, nodes, site, release.name)

    operations.activate_release(name=f"{step}: {title}", wanted=release, nodes=nodes, where=site, commands=commands)


def apply_patch(subject: str, sites: Sequence[Settings], nodes: list[str], plan: PatchPlan) -> None:
    """Add the operations that switch each site to the plan's release. The last one's source gets the changes."""
    assert_same_release(name=f"{subject}: no other update meanwhile", plan=plan)

    for data in host.loop(sites):  # type: ignore[no-untyped-call]
        step = data.site.name_step(subject)
        commands = replace(update_commands.read_update_commands(data), dumps_database=True)

        unpack_and_activate(step, data, nodes, plan.release, commands, title="release active and pages checked")

        if data is sites[-1]:
            store_updates(name=f"{step}: updates in site_source", plan=plan)

        run_after_commands_and_prune(step, data, nodes, commands)


def run_after_commands_and_prune(step: str, data: Settings, nodes: list[str], commands: UpdateCommands) -> None:
    site = data.site
    update_commands.run_after_commands(
        name=f"{step}: commands after the update", commands=commands, nodes=nodes, where=site
    )
    operations.prune_releases(name=f"{step}: old releases removed", keep=site.releases_to_keep, nodes=nodes, where=site)


def report_code_files(step: str, data: Settings) -> None:
    """Add the operation that names the stray scripts, ignored settings and denied files in the site's code."""
    operations.report_code_files(
        name=f"{step}: scripts and settings among the code",
        app=data.site.app.name,
        root=data.site.root,
        brick=data.site_brick,
        downloads=data.site_downloads,
        _if=context.is_first_node,
    )
