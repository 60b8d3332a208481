"""Restore the site from a restore point, onto a running cluster or onto bare machines.

Options:
    --data confirm=<cluster_name>           confirms that the current data is replaced
    --data point=ID                         the restore point; by default the newest
    --data part=database|files|settings     restore only this part
    --data table=NAME                       restore only this table
    --data path=PATH                        restore only this file or directory
    --data until="YYYY-MM-DD HH:MM:SS"      restore to this second; needs galera_binlog
    --data before=False                     do not back up the current site first

See docs/backup.md.
"""

from pyinfra import local

from webha.backup import operations
from webha.machine import operations as node
from webha.programs.values import files
from webha.run import context
from webha.secrets.credentials import secret
from webha.site import installation
from webha.site.state import Where

data = context.settings()
selection = {key: str(getattr(data, key)) for key in ("point", "part", "table", "path", "until") if getattr(data, key)}
is_full_restore = selection.keys() <= {"point", "until"}

if is_full_restore:
    for step in ("guards", "hosts", "firewall", "packages", "galera", "apache", "cluster", "gluster", "backups"):
        local.include(f"tasks/{step}.py")

if context.on_a_node():
    names = [member.name for member in context.nodes()]
    location = Where(data.drupal_root, data.vip, data.drupal_db, data.drupal_db_user)

    node.placed(name="Restore: programs on the nodes", files=files(context.nodes()))

    if is_full_restore:
        installation.database(
            name="Restore: database and user",
            database=data.drupal_db,
            user=data.drupal_db_user,
            password=context.or_stop(secret, "drupal_db_password"),
            root=data.drupal_root,
            _if=context.on_first,
        )

    operations.restored(
        name="Restore: data from the repository",
        wish=selection,
        target=data.backup_target,
        nodes=names,
        where=location,
        confirmed=data.confirm == data.cluster_name,
        before=data.before,
        cluster=data.cluster_name,
        binlog=data.galera_binlog,
        _if=context.on_first,
    )

if is_full_restore:
    for step in ("drupal", "watch", "vip"):
        local.include(f"tasks/{step}.py")

if context.on_a_node():
    operations.settled(name="Restore: clear the site's caches", nodes=names, where=location, _if=context.on_first)
