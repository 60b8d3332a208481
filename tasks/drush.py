"""Run the site's own drush on the active node, as the site's user.

Options:
    --data site=NAME      the site; needed with several live sites
    --data run=COMMAND    the drush command and its arguments, in quotes

See docs/plugins.md.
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

    operations.drush(
        name="Site: run drush",
        line=data.run and f"--uri={data.site.url} {data.run}",
        nodes=context.list_run_names(),
        where=data.site,
        _if=context.is_first_node,
    )
