"""Shut a slow node out of the cluster, so that writes no longer wait for it.

The node need not answer. With fencing, it is also restarted. webha back lets it in again.
See docs/faulty-node.md.

Options:
    --data node=NAME    the slow node (required)
"""

from pyinfra.context import host

from webha.deployment import run as deployment
from webha.machine import operations as machine
from webha.programs.values import install_programs
from webha.run import context
from webha.upkeep import decisions, eviction

if context.is_cluster_node():
    names = [member.name for member in context.load_inventory_nodes()]
    node = context.call_or_abort(decisions.validate_node_name, context.get_settings().node, names)
    context.exclude_nodes(node)

    if host.name != node:
        nodes = deployment.start_command()

        machine.packages(name="Evict: packet filter", names=("nftables",))

        install_programs("Evict", nodes)

        eviction.evict_node(
            name=f"Evict: shut {node} out",
            node=node,
            others=[name for name in names if name != node],
            _if=context.is_first_node,
        )
