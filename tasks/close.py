"""Close a site: visitors get a page with status 503, and its cron stops.

The site stays closed across failovers, deploys and restores, until you open it. Its data and the other sites are not
affected, and wp, drush, update and backup keep working.

Options:
    --data site=NAME       the site; needed with several live sites
    --data message=TEXT    what the page says

See docs/maintenance.md.
"""

from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.site.closing import site_closure
from webha_node.site.closure import DEFAULT_MESSAGE

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_site_settings()
    step = data.site.name_step("Close")

    install_programs(step, nodes)

    site_closure(
        name=f"{step}: visitors get 503",
        where=data.site,
        nodes=context.list_run_names(),
        message=data.message or DEFAULT_MESSAGE,
        _if=context.is_first_node,
    )
