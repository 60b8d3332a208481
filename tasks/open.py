"""Open a site that you have closed.

Options:
    --data site=NAME    the site; needed with several live sites

See docs/maintenance.md.
"""

from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site.closing import site_closure

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_site_settings()
    step = data.site.name_step("Open")

    install_programs(step, nodes)

    site_closure(
        name=f"{step}: visitors get the site",
        where=data.site,
        nodes=context.list_run_names(),
        message=None,
        _if=context.is_first_node,
    )
