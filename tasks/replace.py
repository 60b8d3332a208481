"""Replace a lost node with a new machine, or refill a node's new disks.

Options:
    --data node=NAME    the node to replace (required)

See docs/nodes.md.
"""

from pyinfra import local

from webha.replace import preflight
from webha.run import context

replaced_node = context.call_or_abort(
    preflight.validate_node_name, context.get_settings().node, [node.name for node in context.get_cluster_hosts()]
)

context.allow_membership_change([replaced_node])

local.include("tasks/nodes.py")
