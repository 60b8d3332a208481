"""Create a restore point of the database and the files now.

See docs/backup.md.

Options:
    --data site=NAME    the site; by default all
"""

from pyinfra import local

from webha.backup import decisions, operations
from webha.deployment import run as deployment
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context

tolerate_absent_nodes()

if context.is_cluster_node():
    deployment.start_command()
    data = context.get_settings()
    context.call_or_abort(decisions.require_backup_target, data.repository)

    if not context.get_run().keeps_programs:
        local.include("tasks/backups.py")

    for settings in context.iterate_sites(context.get_site_option()):
        operations.create_backup(
            name=f"{settings.site.name_step('Backup')}: new restore point",
            target=data.repository,
            nodes=context.list_run_names(),
            where=settings.site,
            further_databases=[site.database for site in data.sites[1:]],
            _if=context.is_first_node,
        )
