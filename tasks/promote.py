"""Update a site to the release that another site runs, without copying any data.

It is an update like webha update: the site's database updates and commands run, and a failure is rolled back.

Options:
    --data origin=FROM    the site whose release is tested (required)
    --data to=TO          the site to update (required)

See docs/several-sites.md.
"""

from webha.deployment import run as deployment
from webha.machine import operations as machine
from webha.programs.values import build_program_files
from webha.run import context
from webha.site import copies, copy_decisions, operations, update_commands

if context.is_cluster_node():
    nodes = deployment.start_command()
    names = [node.name for node in nodes]
    origin, target = context.call_or_abort(copy_decisions.select_origin_and_target, context.get_settings())
    site, commands = target.site, update_commands.read_update_commands(target)

    machine.managed_files(name="Promote: programs on the nodes", files=build_program_files(nodes))

    if context.is_first_node():
        if update_commands.needs_wp_cli(commands):
            update_commands.supply_wp_cli(
                name="Promote: wp-cli on the nodes",
                source=target.wp_cli_phar,
                checksum=target.wp_cli_checksum,
                release=None,
                nodes=names,
                where=origin.site,
            )

        copies.promote_release(
            name=f"Promote: release of {origin.site_name} active for {site.name}",
            origin=origin.site,
            target=site,
            nodes=names,
            commands=commands,
        )

        update_commands.run_after_commands(
            name="Promote: commands after the update", commands=commands, nodes=names, where=site
        )

        operations.prune_releases(
            name="Promote: old releases removed", keep=site.releases_to_keep, nodes=names, where=site
        )
