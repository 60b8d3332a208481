"""Test the newest restore point by restoring it into a scratch database and directory.

The result is compared with the restore point's own record of its contents.

Options:
    --data site=NAME    the site; by default all
"""

from webha.backup import operations
from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context, deploy_lock

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_settings()

    install_programs("Drill", nodes)

    for settings in context.iterate_sites(context.get_site_option()):
        name = f"{settings.site.name_step('Drill')}: try the newest restore point"
        deploy_lock.release_lock_before(name)  # a drill may take hours, and must not delay a restore
        operations.run_restore_drill(
            name=name,
            target=data.repository,
            nodes=context.list_run_names(),
            where=settings.site,
            _if=context.is_first_node,
        )
