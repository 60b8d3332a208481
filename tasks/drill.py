"""Test the newest restore point by restoring it into a scratch database and directory.

The result is compared with the restore point's own record of its contents.
"""

from webha.backup import operations
from webha.machine import operations as node
from webha.programs.values import files
from webha.run import context
from webha.site.state import Where

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()

    node.placed(name="Drill: programs on the nodes", files=files(nodes))

    operations.drilled(
        name="Drill: try the newest restore point",
        target=data.backup_target,
        nodes=[member.name for member in nodes],
        where=Where(data.drupal_root, data.vip, data.drupal_db, data.drupal_db_user),
        _if=context.on_first,
    )
