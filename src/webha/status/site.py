"""Status check for the site: its code, settings, database tables and file locations."""

from collections.abc import Mapping

from webha.site import places, releases, tables
from webha.site.decisions import problems
from webha.status.state import Expected, Layer, Seen
from webha_node.site.htaccess import sentence


def judged(statuses: Mapping[str, Seen], expected: Expected) -> Layer:
    """Check the site's state on every node, reporting each site-wide problem only once."""
    node_problems, site_problems = [], []
    for name, status in statuses.items():
        site = status.site.drupal
        if site is None or site.code is None or site.tables is None:
            node_problems.append(f"{name}: unknown, the volume or the database did not answer in time")
            continue
        node_problems += [f"{name}: {line}" for line in problems(site, expected.data.drupal_root)]
        if status.site.unfit is None or status.site.astray is None:
            node_problems.append(f"{name}: unknown, whether all nodes have all of the site's rows and files")
        node_problems += [f"{name}: {line}" for line in places.describe_changed_code(status.site.astray or ())]
        if line := sentence(site.unread):
            site_problems.append(line)
        site_problems += [
            *tables.sentences(status.site.unfit or ()),
            *places.sentences(status.site.astray or (), expected.data.drupal_root),
        ]
    volumes = {name: seen.site.releases for name, seen in statuses.items()}
    return Layer(releases.shown(volumes.values()), (*node_problems, *dict.fromkeys(site_problems), *releases.problems(volumes)))
