"""Add all nodes to /etc/hosts on every node (§2.1.2 of the how-to).

The site's names are added too, so that its requests to itself reach this cluster.
"""

from webha.deployment import run as deployment
from webha.hosts import operations as hosts
from webha.run import context

if context.is_cluster_node():
    nodes = deployment.start_step("hosts")

    hosts.node_entries(
        name="Hosts: node names in /etc/hosts", nodes=nodes, site_names=context.get_settings().local_site_names
    )
