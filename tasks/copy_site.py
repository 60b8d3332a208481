"""Make one site a copy of another: its code, database and uploads.

The copy keeps its own settings files, and WordPress's stored URLs are rewritten. The site is saved as a restore
point first.

Options:
    --data origin=FROM        the site to copy (required)
    --data to=TO              the site to overwrite (required)
    --data confirm=CLUSTER    the cluster's name, to overwrite a site that is not staging
    --data live=True          let the copy run cron and send mail beside its original
    --data before=False       do not back up a staging site first

See docs/staging.md.
"""

from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site import copies, copy_decisions, modes, operations, update_commands
from webha.steps import site_update

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    names = context.list_run_names()
    origin, target = context.call_or_abort(copy_decisions.select_origin_and_target, context.get_settings())
    context.call_or_abort(copy_decisions.validate_overwrite, target)

    install_programs("Copy", nodes)

    is_duplicate = not target.live and origin.site.staging_of != target.site_name
    modes.prepare_arrival("Copy", target, names, modes.Event.DUPLICATE if is_duplicate else modes.Event.IMPORT)

    if context.is_first_node():
        if target.site.app.family == "wordpress":
            site_update.supply_wp_cli("Copy", target, names, origin.site)

        copies.copy_site(
            name=f"Copy: {origin.site_name} to {target.site_name}",
            origin=origin.site,
            target=target.site,
            nodes=names,
            commands=update_commands.read_update_commands(target),
            save_first=not target.site.staging_of or (target.before and target.repository is not None),
        )

        operations.prune_releases(
            name="Copy: old releases removed", keep=target.site.releases_to_keep, nodes=names, where=target.site
        )

    modes.finish_arrival("Copy", target, names, goes_live=target.live)
