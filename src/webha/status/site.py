"""Status check for the site: its code, settings, database tables and file locations."""

from collections.abc import Callable, Iterator
from dataclasses import replace

from webha.apache import folder_guards
from webha.ground.problem import DEPLOY_HINT, Problem, build_problem, build_unknown
from webha.site import local_files, release_decisions, table_copies, tables
from webha.site.decisions import find_interruption, find_site_problems
from webha.site.served_files import describe_code_files, describe_slow_uploads
from webha.status.nodes import check_each_node
from webha.status.state import SITE_SEPARATOR, ExpectedStack, FurtherSiteStatus, LayerStatus, NodeStatus, NodeStatuses
from webha.status.updates import find_update_notes
from webha.status.web_server import OVERLOAD_ADVICE
from webha_node.system import hints
from webha_node.system.hints import TaskHint, format_console_command, format_logs_command
from webha_node.system.sites import add_label
from webha_node.web.fpm import SITE_UNIT


def check_sites(statuses: NodeStatuses, expected: ExpectedStack) -> LayerStatus:
    """Check each site. If there are several, every message names its site."""
    return check_each_site(statuses, expected, _check_site_or_empty_staging)


def check_each_site(
    statuses: NodeStatuses,
    expected: ExpectedStack,
    check: Callable[[NodeStatuses, ExpectedStack], LayerStatus],
) -> LayerStatus:
    """Apply a ``check`` of the first site to each site, and merge the results."""
    if len(expected.data.by_site) == 1:
        return check(statuses, expected)
    states, findings = [], []
    for name, settings in expected.data.by_site.items():
        views = {node: view_site(status, settings.site.further_name) for node, status in statuses.items()}
        with hints.use_style(replace(hints.get_style(), site=name)):
            layer = check(views, replace(expected, data=settings))
        states += [f"{name}: {layer.state}" if layer.state else name]
        findings += [replace(finding, site=name) for finding in layer.findings]
    return LayerStatus(SITE_SEPARATOR.join(states), tuple(findings))


def view_site(status: NodeStatus, further_name: str) -> NodeStatus:
    """Return the node's status with a further site's parts in place of the first site's."""
    further = status.further.get(further_name, FurtherSiteStatus())
    return replace(status, site=further.site, points=further.points) if further_name else status


def _check_site_or_empty_staging(statuses: NodeStatuses, expected: ExpectedStack) -> LayerStatus:
    site = expected.data.site
    states = [status.site.drupal for status in statuses.values() if status.site.drupal]
    copy = TaskHint("copy_site", origin=site.staging_of or "", to=site.name)
    for state in states:
        if state.replacement and (interruption := find_interruption(state)):
            return LayerStatus("", (interruption,))
    if site.staging_of and any(state.importing for state in states):
        text = "a copy is under way or was interrupted"
        return LayerStatus("", (build_problem("site-interrupted", text, copy, f"{copy} repeats it"),))
    if site.staging_of and states and all(state.code == "complete" and state.has_lost_tables for state in states):
        return LayerStatus(f"empty until {copy}")
    return check_site(statuses, expected)


def check_site(statuses: NodeStatuses, expected: ExpectedStack) -> LayerStatus:
    """Check the site's state on every node, reporting each site-wide problem only once."""
    site = expected.data.site
    findings = check_each_node(statuses, lambda status: _find_node_problems(status, site.root))
    for status in statuses.values():
        findings += _find_site_wide_problems(status, expected)
    copies = {
        name: status.site.table_copies
        for name, status in statuses.items()
        if status.site.table_copies is not None and status.galera is not None and status.galera.is_synced
    }
    findings += table_copies.describe_differing_tables(copies, site.database)
    volumes = {name: status.site.releases for name, status in statuses.items()}
    findings += release_decisions.find_release_problems(volumes)
    if site.further_name:
        findings += check_each_node(statuses, lambda status: _find_serving_problems(status, site.name))
    findings += _find_notes(statuses, expected)
    if expected.data.has_update_checks:
        findings += find_update_notes((status.site for status in statuses.values()), site)
    commits = sorted({status.site.drupal.commit or "" for status in statuses.values() if status.site.drupal} - {""})
    parts = [release_decisions.format_active_releases(volumes.values())]
    parts += [f"commit {commit}" for commit in commits]
    parts += _describe_php_versions(statuses, expected)
    return LayerStatus(", ".join(filter(None, parts)), tuple(findings))


def _describe_php_versions(statuses: NodeStatuses, expected: ExpectedStack) -> list[str]:
    """Return the site's PHP version, or each version with its nodes if they differ."""
    nodes_by_version: dict[str, list[str]] = {}
    for name, status in statuses.items():
        if version := status.apache.running_php.get(expected.data.site_name):
            nodes_by_version.setdefault(f"PHP {version}", []).append(name)
    if len(nodes_by_version) == 1:
        return list(nodes_by_version)
    return [f"{version} on {' and '.join(names)}" for version, names in nodes_by_version.items()]


def _find_node_problems(status: NodeStatus, root: str) -> Iterator[Problem]:
    state = status.site.drupal
    if state is None or state.code is None or state.tables is None:
        yield build_unknown("the volume or the database did not answer in time")
    else:
        yield from find_site_problems(state, root)
        if status.site.unfit is None or status.site.astray is None:
            yield build_unknown("whether all nodes have all of the site's database rows and files")
    yield from local_files.describe_changed_code(status.site.astray or ())


def _find_site_wide_problems(status: NodeStatus, expected: ExpectedStack) -> Iterator[Problem]:
    yield from tables.describe_table_problems(status.site.unfit or ())
    yield from local_files.describe_local_paths(status.site.astray or (), expected.data.site.root)


def _find_serving_problems(node_status: NodeStatus, name: str) -> Iterator[Problem]:
    status = node_status.further.get(name, FurtherSiteStatus())
    if status.is_running is False:
        command = f"systemctl start {add_label(SITE_UNIT, name)}"
        yield build_problem("unit-stopped", "its PHP-FPM does not run", command, f"{command}, or run {DEPLOY_HINT}")
    elif status.is_running is None or status.page_failure is None:
        yield build_unknown("whether it is served")
    elif status.page_failure:
        yield build_problem("site-failing", status.page_failure, format_logs_command("php", name))
    if status.is_overloaded:
        text = "overloaded, its visitors got 503 within the last minute"
        yield build_problem("overload", text, format_console_command("traffic", site=name), OVERLOAD_ADVICE)


def _find_notes(statuses: NodeStatuses, expected: ExpectedStack) -> Iterator[Problem]:
    searches = [status.site.files for status in statuses.values() if status.site.files]
    for files in searches:
        yield from describe_code_files(files, expected.data.site.app)
        yield from describe_slow_uploads(files)
        descriptions = (
            folder_guards.describe_closed_folders(files.writable),
            folder_guards.describe_restricted_folders(files.writable),
            folder_guards.describe_harmless_rules(files.writable),
        )
        for text in filter(None, descriptions):
            yield build_problem("htaccess-rules", text, "")
    if searches and not any(files.is_complete for files in searches):
        yield build_problem("slow-checks", "there was no time to search all folders for .htaccess files", "")
    if uncompared := [name for name, status in statuses.items() if status.site.drupal and not status.site.table_copies]:
        text = f"the tables of {', '.join(uncompared)} could not be compared in time"
        yield build_problem("slow-checks", text, "", nodes=uncompared)
