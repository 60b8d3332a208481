"""Store one site's release as a release of another site."""

import hashlib
import json
import os
import stat
import subprocess
import tempfile
from pathlib import Path

from webha_node.site import file_list, hard_links, layout, local_releases, release_store, writable
from webha_node.site.model import Site
from webha_node.system.refusal import ChangeError

_SCRATCH_DIR = "/var/tmp"  # noqa: S108 (tempfile creates the file)


def copy_release(source: Site, release: str, target: Site) -> str:
    """Add the source's ``release`` to the target's releases unless it has the same code, and return the copy's name.

    The copy is stored like the target's current release. It keeps its name, unless that belongs to other code: a
    release of only core has also got the extensions of the site's previous one.
    """
    source_root, target_root = Path(source.root), Path(target.root)
    suffix = layout.LOCAL_SUFFIX * (layout.get_current_release(target_root) or "").endswith(layout.LOCAL_SUFFIX)
    stem, digest = release.removesuffix(layout.LOCAL_SUFFIX), _hash_code(source_root, release)
    for name in (f"{stem}{suffix}", f"{stem}-{digest[:8]}{suffix}"):
        if not release_store.is_release_on_volume(target_root, name):
            _add_copy(source, release, target_root, name)
            return name
        if _hash_code(target_root, name) == digest:
            return name
    raise ChangeError(f"{target.name} has other code under the name {name}: check tasks/status.py for changed files")


def _hash_code(root: Path, release: str) -> str:
    """Return a checksum of the release's files, without those that the site's data replaces."""
    if local_releases.needs_local_copy(root, release):
        local_releases.ensure_local_copy(root, release)
    release_dir = layout.get_release_dir(root, release)
    known = file_list.read_list(hard_links.get_local_list_path(root, release))
    files = [
        (path, entry.content)
        for path, entry in file_list.scan_directory(release_dir, known).items()
        if stat.S_ISREG(entry.mode) and not path.startswith(f"{layout.BUNDLED_SHARED_DIR}/")
    ]
    return hashlib.sha256(json.dumps(files).encode()).hexdigest()


def _add_copy(source: Site, release: str, target_root: Path, name: str) -> None:
    """Pack the release and add it to the target. Its links lead to the source's data, so the target gets its own."""
    release_dir = layout.get_release_dir(Path(source.root), release)
    app, served_dir = layout.detect_app_and_served_dir(release_dir)
    links = [served_dir / link for link in (*app.links, *writable.list_linked_folders(release_dir))]
    excluded = [os.path.relpath(path, release_dir.parent) for path in (*links, release_dir / layout.BUNDLED_SHARED_DIR)]
    metadata = layout.read_release_metadata(Path(source.root), release)
    metadata.pop(local_releases.CHECKSUM_KEY, None)
    with tempfile.NamedTemporaryFile(prefix="webha-copy.", dir=_SCRATCH_DIR) as archive:
        options = ("--hard-dereference", "--anchored", "--no-wildcards", *(f"--exclude={path}" for path in excluded))
        command = ("tar", "-c", "-f", archive.name, *options, "-C", str(release_dir.parent), release)
        process = subprocess.run(command, capture_output=True, check=False, text=True, errors="replace")
        if process.returncode != 0:
            raise ChangeError(f"the release {release} could not be packed in {_SCRATCH_DIR}: {process.stderr.strip()}")
        metadata |= {"id": name, release_store.COPY_KEY: source.name}
        release_store.add_release(target_root, Path(archive.name), name, metadata)
