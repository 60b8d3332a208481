"""Status check for the site: its code, settings, database tables and file locations."""

from collections.abc import Mapping

from webha.site import local_files, release_decisions, tables
from webha.site.decisions import find_site_problems
from webha.status.state import ExpectedStack, LayerStatus, NodeStatus
from webha_node.site.htaccess import describe_ignored_directives


def check_site(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> LayerStatus:
    """Check the site's state on every node, reporting each site-wide problem only once."""
    node_problems, site_problems = [], []
    for name, status in statuses.items():
        site = status.site.drupal
        if site is None or site.code is None or site.tables is None:
            node_problems.append(f"{name}: unknown, the volume or the database did not answer in time")
            continue
        node_problems += [f"{name}: {line}" for line in find_site_problems(site, expected.data.drupal_root)]
        if status.site.unfit is None or status.site.astray is None:
            node_problems.append(f"{name}: unknown, whether all nodes have all of the site's rows and files")
        node_problems += [f"{name}: {line}" for line in local_files.describe_changed_code(status.site.astray or ())]
        if line := describe_ignored_directives(site.unread):
            site_problems.append(line)
        site_problems += [
            *tables.describe_table_problems(status.site.unfit or ()),
            *local_files.describe_local_paths(status.site.astray or (), expected.data.drupal_root),
        ]
    volumes = {name: seen.site.releases for name, seen in statuses.items()}
    return LayerStatus(
        release_decisions.format_active_releases(volumes.values()),
        (*node_problems, *dict.fromkeys(site_problems), *release_decisions.find_release_problems(volumes)),
    )
