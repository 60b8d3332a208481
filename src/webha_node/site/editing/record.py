"""The record of what has been changed in wp-admin, and is not yet promoted.

A release that wp-admin has saved has the file ``ID.edits`` on the volume. It maps each changed component to the digest
that it had before the first change.
"""

import json
from collections.abc import Iterable, Mapping
from pathlib import Path

from webha_node.site import components, file_list, layout, local_releases
from webha_node.site.apps import WORDPRESS
from webha_node.site.components import Checksums
from webha_node.site.release_store import EDITS_SUFFIX
from webha_node.system.files import read_text_or_empty, write_atomically
from webha_node.system.hints import OptionHint, TaskHint
from webha_node.system.refusal import ChangeRefusedError
from webha_node.system.sites import get_site_name

_MAX_NAMES = 10


def get_path(root: Path, release: str) -> Path:
    return root / layout.RELEASES_DIR / f"{release}{EDITS_SUFFIX}"


def read_edits(root: Path, release: str | None) -> dict[str, str]:
    return dict(json.loads(read_text_or_empty(get_path(root, release or "")) or "{}"))


def write_edits(root: Path, release: str, edits: Mapping[str, str]) -> None:
    write_atomically(get_path(root, release), json.dumps(edits))


def find_docroot(root: Path, release: str) -> str:
    """Return the path of the served directory in a release; it is empty for the release's top."""
    release_dir = layout.get_release_dir(root, release)
    return "/".join(layout.detect_app_and_served_dir(release_dir)[1].relative_to(release_dir).parts)


def read_components(root: Path, release: str) -> dict[str, Checksums]:
    """Return the files of each component of a WordPress release."""
    entries = local_releases.read_entries(root, release)
    return components.group_files(components.list_checksums(entries), WORDPRESS, find_docroot(root, release))


def add_changes(
    edits: Mapping[str, str], old: file_list.FileList, new: file_list.FileList, docroot: str
) -> dict[str, str]:
    """Return ``edits`` after a change from the files ``old`` to ``new``. A change that is taken back leaves no edit."""
    before, after = (
        components.group_files(components.list_checksums(files), WORDPRESS, docroot) for files in (old, new)
    )
    changed = components.list_differences(before, after)
    first_digests = {name: components.compute_digest(before.get(name)) for name in changed} | dict(edits)
    return {
        name: digest for name, digest in first_digests.items() if digest != components.compute_digest(after.get(name))
    }


def forget_promoted(root: Path, live_root: Path) -> None:
    """Remove the components from the record that the live site now has too."""
    release = layout.get_current_release(root) or ""
    if edits := read_edits(root, release):
        staged, live = (read_components(top, layout.get_current_release(top) or "") for top in (root, live_root))
        write_edits(root, release, {name: edits[name] for name in edits if staged.get(name) != live.get(name)})


def describe_unpromoted(site: str, edited: Iterable[str], original: str | None = None) -> str:
    """Return why a site's code must not be replaced, or an empty string if nothing is ``edited``."""
    names = sorted(set(map(components.name_component, edited)))
    if not names:
        return ""
    listed = ", ".join(names[:_MAX_NAMES]) + ", …" * (len(names) > _MAX_NAMES)
    return (
        f"this would discard what was changed in the wp-admin of {site}: {listed}. To keep it, first run "
        f"{TaskHint('promote', origin=site, to=original or 'SITE')}. To discard it, add {OptionHint('discard', True)}"
    )


def require_no_edits(root: Path) -> None:
    """Raise ChangeRefusedError if the site has changes that are not promoted. Call it with the lock for releases."""
    if reason := describe_unpromoted(get_site_name(root), read_edits(root, layout.get_current_release(root))):
        raise ChangeRefusedError(reason)
