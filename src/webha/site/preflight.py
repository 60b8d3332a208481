"""The checks that the site's tasks run on all nodes before they change anything."""

from functools import partial

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.ground.verdict import Action
from webha.run import context, survey
from webha.settings.further_sites import ALL_SITES
from webha.settings.schema import Settings
from webha.site.decisions import find_app_mismatches, find_data_conflicts
from webha.site.facts import SiteInstallation, SiteReleases
from webha.site.release_decisions import decide_import
from webha_node.system.hints import OptionHint, TaskHint
from webha_node.system.sites import FIRST_SITE


def require_same_application(data: Settings) -> None:
    """Stop the run if the volume holds an application other than the configured one."""
    survey.run_preflight_check(
        lambda sites: _name_site(data, find_app_mismatches(sites, data.site.app.name, data.site.root)),
        SiteInstallation(),
        **data.site.storage,
    )


def get_missing_confirmation(data: Settings) -> str | None:
    """Return the ``confirm`` value that is still needed to install a new site next to the uploads of a lost one."""
    return None if data.confirm == data.cluster_name or not data.site.install else data.cluster_name


def require_no_conflicting_data(data: Settings) -> None:
    """Stop the run if the volume or the database holds data that a deploy of this site would damage."""
    site, confirm = data.site, get_missing_confirmation(data)
    survey.run_preflight_check(
        lambda states: _name_site(data, find_data_conflicts(states, site.root, confirm, site.app.name)),
        SiteInstallation(),
        **site.storage,
    )


def require_site_in_releases(data: Settings) -> None:
    """Stop the run if the first site's code is at the top of the volume, where the other sites could read it."""
    message = (
        "further_sites needs a first site that pyinfra-webha deployed, but its code is at the top of the volume: "
        f"remove further_sites, set site_source, and run {TaskHint('site')} first"
    )
    survey.run_preflight_check(
        lambda volumes: [message] * any(volume is not None and volume.flat for volume in volumes.values()),
        SiteReleases(),
        root=data.volume_mount,
        vip=data.active_address,
    )


def require_importable_dump(data: Settings, checksum: str) -> None:
    """Stop the run if the dump would be refused, so that the uploads that belong to it are not imported either."""
    volume = host.get_fact(SiteReleases, root=data.site.root, vip=data.site.vip)
    verdict = decide_import(volume, host.get_fact(SiteInstallation, **data.site.storage), "database", checksum)
    if verdict.action == Action.REFUSE:
        raise PyinfraError(data.site.message_prefix + verdict.reason)


def require_clear_restore(data: Settings, requested: object, *, is_partial: bool) -> object:
    """Return what the option ``site`` means on a cluster with further sites, or stop a restore if that is unclear.

    Bare machines get all sites. ``is_partial`` is true if the options name something that belongs to one site.
    """
    states = survey.query_all_nodes(SiteInstallation(), **data.site.storage).values()
    is_bare = not any(state is not None and state.mounted and state.code != "none" for state in states)
    if is_bare and requested not in (None, ALL_SITES, FIRST_SITE):
        raise PyinfraError(
            "the cluster has no first site, and cannot serve without it: restore all sites "
            f"({OptionHint('site', 'all')})"
        )
    if is_bare and requested == FIRST_SITE and data.further_sites:
        raise PyinfraError(
            f"the next deploy would install {', '.join(data.further_sites)} as new, empty sites: restore all sites "
            f"({OptionHint('site', 'all')}), or take those out of further_sites"
        )
    if is_partial or not is_bare:
        context.call_or_abort(partial(data.select_sites, allow_all=not is_partial), requested)
        return requested or FIRST_SITE
    return requested


def _name_site(data: Settings, problems: list[str]) -> list[str]:
    return [data.site.message_prefix + problem for problem in problems]
