"""Store one site's release as a release of another site."""

import hashlib
import json
import os
import stat
import subprocess
import tempfile
from pathlib import Path

from webha_node.site import (
    components,
    file_list,
    hard_links,
    layout,
    local_releases,
    own_settings,
    release_store,
    shared_changes,
    writable,
)
from webha_node.site.editing import record
from webha_node.site.model import Site
from webha_node.system.disk_space import refuse_if_disk_fills
from webha_node.system.hints import TaskHint
from webha_node.system.refusal import ChangeError

_SCRATCH_DIR = "/var/tmp"  # noqa: S108 (tempfile creates the file)


@refuse_if_disk_fills()
def copy_release(source_root: Path, release: str, target: Site, source: str) -> str:
    """Add a release of the site ``source`` to the target's unless it has the same code, and return the copy's name.

    The copy gets the settings files of the target's current release, such as .env. It keeps its name, unless that
    belongs to other files: a release of only core has also got the extensions of the site's previous one.
    """
    target_root = Path(target.root)
    current = layout.get_current_release(target_root) or ""
    code, source_settings = _list_checksums(source_root, release)
    current_code, settings = _list_checksums(target_root, current)
    stem = release.removesuffix(layout.LOCAL_SUFFIX)
    digest = hashlib.sha256(json.dumps([code, settings]).encode()).hexdigest()
    names = [f"{stem}{layout.LOCAL_SUFFIX}", f"{stem}-{digest[:8]}{layout.LOCAL_SUFFIX}"]
    if differing := components.list_differences(source_settings, settings):
        print(
            f"the settings in {', '.join(differing)} differ in the code of {source}, and were not copied. "
            f"Only an update of {target.name} changes them"
        )
        names = [current] if code == current_code else names[1:]
    elif code == current_code and record.get_path(source_root, release).exists():
        return current  # it has the promoted changes, under the name of its own source
    for name in names:
        if not release_store.is_release_on_volume(target_root, name):
            _add_copy(source_root, release, target_root, {"id": name, release_store.COPY_KEY: source})
            return name
        if _list_checksums(target_root, name) == (code, settings):
            return name
    raise ChangeError(
        f"{target.name} has other code under the name {name}: check {TaskHint('status')} for changed files"
    )


def _list_checksums(root: Path, release: str) -> tuple[dict[str, str], dict[str, str]]:
    """Return the checksums of a release's code and of its settings files, without what the site's data replaces."""
    local_releases.fetch_if_missing(root, release)
    release_dir = layout.get_release_dir(root, release)
    known = file_list.read_list(hard_links.get_local_list_path(root, release))
    code = {
        path: entry.content
        for path, entry in file_list.scan_directory(release_dir, known).items()
        if stat.S_ISREG(entry.mode) and not path.startswith(f"{layout.BUNDLED_SHARED_DIR}/")
    }
    names = [os.path.relpath(path, release_dir) for path in own_settings.list_release_files(release_dir)]
    settings = {name: code.pop(name) for name in names}
    return code, settings


def _add_copy(source_root: Path, release: str, target_root: Path, own_metadata: dict[str, str]) -> None:
    """Pack the release and add it to the target, with the target's own links and settings files."""
    release_dir = layout.get_release_dir(source_root, release)
    current_dir = layout.get_code_dir(target_root, layout.get_current_release(target_root))
    app, served_dir = layout.detect_app_and_served_dir(release_dir)
    links = [served_dir / link for link in (*app.links, *writable.list_linked_folders(release_dir))]
    left_out = (*links, release_dir / layout.BUNDLED_SHARED_DIR, *own_settings.list_release_files(release_dir))
    exclusions = [f"--exclude={os.path.relpath(path, release_dir.parent)}" for path in left_out]
    metadata = layout.read_release_metadata(source_root, release)
    metadata.pop(local_releases.CHECKSUM_KEY, None)
    with tempfile.NamedTemporaryFile(prefix="webha-copy.", dir=_SCRATCH_DIR) as archive:
        _run_tar("-c", "-f", archive.name, *exclusions, "-C", str(release_dir.parent), release)
        own_files = (*own_settings.list_release_files(current_dir), *shared_changes.list_compared_files(current_dir))
        if settings := sorted({os.path.relpath(path, current_dir) for path in own_files}):
            _run_tar("-r", "-f", archive.name, f"--transform=s,^,{release}/,", "-C", str(current_dir), *settings)
        release_store.add_release(target_root, Path(archive.name), own_metadata["id"], metadata | own_metadata)


def _run_tar(*arguments: str) -> None:
    command = ("tar", "--hard-dereference", "--anchored", "--no-wildcards", *arguments)
    process = subprocess.run(command, capture_output=True, check=False, text=True, errors="replace")
    if process.returncode != 0:
        raise ChangeError(f"the release could not be packed in {_SCRATCH_DIR}: {process.stderr.strip()}")
