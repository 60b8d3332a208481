"""Roll the site's code back to an earlier release.

If the update changed the database, the database is rolled back too.

Options:
    --data release=NAME              the release to activate; by default the previous one
    --data confirm=<cluster_name>    confirms that the database is rolled back
"""

from webha.machine import operations as node
from webha.programs.values import files
from webha.run import context
from webha.site import operations, preflight
from webha.site.settings_files import updater
from webha.site.state import Where
from webha_node.site.apps import APPS

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()

    preflight.same_application(data)

    node.placed(name="Site: programs on the nodes", files=[*files(nodes), *updater(APPS[data.app])])

    operations.returned(
        name="Site: previous release active on all nodes",
        release=data.release,
        nodes=[member.name for member in nodes],
        where=Where(data.drupal_root, data.vip, data.drupal_db, data.drupal_db_user),
        confirmed=data.confirm == data.cluster_name,
        _if=context.on_first,
    )
