"""The checks that the site's tasks run on all nodes before they change anything."""

from webha.run import survey
from webha.settings.schema import Settings
from webha.site.decisions import find_app_mismatches, find_data_conflicts
from webha.site.facts import SiteInstallation


def require_same_application(data: Settings) -> None:
    """Stop the run if the volume holds an application other than the configured one."""
    survey.run_preflight_check(
        lambda sites: find_app_mismatches(sites, data.site.app.name),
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
        lambda states: find_data_conflicts(states, site.root, confirm, site.app.name),
        SiteInstallation(),
        **site.storage,
    )
