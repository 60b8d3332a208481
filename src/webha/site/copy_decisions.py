"""Decisions about copying one site to another, and about erasing a site."""

from collections.abc import Collection, Mapping

from webha.ground.verdict import Action, Verdict, refuse
from webha.settings.configured_site import ConfiguredSite
from webha.settings.schema import Settings
from webha.settings.types import SITE_NAME_VALIDATOR
from webha.site.release_decisions import NO_ACTIVE_NODE_MESSAGE
from webha.site.state import ReleaseState, SiteState
from webha_node.site.model import Site
from webha_node.system.hints import OptionHint, TaskHint
from webha_node.system.sites import FIRST_SITE


def select_origin_and_target(data: Settings) -> tuple[Settings, Settings]:
    """Return the settings of the sites in the options ``origin`` and ``to``. Raises ValueError."""
    for name in (data.origin, data.to):
        if not isinstance(name, str) or name not in data.by_site:
            raise ValueError(f"there is no site {name!r}: name two of {', '.join(data.by_site)} (further_sites)")
    origin, target = data.by_site[data.origin], data.by_site[data.to]
    if origin is target:
        advice = f". To return it to a restore point, run {TaskHint('restore')}" if data.point or data.until else ""
        raise ValueError(f"{data.to} cannot be copied to itself: name two different sites{advice}")
    if origin.site.app is not target.site.app:
        raise ValueError(
            f"{data.origin} is a {origin.site.app.title} site, but {data.to} is a {target.site.app.title} site: "
            "name two sites of the same application"
        )
    return origin, target


def validate_overwrite(target: Settings) -> None:
    """Raise ValueError unless the site's data may be replaced: it is a staging site, or saved and confirmed."""
    if target.site.staging_of:
        return
    if target.repository is None:
        raise ValueError(
            f"{target.site_name} is not a staging site, so it needs a restore point before it is overwritten: remove "
            f"backups = False and run {TaskHint('deploy')}. To copy only the code, use webha promote"
        )
    if target.confirm != target.cluster_name:
        raise ValueError(
            f"{target.site_name} is not a staging site, and this replaces its database and uploads. To go on, repeat "
            f"with {OptionHint('confirm', target.cluster_name)}; it is saved as a restore point first. To copy only "
            "the code, use webha promote"
        )


def validate_promoted_edits(origin: ConfiguredSite, target: ConfiguredSite) -> None:
    """Raise ValueError unless the changes from a site's wp-admin can go to ``target`` and its source."""
    if origin.staging_of != target.name:
        raise ValueError(
            f"the code of {origin.name} was changed in wp-admin, and such changes go only to the site in its "
            f"staging_of. To give {target.name} that code and the data, run "
            f"{TaskHint('copy_site', origin=origin.name, to=target.name)}"
        )


def validate_no_choice(origin: ConfiguredSite, names: Collection[str]) -> None:
    if names:
        raise ValueError(
            f"nothing was changed in the wp-admin of {origin.name}, so its whole release is promoted: leave out the "
            "options only, skip and overwrite"
        )


def validate_copied_edits(origin: ConfiguredSite, target: ConfiguredSite, edits: Collection[str]) -> None:
    """Raise ValueError if a live site would get code that its source lacks."""
    if edits and not target.staging_of:
        raise ValueError(
            f"what was changed in the wp-admin of {origin.name} is not in site_source, so the next update would remove "
            f"it again: first run {TaskHint('promote', origin=origin.name, to=origin.staging_of or target.name)}"
        )


def decide_copy(
    origin: str,
    volume: ReleaseState | None,
    site: SiteState | None,
    targets: Mapping[str, ReleaseState | None],
    *,
    is_from_point: bool = False,
) -> Verdict:
    """Decide whether the site ``origin`` can be copied now. ``targets`` are the target's releases on each node.

    A restore point can be copied even if its site is damaged.
    """
    known = [target for target in targets.values() if target is not None]
    if volume is None or site is None or site.tables is None or len(known) < len(targets):
        return refuse(f"cannot read the volume or the database on all nodes: run {TaskHint('status')}")
    if sum(target.holds for target in known) != 1:
        return refuse(NO_ACTIVE_NODE_MESSAGE)
    if known[0].running is None or (volume.running is None and not is_from_point):
        return refuse(f"both sites must be deployed first: run {TaskHint('deploy')}")
    if site.replacement and not is_from_point:
        return refuse(f"site {origin}: {site.interruption}")
    if (site.importing or not site.is_installed or volume.unfinished) and not is_from_point:
        return refuse(f"{origin} is empty, or a change to it was interrupted: see {TaskHint('status')}")
    return Verdict(Action.CHANGE, "asked for")


def select_site_to_erase(data: Settings, name: object, still_served: Collection[str]) -> Site:
    """Return the location of the site ``name``. Raises ValueError unless it is out of use and this is confirmed."""
    if name == FIRST_SITE:
        raise ValueError(
            f"the first site cannot be erased alone: {TaskHint('reset', confirm='CLUSTER')} erases the cluster"
        )
    if not isinstance(name, str) or not SITE_NAME_VALIDATOR.fits(name):
        raise ValueError(f"name the site to erase with {OptionHint('site', 'NAME')}")
    site = data.locate_further_site(name)
    if name in (*data.by_site, *still_served) or site.database in (other.database for other in data.sites):
        raise ValueError(
            f"the site {name} is still in use: remove it from further_sites, and run {TaskHint('deploy')} first"
        )
    if data.confirm != data.cluster_name:
        raise ValueError(
            f"this permanently erases the database and the files of the site {name}: to go on, repeat with "
            f"{OptionHint('confirm', data.cluster_name)}"
        )
    return site


def decide_erasure(where: Site, site: SiteState | None) -> Verdict:
    """Decide whether a further site's data is erased."""
    if site is None or not site.mounted or site.code is None or not site.primary:
        return refuse(f"cannot read the volume or the database: run {TaskHint('status')}")
    if site.database and not site.made:
        return refuse(f"the database {where.database} was not made by pyinfra-webha: dump it, and drop it yourself")
    if site.code == "none" and not site.database:
        return refuse(f"the cluster has no data of a site {where.name}: check the name")
    return Verdict(Action.CHANGE, "asked for")
