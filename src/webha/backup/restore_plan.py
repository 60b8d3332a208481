"""The plan of a restore: its point is chosen and shown before anything is saved or changed."""

import math
import time
from collections.abc import Mapping
from typing import Any

from pyinfra import logger
from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.backup import decisions, listing
from webha.backup.facts import RepositoryListing
from webha.run import context, fact_cache
from webha.run.pyinfra_patches import get_cli_parameter
from webha.run.refusal import RunRefusedError
from webha.run.remote import NodeRefusedError, NodeRunner
from webha.run.summary import add_final_note
from webha.settings.further_sites import ALL_SITES
from webha.settings.schema import Settings
from webha.site.facts import SiteInstallation
from webha_node.backup import restore, selection
from webha_node.backup.repository import BackupRefusedError, RestorePoint
from webha_node.protocol import CheckRestore, Restore
from webha_node.site.model import Site
from webha_node.system.hints import TaskHint

_MAX_NEWER_POINTS = 10


def plan_restore(
    data: Settings, requested_site: object, options: Mapping[str, Any], *, has_current_programs: bool
) -> None:
    """Show what a restore will do while the run is prepared, and stop the run if it lacks a point or a confirmation.

    Nodes that cannot read the target yet, such as bare ones, get their plan when the operation runs.
    """
    request = Restore(**options)
    sites = [settings.site for settings in context.iterate_sites(requested_site)]
    try:
        restore.validate_request(request)
        is_announced = all(announce_restore(site, request, data.repository, data.cluster_name) for site in sites)
    except BackupRefusedError as error:
        raise RunRefusedError(f"nothing was changed: {error}") from error
    if get_cli_parameter("dry") and is_announced and (request.table or request.path) and has_current_programs:
        for site in sites:
            _require_selected_data(site, request)
    if data.confirm == data.cluster_name or request.part == "settings" or get_cli_parameter("dry"):
        return
    if not is_announced and context.is_command_run():
        return  # a partial restore deploys nothing before its operation refuses
    states = [host.get_fact(SiteInstallation, **site.storage) for site in sites]
    if any(state is not None and state.mounted and state.tables for state in states):
        for site in sites:
            report_restore_points(site, data.cluster_name, data.repository, request.until)
        if not is_announced:
            add_final_note(
                f"The nodes cannot list the restore points in {data.repository} yet. To see them first, make it "
                f"the nodes' backup target with {TaskHint('backups')}"
            )
        warning = f"this replaces {restore.describe_selection(request)}"
        raise PyinfraError(decisions.request_confirmation(warning, data.cluster_name, saves_first=data.before))


def _require_selected_data(site: Site, request: Restore) -> None:
    """Let a node look for the table or the path. A real run does that just before it replaces them."""
    check = CheckRestore(request.point, request.table, request.path, request.until)
    try:
        with fact_cache.read_only():
            NodeRunner(root=site.root).call_program(host.name, check)
    except NodeRefusedError as error:
        raise RunRefusedError(f"nothing was changed: {error}") from error


def announce_restore(site: Site, request: Restore, target: str | None, cluster: str) -> str:
    """Choose and show a site's restore point, once in a run, and return its ID. Raises BackupRefusedError.

    Return an empty string if this node cannot read ``target``.
    """
    chosen = context.get_run().restore_points
    if (site.name, request) in chosen:
        return chosen[site.name, request]
    repository = host.get_fact(RepositoryListing, until=request.until)
    if repository is None or not repository.target:
        return ""
    if repository.target != target:
        if context.is_command_run():  # a full restore sets up the target first
            raise BackupRefusedError(
                f"the nodes back up to {repository.target}, but backup_target is {target}: correct the setting, or "
                f"run {TaskHint('backups')} to change the target"
            )
        return ""
    restores_all = not any(request.selection.values()) and context.get_site_option() in (None, ALL_SITES)
    if restores_all and (note := listing.describe_unknown_sites(repository.points, context.get_settings().by_site)):
        add_final_note(note)
    point = _select_point(repository, site, request, cluster)
    newer = [other for other in repository.points if other.site == site.name and other.timestamp > point.timestamp]
    for line in describe_plan(request, point, newer, cluster, time.time()):
        logger.info("%s%s", site.message_prefix, line)
    chosen[site.name, request] = point.id
    return point.id


def choose_point_to_open(data: Settings) -> str:
    """Show and return the site's restore point that the options of a copy or an export name, or "" if they name none.

    With ``until``, this may be ``latest``, because the node may need an older point that the logs reach.
    """
    if not (data.point or data.until) or not context.is_first_node():
        return ""
    context.call_or_abort(decisions.require_backup_target, data.repository)
    request = Restore(point=data.point or selection.LATEST, until=data.until or "")
    try:
        restore.validate_request(request)
        point = _select_point(
            host.get_fact(RepositoryListing, until=request.until), data.site, request, data.cluster_name
        )
    except BackupRefusedError as error:
        raise RunRefusedError(f"nothing was changed: {error}") from error
    rolled = f", rolled forward to {request.until}" if request.until else ""
    logger.info(
        "%s", f"This opens the {listing.describe_restore_point(point, data.cluster_name, time.time())}{rolled}."
    )
    return request.point if request.until else point.id


def _select_point(repository: Any, site: Site, request: Restore, cluster: str) -> RestorePoint:
    if repository is None or not repository.target:
        raise BackupRefusedError(f"the restore points cannot be listed: run {TaskHint('status')}")
    candidates = selection.list_candidates(repository.points, site.name, cluster, request.point)
    return selection.select_restore_point(candidates, request.point, repository.until or math.inf)


def describe_plan(
    request: Restore, point: RestorePoint, newer: list[RestorePoint], cluster: str, now: float
) -> list[str]:
    """Return the lines that say what is restored from where, and which newer points are passed over."""
    subject = restore.describe_selection(request)
    lines = [f"This restores {subject} from the {listing.describe_restore_point(point, cluster, now)}."]
    if request.until:
        lines.append(f"The restored rows are then rolled forward to {request.until}.")
    if request.until and request.point == selection.LATEST:
        lines.append("If that point's binary logs have a gap, an older point is used.")
    if request.part != "settings":
        lines.append(f"Later changes to {subject} are discarded.")
    if request.empty_files:
        lines.append("Uploads that are empty in that point are emptied on the site too.")
    if len(newer) > _MAX_NEWER_POINTS:
        lines.append(f"There are {len(newer)} newer points, which webha points lists. These are the last:")
    lines += [f"Newer: {listing.describe_restore_point(other, cluster, now)}" for other in newer[-_MAX_NEWER_POINTS:]]
    return lines


def report_restore_points(site: Site, cluster: str, target: str | None, until: str = "") -> None:
    """List a site's restore points at the end of the run, if this node can read ``target``."""
    repository = host.get_fact(RepositoryListing, until=until)
    if repository is None or repository.target != target:
        return
    for line in listing.describe_site_points(repository.points, site.name, cluster, time.time()):
        add_final_note(site.message_prefix + line)
