"""Export the site's code, database and uploads to the control machine.

Options:
    --data site=NAME    the site, if there are several
    --data to=FOLDER    the directory to write to (required)

See docs/export.md.
"""

from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site.transfer import operations

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_site_settings()

    install_programs("Site", nodes)

    operations.export_site(
        name="Site: export code, database and uploads",
        into=data.to,
        name_of=data.cluster_name,
        nodes=context.list_run_names(),
        where=data.site,
        _if=context.is_first_node,
    )
