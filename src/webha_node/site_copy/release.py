"""Store one site's release as a release of another site."""

import os
import subprocess
import tempfile
from pathlib import Path

from webha_node.site import layout, local_releases, release_store, writable
from webha_node.site.model import Site
from webha_node.system.refusal import ChangeError

_SCRATCH_DIR = "/var/tmp"  # noqa: S108 (tempfile creates the file)


def copy_release(source: Site, release: str, target: Site, new_release: str) -> None:
    """Add the source's ``release`` to the target's releases, unless it has ``new_release`` already.

    The release's links lead to the source's data, so they are left out, and the target gets its own.
    """
    source_root, target_root = Path(source.root), Path(target.root)
    if release_store.is_release_on_volume(target_root, new_release):
        return
    for root in (source_root, target_root):
        if local_releases.needs_local_copy(root, current := layout.get_current_release(root)):
            local_releases.ensure_local_copy(root, current or "")
    release_dir = layout.get_release_dir(source_root, release)
    app, served_dir = layout.detect_app_and_served_dir(release_dir)
    links = [served_dir / link for link in (*app.links, *writable.list_linked_folders(release_dir))]
    excluded = [os.path.relpath(path, release_dir.parent) for path in (*links, release_dir / layout.BUNDLED_SHARED_DIR)]
    metadata = layout.read_release_metadata(source_root, release)
    metadata.pop(local_releases.CHECKSUM_KEY, None)
    with tempfile.NamedTemporaryFile(prefix="webha-copy.", dir=_SCRATCH_DIR) as archive:
        options = ("--hard-dereference", "--anchored", "--no-wildcards", *(f"--exclude={path}" for path in excluded))
        command = ("tar", "-c", "-f", archive.name, *options, "-C", str(release_dir.parent), release)
        process = subprocess.run(command, capture_output=True, check=False, text=True, errors="replace")
        if process.returncode != 0:
            raise ChangeError(f"the release {release} could not be packed in {_SCRATCH_DIR}: {process.stderr.strip()}")
        metadata |= {"id": new_release, release_store.COPY_KEY: source.name}
        release_store.add_release(target_root, Path(archive.name), new_release, metadata)
