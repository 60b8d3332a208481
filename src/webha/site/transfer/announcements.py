"""The side effects of importing a database, which a run announces before it asks."""

from pyinfra import logger

from webha.formats.errors import ReleaseError
from webha.settings.configured_site import ConfiguredSite
from webha.site.source.old_settings import read_configured_settings


def read_salts(site: ConfiguredSite) -> dict[str, str]:
    """Return the salts in the wp-config.php of ``site_source``. The import works without them, but then says so."""
    try:
        settings = read_configured_settings(site)
    except ReleaseError as error:
        logger.warning("Warning: %sWordPress's salts cannot be taken from site_source: %s", site.message_prefix, error)
        return {}
    return settings.config.salts if settings else {}


def warn_about_jobs(site: ConfiguredSite) -> None:
    if not site.is_quiet:
        logger.warning(
            "Warning: %sthe imported site will run its scheduled jobs and send mail, with the keys in its database. If "
            "the old server is still live, first set site_quiet = True and deploy (docs/moving-in.md).",
            site.message_prefix,
        )
