"""Run the site's own drush on the active node, as the web server's user.

Options:
    --data run="status"    the drush command and its arguments

See docs/sites.md.
"""

from webha.machine import operations as node
from webha.programs.values import files
from webha.run import context
from webha.site import import_export
from webha.site.settings_files import site_url
from webha.site.state import Where

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()

    node.placed(name="Site: programs on the nodes", files=files(nodes))

    import_export.drush(
        name="Site: run drush",
        line=data.run and f"--uri={site_url(data.server_name, data.https)} {data.run}",
        nodes=[member.name for member in nodes],
        where=Where(data.drupal_root, data.vip, data.drupal_db, data.drupal_db_user),
        _if=context.on_first,
    )
