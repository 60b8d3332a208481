"""Export the site's code, database and uploads to the control machine.

Options:
    --data to=FOLDER    the directory to write to

See docs/sites.md.
"""

from webha.machine import operations as node
from webha.programs.values import files
from webha.run import context
from webha.site import import_export
from webha.site.state import Where

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()

    node.placed(name="Site: programs on the nodes", files=files(nodes))

    import_export.exported(
        name="Site: export code, database and uploads",
        into=data.to,
        name_of=data.cluster_name,
        nodes=[member.name for member in nodes],
        where=Where(data.drupal_root, data.vip, data.drupal_db, data.drupal_db_user),
        _if=context.on_first,
    )
