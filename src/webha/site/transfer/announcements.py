"""The old server's salts, which an imported WordPress keeps."""

from webha.formats.errors import ReleaseError
from webha.run import context
from webha.run.refusal import refuse_run
from webha.settings.configured_site import ConfiguredSite
from webha.site.source.old_settings import read_configured_settings
from webha_node.system.hints import OptionHint


def read_salts(site: ConfiguredSite, *, is_forced: bool = False) -> dict[str, str]:
    """Return the salts in the wp-config.php of ``site_source``. Only a forced import goes on without them."""
    try:
        settings = read_configured_settings(site)
    except ReleaseError as error:
        if not is_forced:
            refuse_run(
                f"{site.message_prefix}WordPress's salts and character set cannot be taken from site_source: {error}. "
                f"To import without them, add {OptionHint('force', True)}"
            )
        return {}
    if settings and not is_forced:
        context.call_or_abort(settings.require_decision)
    return settings.config.salts if settings else {}
