"""Replace a lost node with a new machine, or refill a node's new disks.

Options:
    --data node=NAME    the node to replace (required)

See docs/operations.md.
"""

from pyinfra import local

from webha.replace import look
from webha.run import context

replaced_node = context.or_stop(look.asked, context.settings().node, [node.name for node in context.members()])

context.change_nodes([replaced_node])

local.include("tasks/nodes.py")
