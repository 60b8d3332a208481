"""Erase the database and the files of a site that was removed from further_sites.

Options:
    --data site=NAME          the site to erase (required)
    --data confirm=CLUSTER    the cluster's name, to confirm that its data is erased
    --data before=False       erase it although no restore point has its last state

See docs/several-sites.md.
"""

from webha.apache.site_services import remove_site_accounts
from webha.apache.tier import read_removals
from webha.backup import local_points
from webha.deployment import run as deployment
from webha.run import context
from webha.site import copies, copy_decisions

if context.is_cluster_node():
    deployment.start_command()
    data = context.get_settings()
    site = context.call_or_abort(
        copy_decisions.select_site_to_erase, data, context.get_site_option(), read_removals(data).sites
    )

    if data.before and context.is_first_node() and copies.has_data(site):
        local_points.require_saved_site(site, data.cluster_name)

    copies.erase_further_site(name=f"Erase {site.name}: database and files", where=site, _if=context.is_first_node)

    remove_site_accounts(name=f"Erase {site.name}: Unix account", sites=[site.name])
