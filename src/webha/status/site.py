"""Status check for the site: its code, settings, database tables and file locations."""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace

from webha.apache import folder_guards
from webha.site import local_files, release_decisions, table_copies, tables
from webha.site.decisions import find_site_problems
from webha.site.served_files import describe_code_files
from webha.status.state import SITE_SEPARATOR, ExpectedStack, FurtherSiteStatus, LayerStatus, NodeStatus
from webha_node.site.htaccess import describe_ignored_directives
from webha_node.system.hints import SITE_TASKS, TaskHint
from webha_node.system.sites import add_label
from webha_node.web.fpm import SITE_UNIT


def check_sites(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> LayerStatus:
    """Check each site. If there are several, every message names its site."""
    return check_each_site(statuses, expected, _check_site_or_empty_staging)


def check_each_site(
    statuses: Mapping[str, NodeStatus],
    expected: ExpectedStack,
    check: Callable[[Mapping[str, NodeStatus], ExpectedStack], LayerStatus],
) -> LayerStatus:
    """Apply a ``check`` of the first site to each site, and merge the results."""
    if len(expected.data.by_site) == 1:
        return check(statuses, expected)
    states, problems, notes = [], [], []
    for name, settings in expected.data.by_site.items():
        views = {node: _view_site(status, settings.site.further_name) for node, status in statuses.items()}
        layer = check(views, replace(expected, data=settings))
        states += [f"{name}: {layer.state}"] if layer.state else []
        notes += [f"site {name}: {_add_site_to_hints(note, name)}" for note in layer.notes]
        for problem in (_add_site_to_hints(text, name) for text in layer.problems):
            node, _, rest = problem.partition(": ")
            problems.append(f"{node}: site {name}: {rest}" if node in expected.names else f"site {name}: {problem}")
    return LayerStatus(SITE_SEPARATOR.join(states), tuple(problems), tuple(notes))


def _add_site_to_hints(text: str, name: str) -> str:
    return re.sub(rf"tasks/({'|'.join(SITE_TASKS)})\.py", rf"\g<0> --data site={name}", text)


def _view_site(status: NodeStatus, further_name: str) -> NodeStatus:
    """Return the node's status with a further site's parts in place of the first site's."""
    further = status.further.get(further_name, FurtherSiteStatus())
    return replace(status, site=further.site, points=further.points) if further_name else status


def _check_site_or_empty_staging(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> LayerStatus:
    site = expected.data.site
    states = [status.site.drupal for status in statuses.values() if status.site.drupal]
    if replacement := next((state.replacement for state in states if state.replacement), ""):
        return LayerStatus("", (replacement,))
    if site.staging_of and any(state.importing for state in states):
        return LayerStatus(
            "", (f"a copy is under way or was interrupted: webha copy {site.staging_of} {site.name} repeats it",)
        )
    if site.staging_of and states and all(state.code == "complete" and state.has_lost_tables for state in states):
        return LayerStatus(f"empty until webha copy {site.staging_of} {site.name}")
    layer = check_site(statuses, expected)
    if not site.further_name:
        return layer
    problems = [
        f"{node}: {problem}"
        for node, status in statuses.items()
        for problem in _find_serving_problems(status.further.get(site.name, FurtherSiteStatus()), site.name)
    ]
    return LayerStatus(layer.state, (*layer.problems, *problems), layer.notes)


def _find_serving_problems(status: FurtherSiteStatus, name: str) -> Iterator[str]:
    if status.is_running is False:
        yield f"its PHP-FPM does not run: systemctl start {add_label(SITE_UNIT, name)}, or run {TaskHint('deploy')}"
    elif status.is_running is None or status.page_failure is None:
        yield "unknown, whether it is served"
    elif status.page_failure:
        yield f"{status.page_failure}: webha logs php --site {name}"
    if status.is_overloaded:
        yield "overloaded, its visitors got 503 within the last minute: see docs/web-server.md, Overload"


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
        notes.append("there was no time to search all folders for .htaccess files; the next status tries again")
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
