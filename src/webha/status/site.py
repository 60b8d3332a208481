"""What the status says of the site: its code and settings, its tables, and where its files lie."""

from collections.abc import Mapping

from webha.site import places, releases, tables
from webha.site.decisions import problems
from webha.status.state import Expected, Layer, Seen
from webha_node.site.htaccess import sentence


def judged(known: Mapping[str, Seen], expected: Expected) -> Layer:
    """Judge what the nodes say of it. What is true of the whole site is said once."""
    found, shared = [], []
    for name, seen in known.items():
        site = seen.site.drupal
        if site is None or site.code is None or site.tables is None:
            found.append(f"{name}: unknown, the volume or the database did not answer in time")
            continue
        found += [f"{name}: {line}" for line in problems(site, expected.data.drupal_root)]
        if seen.site.unfit is None or seen.site.astray is None:
            found.append(f"{name}: unknown, whether all nodes have all of the site's rows and files")
        found += [f"{name}: {line}" for line in places.describe_changed_code(seen.site.astray or ())]
        if line := sentence(site.unread):
            shared.append(line)
        shared += [
            *tables.sentences(seen.site.unfit or ()),
            *places.sentences(seen.site.astray or (), expected.data.drupal_root),
        ]
    volumes = {name: seen.site.releases for name, seen in known.items()}
    return Layer(releases.shown(volumes.values()), (*found, *dict.fromkeys(shared), *releases.problems(volumes)))
