"""Add all nodes to /etc/hosts on every node (§2.1.2 of the how-to)."""

from webha.hosts import operations as hosts
from webha.run import context

if context.is_cluster_node():
    hosts.node_entries(name="Hosts: node names in /etc/hosts", nodes=context.start_run())
