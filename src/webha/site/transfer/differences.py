"""Compare the owner's copy of the uploads with the site's, and decide whether an import may replace the site."""

from collections.abc import Mapping
from dataclasses import dataclass
from hashlib import sha256

from webha.settings.schema import Settings
from webha.site.state import SiteState
from webha.site.transfer.uploads import UploadsArchive
from webha_node.site.apps import App
from webha_node.site.transfer.mirror import FOLDER, Change, compute_listing_digest
from webha_node.system.hints import OptionHint, TaskHint

_HARMLESS_DELETIONS = 100


@dataclass(frozen=True)
class UploadDifference:
    """The paths that make the site's files equal to the source."""

    added: list[str]
    replaced: list[str]
    deleted: list[str]
    added_folders: list[str]
    deleted_folders: list[str]  # each one after its subfolders
    unchanged: list[str]

    @property
    def sent_paths(self) -> set[str]:
        return {*self.added, *self.replaced, *self.added_folders}

    def __str__(self) -> str:
        return (
            f"{len(self.added)} added, {len(self.replaced)} replaced, {len(self.deleted)} deleted, "
            f"{len(self.unchanged)} unchanged"
        )


def compare_uploads(source: Mapping[str, str], site: Mapping[str, str]) -> UploadDifference:
    source_files, site_files = ({path for path in side if side[path] != FOLDER} for side in (source, site))
    source_folders, site_folders = source.keys() - source_files, site.keys() - site_files
    common = sorted(source_files & site_files)
    return UploadDifference(
        added=sorted(source_files - site_files),
        replaced=[path for path in common if source[path] != site[path]],
        deleted=sorted(site_files - source_files),
        added_folders=sorted(source_folders - site_folders),
        deleted_folders=sorted(site_folders - source_folders, reverse=True),
        unchanged=[path for path in common if source[path] == site[path]],
    )


def list_conflicts(source: Mapping[str, str], site: Mapping[str, str], app: App) -> list[str]:
    """Return the site's uploads that differ from the source's, except empty ones and those that the site generates."""
    return [
        path
        for path in compare_uploads(source, site).replaced
        if site[path] != sha256().hexdigest() and path.partition("/")[0] not in (".htaccess", *app.made)
    ]


def build_change(what: str, source: UploadsArchive, difference: UploadDifference, remote_path: str) -> Change:
    """Return the request for a node that has got the ``sent_paths`` as the archive ``remote_path``."""
    return Change(
        what=what,
        removed=[*difference.deleted, *difference.replaced],
        removed_folders=difference.deleted_folders,
        archive=remote_path,
        file_count=len(difference.added) + len(difference.replaced),
        checksum=source.checksum,
        result=compute_listing_digest(source.listing),
    )


def describe_excess_deletions(difference: UploadDifference, app: App, limit: int | None) -> str:
    """Return a refusal if the source looks like the wrong folder, or an empty string.

    Files that the application generates again do not count.
    """
    deleted, kept = (
        sum(path.partition("/")[0] not in app.made for path in paths)
        for paths in (difference.deleted, [*difference.replaced, *difference.unchanged])
    )
    if deleted <= (max(_HARMLESS_DELETIONS, kept) if limit is None else limit):
        return ""
    return (
        f"this would delete {deleted} of the site's {deleted + kept} files, such as {difference.deleted[0]!r}. Check "
        f"that it is the right folder. If it is, add {OptionHint('max_delete', str(deleted))}"
    )


def describe_missing_consent(data: Settings, *, has_data: bool, is_quiet: bool = False) -> str:
    """Return a refusal if the settings and options do not allow replacing the site's data, or an empty string."""
    if data.repository is None:
        return f"the site is saved before it is replaced, so first remove backups = False and run {TaskHint('deploy')}"
    if has_data and not (is_quiet or data.site.is_quiet or data.live):
        return (
            "the site is live. This would erase everything that its visitors and editors have added, such as orders, "
            "and run the new data's cron jobs and mail at once. To rehearse a move, first set site_quiet = True and "
            f"run {TaskHint('deploy')}. If no other server runs this site, add {OptionHint('live', True)}"
        )
    if data.confirm != data.cluster_name:
        return f"this replaces the site's data. To go on, repeat with {OptionHint('confirm', data.cluster_name)}"
    return ""


def describe_missing_parts(site: SiteState, parts: set[str]) -> str:
    """Return a refusal if these parts would not complete a site whose replacement was interrupted."""
    needed = set(site.replacement.part.split()) if site.replacement else set()  # "all" includes the code
    needed |= {"database"} if site.importing else set()
    return site.interruption if needed - parts else ""
