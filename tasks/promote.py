"""Update a site to the release that another site runs, without copying any data.

It is an update like webha update: the site's database updates and commands run, and a failure is rolled back.

Options:
    --data origin=FROM          the site whose release is tested (required)
    --data to=TO                the site to update (required)
    --data downgrade=True       accept older versions of the core, plugins, modules or themes
    --data check_pages=False    keep the release even if a page that worked before now fails

See docs/staging.md.
"""

from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site import copies, copy_decisions, update_commands
from webha.steps import site_update

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    names = context.list_run_names()
    origin, target = context.call_or_abort(copy_decisions.select_origin_and_target, context.get_settings())
    site, commands = target.site, update_commands.read_update_commands(target)

    install_programs("Promote", nodes)

    if context.is_first_node():
        if update_commands.needs_wp_cli(commands):
            site_update.supply_wp_cli("Promote", target, names, origin.site)

        copies.promote_release(
            name=f"Promote: release of {origin.site_name} active for {site.name}",
            origin=origin.site,
            target=site,
            nodes=names,
            commands=commands,
        )

        site_update.run_after_commands_and_prune("Promote", target, names, commands)
