"""The old server's salts, which an imported WordPress keeps."""

from pyinfra import logger

from webha.formats.errors import ReleaseError
from webha.run import context
from webha.settings.configured_site import ConfiguredSite
from webha.site.source.old_settings import read_configured_settings


def read_salts(site: ConfiguredSite, *, is_forced: bool = False) -> dict[str, str]:
    """Return the salts in the wp-config.php of ``site_source``. The import works without them, but then says so."""
    try:
        settings = read_configured_settings(site)
    except ReleaseError as error:
        logger.warning("Warning: %sWordPress's salts cannot be taken from site_source: %s", site.message_prefix, error)
        return {}
    if settings and not is_forced:
        context.call_or_abort(settings.require_decision)
    return settings.config.salts if settings else {}
