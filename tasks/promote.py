"""Take a staging site's code live, without copying any data.

If plugins, themes, languages or WordPress were changed in the staging site's wp-admin, exactly those changes go live,
and are written into site_source. Otherwise, the site gets the release that the other one runs. It is an update like
webha update: the site's database updates and commands run, and a failure is rolled back.

Options:
    --data origin=FROM            the site whose code is tested (required)
    --data to=TO                  the site to update (required)
    --data only=NAME,NAME         take only these changes from wp-admin
    --data skip=NAME,NAME         take all changes from wp-admin but these
    --data overwrite=NAME,NAME    take these although they have changed on both sites
    --data downgrade=True         accept older versions of the core, plugins, modules or themes
    --data discard=True           discard what was changed in the wp-admin of the site to update
    --data check_pages=False      keep the release even if a page that worked before now fails

See docs/staging.md.
"""

from functools import partial

from webha.deployment import run as deployment
from webha.patch import promotion
from webha.patch.operations import record_promotion
from webha.patch.plan import plan_patch
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site import copies, copy_decisions, edits, update_commands
from webha.steps import site_update

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    names = context.list_run_names()
    origin, target = context.call_or_abort(copy_decisions.select_origin_and_target, context.get_settings())
    choice = promotion.Choice.parse(context.get_command_line_data())
    copies.require_code(origin.site)
    edits.require_no_edits(target)

    install_programs("Promote", nodes)

    if context.is_first_node() and edits.has_edited_release(origin.site):
        context.call_or_abort(copy_decisions.validate_promoted_edits, origin.site, target.site)
        if plan := context.call_or_abort(plan_patch, target, partial(promotion.collect_edits, origin.site, choice)):
            site_update.apply_patch("Promote", [target], names, plan)

        record_promotion(name=f"Promote: changes of {origin.site_name} are live", staging=origin.site, live=target.site)

    elif context.is_first_node():
        context.call_or_abort(copy_decisions.validate_no_choice, origin.site, choice.names)
        copies.announce_release(origin.site, target.site)
        commands = update_commands.read_update_commands(target)
        if update_commands.needs_wp_cli(commands):
            site_update.supply_wp_cli("Promote", target, names, origin.site)

        copies.promote_release(
            name=f"Promote: release of {origin.site_name} active for {target.site_name}",
            origin=origin.site,
            target=target.site,
            nodes=names,
            commands=commands,
        )

        site_update.run_after_commands_and_prune("Promote", target, names, commands)
