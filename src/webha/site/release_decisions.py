"""Decisions about unpacking, activating, rolling back and pruning releases, and about imports."""

from collections.abc import Iterable, Mapping
from dataclasses import replace

from webha.ground.problem import Problem, build_problem, build_unknown
from webha.ground.verdict import Action, Verdict, refuse
from webha.site.decisions import decide_unpack
from webha.site.state import ReleaseState, SiteState
from webha_node.site.apps import APPS
from webha_node.system.hints import OptionHint, TaskHint

NO_ACTIVE_NODE_MESSAGE = f"no node has the virtual IP, or several have it: run {TaskHint('status')}"
CHECKSUM_DIGITS = 8  # number of checksum digits in a release's name


def build_release_name(version: str | None, checksum: str) -> str:
    """Return a release's name, made of its version and the start of its checksum.

    ``checksum`` has the form ``sha512:…``. A release without a version is called ``site``.
    """
    label = version or "site"
    digest = checksum.partition(":")[2]
    return f"{label}-{digest[:CHECKSUM_DIGITS]}"


def _describe_release_obstacle(volume: ReleaseState | None, site: SiteState | None) -> str:  # noqa: PLR0911 (one return per case)
    """Return the reason why releases cannot be changed now, or an empty string."""
    if volume is None or site is None:
        return f"cannot read the volume: run {TaskHint('status')}"
    if not volume.mounted:
        return f"the volume is not mounted at the docroot: run {TaskHint('gluster')} first"
    if site.code != "complete" or site.release is None:
        return (
            f"the volume has no release from pyinfra-webha: run {TaskHint('drupal')} first (a site that somebody else "
            "put there is left to its owner)"
        )
    if site.interruption:
        return site.interruption
    if not site.is_installed and not volume.unfinished:  # an interrupted rollback may have dropped all tables
        return f"the site is not installed: run {TaskHint('drupal')} first"
    if site.settings == "foreign" and not site.included:
        return (
            "settings.php is your own and does not include settings.webha.php, so the site may use another database, "
            f"which would not be saved: add the lines that {TaskHint('drupal')} prints at its end"
        )
    return ""


def decide_unpack_update(volume: ReleaseState | None, site: SiteState | None, release: str) -> Verdict:
    """Decide whether to unpack a release beside the active one."""
    obstacle = _describe_release_obstacle(volume, site)
    if obstacle or volume is None or site is None:
        return refuse(obstacle)
    if release in volume.placed:
        return Verdict(Action.NOTHING, f"the release {release} is on the volume")
    return Verdict(Action.PLACE, f"the release {release} is not on the volume")


def decide_unpack_first_release(volume: ReleaseState | None, site: SiteState | None, release: str) -> Verdict:
    """Decide whether to unpack ``release`` as the first release of an empty volume."""
    if volume is not None and release in volume.placed:
        return Verdict(Action.NOTHING, f"the release {release} is on the volume")
    verdict = decide_unpack(site, None)
    if verdict.action == Action.UNPACK and volume is None:
        return refuse(f"cannot read the volume: run {TaskHint('status')}")
    if verdict.action == Action.MARK:
        return Verdict(Action.NOTHING, verdict.reason)
    return verdict


def decide_activation(  # noqa: PLR0911 (one return per case)
    volumes: Mapping[str, ReleaseState | None], site: SiteState | None, release: str
) -> Verdict:
    """Decide whether to activate ``release``. The change runs on the node that has the virtual IP."""
    unreadable_nodes = [name for name, volume in volumes.items() if volume is None]
    if unreadable_nodes:
        return refuse(f"cannot read the volume on {', '.join(unreadable_nodes)}: run {TaskHint('status')}")
    states = [volume for volume in volumes.values() if volume is not None]
    if obstacle := _describe_release_obstacle(states[0], site):
        return refuse(obstacle)
    if sum(volume.holds for volume in states) != 1:
        return refuse(NO_ACTIVE_NODE_MESSAGE)
    if states[0].unfinished:
        return Verdict(Action.CHANGE, "a change of the release was interrupted")
    outdated_nodes = [name for name, volume in volumes.items() if _is_outdated(volume)]
    if states[0].running == release and not outdated_nodes:
        return Verdict(Action.NOTHING, f"the release {release} runs")
    if states[0].running == release:
        return Verdict(
            Action.FOLLOW, f"{', '.join(outdated_nodes)} runs another release, or does not have this one on its disk"
        )
    return Verdict(Action.CHANGE, f"the release {states[0].running or 'at the top of the volume'} runs")


def _is_outdated(volume: ReleaseState | None) -> bool:
    return volume is not None and (volume.told != volume.running or volume.is_local_copy_missing)


def decide_rollback(  # noqa: PLR0911 (one return per case)
    volumes: Mapping[str, ReleaseState | None], site: SiteState | None, release: str | None, confirmed: bool
) -> Verdict:
    """Decide whether to roll back to ``release``, or to the previous release if it is None.

    ``confirmed`` means that the user gave the cluster's name. The action ``restore`` also restores the database, which
    discards everything written since the update.
    """
    verdict = decide_activation(volumes, site, release or "")
    states = [state for state in volumes.values() if state is not None]
    if verdict.action == Action.REFUSE or not states:
        return verdict
    volume = states[0]
    target = release or volume.before
    if volume.unfinished:
        return Verdict(Action.CHANGE, "a change of the release was interrupted")
    if release is None and volume.returned:
        return _decide_repeated_rollback(volumes, site, volume.running or "")
    if target is None or (target not in volume.placed and target != volume.running):
        available = f"are {', '.join(volume.placed)}" if volume.placed else "is none"
        return refuse(f"there is no release {target or 'before this one'} of the site on the volume: there {available}")
    if target == volume.running:
        return verdict if verdict.action == Action.FOLLOW else Verdict(Action.NOTHING, f"the release {target} runs")
    if site is not None and site.app is not None and not APPS[site.app].program:
        return Verdict(Action.CHANGE, "its database is unknown and stays as it is")
    if target in volume.same_schema or (target == volume.before and not volume.schema):
        return Verdict(Action.CHANGE, "the database was not changed by the update")
    if target not in volume.dumped:
        return _decide_rollback_without_dump(volume, target)
    if not confirmed:
        return refuse(
            f"the database has changed since {target}: going back restores it as it was when {target} was replaced, "
            "and discards what was written since (a dump of it is kept for 30 days): to go on, "
            f"repeat with {OptionHint('confirm', 'CLUSTER')}, giving the cluster's name. To keep the data, deploy "
            f"the former code with {TaskHint('site', downgrade=True)}"
        )
    return Verdict(Action.RESTORE, f"the database goes back with the release {target}")


def _decide_repeated_rollback(
    volumes: Mapping[str, ReleaseState | None], site: SiteState | None, running: str
) -> Verdict:
    """Go no further back, but switch the nodes that the previous rollback did not reach."""
    verdict = decide_activation(volumes, site, running)
    if verdict.action == Action.FOLLOW:
        return verdict
    return Verdict(Action.NOTHING, f"the release {running} runs, after going back to it")


def _decide_rollback_without_dump(volume: ReleaseState, target: str) -> Verdict:
    if target in volume.same_program and target != volume.before:
        return Verdict(Action.CHANGE, "only static files differ")
    return refuse(
        f"the database of the release {target} was not saved, so the site cannot be rolled back to it in one step. Go "
        f"back one release at a time, or keep the data and deploy its code with {TaskHint('site', downgrade=True)}"
    )


def select_stale_local_releases(
    node: ReleaseState | None, volume: ReleaseState | None, obsolete: Iterable[str]
) -> tuple[str, ...]:
    """Return the releases to delete from a node's local disk.

    These are the ``obsolete`` ones and those that the volume no longer lists.
    """
    if node is None or volume is None or not volume.mounted or volume.unfinished:
        return ()
    retained = {*volume.placed, volume.running} - set(obsolete)
    return tuple(release for release in node.here if release not in retained)


def find_release_problems(volumes: Mapping[str, ReleaseState | None]) -> list[Problem]:
    """Return the problems with the active release, each with the affected node and its remedy.

    An unmounted volume is not reported here, because the Gluster layer reports it.
    """
    update, problems = TaskHint("site"), []
    for name, volume in volumes.items():
        if volume is None:
            problems.append(build_unknown("which release of the site runs").found_on(name))
        elif volume.mounted and volume.is_local_copy_missing:
            text = f"the release {volume.running} is not on its disk"
            advice = f"journalctl -u webha-docroot says why, or run {update}"
            problems.append(build_problem("release-differs", text, update, advice).found_on(name))
        elif volume.mounted and volume.running is not None and volume.told != volume.running:
            text = f"its Apache serves the release {volume.told or '-'} instead of {volume.running}"
            problems.append(build_problem("release-differs", text, update).found_on(name))
    if any(volume is not None and volume.unfinished for volume in volumes.values()):
        advice = f"run {update} or {TaskHint('rollback')}, which undo it first"
        problems.append(build_problem("site-interrupted", "an update of the site was interrupted", update, advice))
    if any(volume is not None and volume.commands_due for volume in volumes.values()):
        text = "the commands in site_after_commands did not all succeed after the last update"
        problems.append(build_problem("site-commands", text, update))
    return problems


def format_active_releases(volumes: Iterable[ReleaseState | None]) -> str:
    """Return the names of the active releases for display.

    Code stored at the top of the volume has no release name and is omitted.
    """
    names = {volume.running for volume in volumes if volume is not None and volume.running is not None}
    return ", ".join(sorted(names))


def decide_import(  # noqa: PLR0911 (one return per case)
    volume: ReleaseState | None, site: SiteState | None, kind: str, checksum: str
) -> Verdict:
    """Decide whether to import a dump (``database``) or an uploads archive (``files``).

    Each file is imported only once, and a dump only into an empty database.
    """
    if volume is None or site is None or site.code is None:
        return refuse(f"cannot read the volume: run {TaskHint('status')}")
    if checksum in volume.imported and (kind != "database" or (site.tables and not site.importing)):
        reason = "the dump was already imported" if kind == "database" else "the files were already imported"
        return Verdict(Action.NOTHING, reason)
    if not volume.mounted or site.code != "complete" or site.settings == "absent" or not site.database:
        return refuse(
            f"the site has no code or no database to import into: run {TaskHint('deploy')} with site_source and "
            "--data site_install=False first"
        )
    if kind == "database" and (not site.primary or site.tables is None):
        return refuse(
            "cannot tell whether the database is empty: it is not in a reachable primary component. Run "
            f"{TaskHint('status')}"
        )
    if kind == "database" and site.installing:
        return refuse(
            f"the installation of a site has not finished: run {TaskHint('drupal')}, or wait for the run that does it"
        )
    if kind == "database" and site.tables and not site.importing:
        return refuse(
            f"the database already has {site.tables} tables (a site, or an earlier import), and a dump needs an empty "
            f"one. Nothing was changed. To replace the site's data, add {OptionHint('replace', True)}"
        )
    if kind == "database" and not site.privileges:
        return refuse(
            f"the site's account does not have all rights to its database, which a dump needs: run {TaskHint('drupal')}"
        )
    return Verdict(Action.BRING, f"the {kind} of elsewhere")


def decide_replacement(volumes: Mapping[str, ReleaseState | None], site: SiteState | None) -> Verdict:
    """Decide whether an import can replace the site's data: that needs all that a dump needs, except for emptiness."""
    active = [volume for volume in volumes.values() if volume is not None and volume.holds]
    if len(active) != 1:
        return refuse(NO_ACTIVE_NODE_MESSAGE)
    if active[0].unfinished:
        return refuse(f"an update of the site was interrupted: first run {TaskHint('rollback')}")
    return decide_import(active[0], site and replace(site, tables=site.tables and 0), "database", "")


def select_releases_to_prune(volume: ReleaseState | None, keep: int) -> tuple[str, ...]:
    """Return the inactive releases to delete: all but the ``keep`` newest and the previous one.

    An undone release stays while it is among the newest, because of its dump, but it displaces none that has worked.
    """
    if volume is None or volume.unfinished or volume.running is None:
        return ()
    inactive = [release for release in volume.placed if release != volume.running]
    working = [release for release in inactive if release not in volume.undone]
    return tuple(release for release in inactive[keep:] if release not in (volume.before, *working[:keep]))
