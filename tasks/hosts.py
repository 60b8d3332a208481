"""Add all nodes to /etc/hosts on every node (§2.1.2 of the how-to)."""

from webha.hosts import operations as hosts
from webha.run import context

if context.on_a_node():
    hosts.names(name="Hosts: node names in /etc/hosts", nodes=context.nodes())
