"""Tell the owner of a cluster from 0.4.0 or earlier what the new Apache rules will change, before they apply."""

from webha.apache import folder_guards
from webha.apache.handler import WebTier
from webha.settings.schema import Settings
from webha.site.served_files import ServedFiles
from webha_node.system.hints import TaskHint

_CACHE_CONDITIONS = {
    "drupal": "if its own maximum age (Configuration, Performance) is above 0",
    "wordpress": 'if "Page cache" is on in its Settings, Reading',
}


def describe_upgrade(data: Settings, tier: WebTier, files: ServedFiles | None) -> list[str]:
    """Return the changes that visitors could notice. ``files`` is None if the site's files could not be read."""
    notes = []
    if tier.cache_seconds and data.page_cache_public is None and data.site.app.name in _CACHE_CONDITIONS:
        notes.append(
            f"After this run, {data.site.app.title}'s pages are cached only "
            f"{_CACHE_CONDITIONS[data.site.app.name]}. To keep "
            "caching all anonymous pages, set page_cache_public = True (docs/caches.md, The page cache)."
        )
    if files is None or not files.is_complete:
        notes.append(
            f"Not all .htaccess files could be read. After this run, {TaskHint('status')} -v names the closed folders."
        )
    if files is not None:
        # Earlier releases applied no access rules in the application's own directories.
        unread = folder_guards.select_app_folders(files.code, data.site.app)
        lists = folder_guards.describe_closed_folders(files.writable), folder_guards.describe_restricted_folders(unread)
        notes += [f"After this run, these folders are {text} (docs/apache-rules.md)." for text in lists if text]
    return notes
