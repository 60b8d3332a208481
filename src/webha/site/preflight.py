"""The check that every site task runs on all nodes before it changes anything."""

from webha.run import survey
from webha.settings.schema import Settings
from webha.site.decisions import find_app_mismatches
from webha.site.facts import SiteInstallation


def require_same_application(data: Settings) -> None:
    """Stop the run if the volume holds an application other than the configured one."""
    survey.run_preflight_check(
        lambda sites: find_app_mismatches(sites, data.site.app.name),
        SiteInstallation(),
        root=data.site.root,
        database=data.site.database,
        user=data.site.user,
    )
