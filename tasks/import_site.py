"""Import the database and uploads of an existing site.

Run deploy.py with site_source first.

Options:
    --data database=DUMP    the SQL dump to import
    --data files=ARCHIVE    the uploads to import

See docs/sites.md.
"""

from webha.machine import operations as node
from webha.programs import values as programs
from webha.run import context
from webha.site import dumps, import_export, moving, preflight
from webha.site.fetching import CACHE
from webha.site.settings_files import updater
from webha.site.state import Where
from webha.site.uploads import uploads
from webha_node.site.apps import APPS

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()
    location = Where(data.drupal_root, data.vip, data.drupal_db, data.drupal_db_user)
    dump_path, uploads_path = context.or_stop(moving.given_paths, data.database, data.files)

    preflight.same_application(data)

    node.placed(name="Site: programs on the nodes", files=[*programs.files(nodes), *updater(APPS[data.app])])

    import_export.brought(
        name="Site: import uploads",
        what="files",
        path=context.or_stop(uploads, uploads_path) if uploads_path else None,
        nodes=[member.name for member in nodes],
        where=location,
        _if=context.on_first,
    )

    import_export.brought(
        name="Site: import database",
        what="database",
        path=context.or_stop(dumps.dump, dump_path, CACHE) if dump_path else None,
        nodes=[member.name for member in nodes],
        where=location,
        _if=context.on_first,
    )
