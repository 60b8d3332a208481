"""Update the site to another release on all nodes, and run that release's database updates.

See docs/sites.md.
"""

from pyinfra.context import host

from webha.machine import operations as node
from webha.programs.values import files
from webha.run import context
from webha.site import fetching, operations, preflight, release
from webha.site.facts import Candidate, Releases
from webha.site.feed import wished
from webha.site.settings_files import updater
from webha.site.state import Where
from webha_node.site.apps import APPS

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()
    location = Where(data.drupal_root, data.vip, data.drupal_db, data.drupal_db_user)
    debian = context.debian()
    app = APPS[data.app]

    preflight.same_application(data)

    node.placed(name="Site: programs on the nodes", files=[*files(nodes), *updater(app)])

    if context.on_first():
        package_candidate = host.get_fact(Candidate, package=app.package) if app.package and not data.site_source else None
        desired_release = context.or_stop(
            release.wanted,
            context.or_stop(fetching.chosen, wished(data, debian), debian, data.drupal_feed, None, package_candidate),
            release.on_disk(data.site_code, host.get_fact(Releases, root=data.drupal_root, vip=data.vip)),
        )

        operations.placed(name="Site: release unpacked", wanted=desired_release, where=location)

        operations.changed(
            name="Site: release active on all nodes", wanted=desired_release, nodes=[member.name for member in nodes], where=location
        )

        operations.kept(
            name="Site: old releases removed", keep=data.site_keep, nodes=[member.name for member in nodes], where=location
        )
