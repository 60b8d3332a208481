"""Make one site a copy of another: its code, database and uploads.

The copy keeps its own settings files, and WordPress's stored URLs are rewritten. The site is saved as a restore
point first. With the option point or until, a restore point is copied, and the running site is not touched.

Options:
    --data origin=FROM        the site to copy (required)
    --data to=TO              the site to overwrite (required)
    --data point=ID           copy this restore point of FROM, or latest (see webha points)
    --data until=TIME         copy FROM as it was at a second, such as "2026-11-25 12:00:00"; needs galera_binlog
    --data discard=True       discard what was changed in the wp-admin of TO and not promoted
    --data confirm=CLUSTER    the cluster's name, to overwrite a site that is not staging
    --data live=True          let the copy run cron and send mail beside its original
    --data before=False       do not back up a staging site first

See docs/staging.md.
"""

from webha.backup import operations as backup
from webha.backup import restore_plan
from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site import copies, copy_decisions, edits, modes, operations, update_commands
from webha.steps import site_update

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    names = context.list_run_names()
    origin, target = context.call_or_abort(copy_decisions.select_origin_and_target, context.get_settings())
    context.call_or_abort(copy_decisions.validate_overwrite, target)
    edits.require_no_edits(target)
    point = restore_plan.choose_point_to_open(origin)
    if context.is_first_node() and not point:
        context.call_or_abort(
            copy_decisions.validate_copied_edits, origin.site, target.site, edits.list_edits(origin.site)
        )

    install_programs("Copy", nodes)

    is_duplicate = not target.live and origin.site.staging_of != target.site_name
    modes.prepare_arrival("Copy", target, names, modes.Event.DUPLICATE if is_duplicate else modes.Event.IMPORT)

    if context.is_first_node():
        if target.site.app.family == "wordpress":
            site_update.supply_wp_cli("Copy", target, names, origin.site)

        if origin.until and origin.galera_binlog:
            backup.save_binlogs(name="Copy: binary logs saved", nodes=names)

        copies.copy_site(
            name=f"Copy: {origin.site_name} to {target.site_name}",
            origin=origin.site,
            target=target.site,
            nodes=names,
            commands=update_commands.read_update_commands(target),
            save_first=not target.site.staging_of or (target.before and target.repository is not None),
            point=point,
            until=origin.until or "",
        )

        operations.prune_releases(
            name="Copy: old releases removed", keep=target.site.releases_to_keep, nodes=names, where=target.site
        )

    modes.finish_arrival("Copy", target, names, goes_live=target.live)
