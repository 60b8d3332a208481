"""Create a restore point of the database and the files now.

See docs/backup.md.
"""

from pyinfra import local

from webha.backup import operations
from webha.run import context
from webha.site.state import SiteLocation

local.include("tasks/backups.py")

if context.is_cluster_node():
    data = context.get_settings()

    operations.create_backup(
        name="Backup: new restore point",
        target=data.backup_target,
        nodes=[node.name for node in context.start_run()],
        where=SiteLocation(data.drupal_root, data.active_address, data.drupal_db, data.drupal_db_user),
        _if=context.is_first_node,
    )
