"""Export the site's code, database and uploads to the control machine.

Options:
    --data site=NAME     the site; needed with several live sites
    --data to=FOLDER     the directory to write to (required)
    --data point=ID      export this restore point, or latest, instead of the running site (see webha points)
    --data until=TIME    export the site as it was at a second, such as "2026-11-25 12:00:00"; needs galera_binlog

See docs/export.md.
"""

from webha.backup import operations as backup
from webha.backup import restore_plan
from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site.transfer import operations

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_site_settings()
    point = restore_plan.choose_point_to_open(data)

    install_programs("Site", nodes)

    if data.until and data.galera_binlog:
        backup.save_binlogs(name="Site: binary logs saved", nodes=context.list_run_names(), _if=context.is_first_node)

    operations.export_site(
        name="Site: export code, database and uploads",
        into=data.to,
        name_of=data.cluster_name,
        nodes=context.list_run_names(),
        where=data.site,
        point=point,
        until=data.until or "",
        _if=context.is_first_node,
    )
