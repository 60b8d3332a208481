"""Status check for the site: its code, settings, database tables and file locations."""

from collections.abc import Mapping

from webha.apache import folder_guards
from webha.site import local_files, release_decisions, table_copies, tables
from webha.site.decisions import find_site_problems
from webha.site.served_files import describe_code_files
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
        node_problems += [f"{name}: {line}" for line in find_site_problems(site, expected.data.site.root)]
        if status.site.unfit is None or status.site.astray is None:
            node_problems.append(f"{name}: unknown, whether all nodes have all of the site's database rows and files")
        node_problems += [f"{name}: {line}" for line in local_files.describe_changed_code(status.site.astray or ())]
        if status.apache.htaccess != "all" and (line := describe_ignored_directives(site.unread)):
            site_problems.append(line)
        if status.apache.htaccess == "access" and status.site.files:
            line = folder_guards.describe_open_guards(status.site.files.code, expected.data.site.app)
            site_problems += filter(None, [line])
        site_problems += [
            *tables.describe_table_problems(status.site.unfit or ()),
            *local_files.describe_local_paths(status.site.astray or (), expected.data.site.root),
        ]
    copies = {
        name: status.site.table_copies
        for name, status in statuses.items()
        if status.site.table_copies is not None and status.galera is not None and status.galera.is_synced
    }
    site_problems += table_copies.describe_differing_tables(copies, expected.data.site.database)
    notes = [note for status in statuses.values() for note in _describe_files(status, expected)]
    searches = [status.site.files for status in statuses.values() if status.site.files]
    if searches and not any(files.is_complete for files in searches):
        notes.append("there was no time to search all folders for .htaccess files")
    if uncompared := [name for name, status in statuses.items() if status.site.drupal and not status.site.table_copies]:
        notes.append(f"the tables of {', '.join(uncompared)} could not be compared in time")
    volumes = {name: seen.site.releases for name, seen in statuses.items()}
    commits = sorted({seen.site.drupal.commit or "" for seen in statuses.values() if seen.site.drupal} - {""})
    return LayerStatus(
        release_decisions.format_active_releases(volumes.values())
        + "".join(f", commit {commit}" for commit in commits),
        (*node_problems, *dict.fromkeys(site_problems), *release_decisions.find_release_problems(volumes)),
        tuple(dict.fromkeys(filter(None, notes))),
    )


def _describe_files(status: NodeStatus, expected: ExpectedStack) -> list[str]:
    files = status.site.files
    if files is None:
        return []
    return [
        *describe_code_files(files, expected.data.site.app),
        folder_guards.describe_closed_folders(files.writable),
        folder_guards.describe_restricted_folders(files.writable),
        folder_guards.describe_harmless_rules(files.writable),
    ]
