"""Restore the site from a restore point, onto a running cluster or onto bare machines.

It first shows which point it takes. If a site exists and the confirmation is missing, it stops there.

Options:
    --data site=NAME                         the site, with several live sites; or all, for a full restore
    --data confirm=CLUSTER                   the cluster's name, to confirm that the current data is replaced
    --data point=ID                          the restore point; by default the newest regular one (see webha points)
    --data part=database|files|settings|all  restore only this part; all is the whole site, but without a deploy
    --data table=NAME                        restore only this table
    --data path=PATH                         restore only this uploaded file or folder, relative to the docroot
    --data until=TIME                        restore to a second, such as "2026-11-25 12:00:00"; needs galera_binlog
    --data before=False                      do not back up the current site first
    --data live=True                         on bare machines, go live at once instead of staying quiet
    --data empty_files=True                  let empty uploads of an unverified point replace files that have content

While a node is down, it restores only the data, and deploys nothing. See docs/restore.md.
"""

from webha.backup import decisions, operations, restore_plan
from webha.deployment import run as deployment
from webha.layers.lists import list_steps
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.run.folder import include_steps
from webha.secrets.credentials import get_or_create_secret
from webha.settings.further_sites import ALL_SITES
from webha.site import installation, modes, preflight
from webha.steps.proxy import render_on_active_node
from webha.steps.site_setup import register_site

data = context.get_settings()
selection = {key: str(getattr(data, key)) for key in ("point", "part", "table", "path", "until") if getattr(data, key)}
options = {**selection, "empty_files": data.empty_files}
context.validate_settings()
# A full restore includes a deploy of the first steps, which needs all nodes.
is_full_restore = selection.keys() <= {"point", "until"} and not context.list_unreachable_nodes()
context.get_run().restores_site = is_full_restore

if not is_full_restore:
    tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_settings()
    context.call_or_abort(decisions.require_backup_target, data.repository)
    names = context.list_run_names()
    requested_site = context.get_site_option()
    if data.has_several_sites:
        is_partial = bool(selection.keys() - {"until"})
        requested_site = preflight.require_clear_restore(data, requested_site, is_partial=is_partial)
    context.get_run().restored_site = requested_site
    if context.is_first_node():
        restore_plan.plan_restore(data, requested_site, options, has_current_programs=deployment.has_current_programs())

if is_full_restore:
    include_steps(list_steps(needs_site=False))

if context.is_cluster_node():
    install_programs("Restore", nodes)

    for settings in context.iterate_sites(requested_site):
        site, step = settings.site, settings.site.name_step("Restore")
        if is_full_restore and site.further_name:
            register_site(step, settings)

        if is_full_restore:
            installation.database(
                name=f"{step}: database and user",
                **site.storage,
                password=context.call_or_abort(get_or_create_secret, site.get_secret_name("drupal_db_password")),
                _if=context.is_first_node,
            )

    if requested_site in (None, ALL_SITES) and data.has_several_sites and data.repository:
        operations.require_restore_points(
            name="Restore: every site has a restore point",
            sites=data.sites,
            until=selection.get("until", ""),
            _if=context.is_first_node,
        )

    for settings in context.iterate_sites(requested_site):
        if is_full_restore and settings.render_on_all_nodes and data.confirm == data.cluster_name:
            render_on_active_node(settings.site.name_step("Restore"), [settings.site_name])

        if data.part != "settings":
            modes.prepare_arrival(settings.site.name_step("Restore"), settings, names, modes.Event.RESTORE)

        operations.restore_backup(
            name=f"{settings.site.name_step('Restore')}: data from the repository",
            wish=options,
            target=data.repository,
            nodes=names,
            where=settings.site,
            confirmed=data.confirm == data.cluster_name,
            before=data.before,
            cluster=data.cluster_name,
            binlog=data.galera_binlog,
            _if=context.is_first_node,
        )

if is_full_restore:
    include_steps(list_steps(needs_site=True))

if context.is_cluster_node() and data.part != "settings":  # that part is a separate copy, and the site is unchanged
    for settings in context.iterate_sites(requested_site):
        operations.clear_site_caches(
            name=f"{settings.site.name_step('Restore')}: clear the site's caches",
            nodes=names,
            where=settings.site,
            _if=context.is_first_node,
        )

        modes.finish_arrival(settings.site.name_step("Restore"), settings, names, goes_live=data.live)
