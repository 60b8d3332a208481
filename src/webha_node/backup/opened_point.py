"""A restore point that is opened on this node's disk like a site's folder, in order to copy or export it."""

import json
import re
import shutil
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from webha_node.backup import repository, restore
from webha_node.backup.coordinator import Values
from webha_node.backup.staging import remove_abandoned_scratch, use_scratch_dir
from webha_node.protocol import Restore
from webha_node.site import layout, local_releases
from webha_node.system.sites import get_site_root

_NAME = "_point"  # no site can have it
LOCAL_DIR = layout.get_local_dir(get_site_root("", _NAME))


@dataclass(frozen=True)
class OpenedPoint:
    """An extracted point, whose files are in ``root`` and whose current release is unpacked."""

    extracted: restore.ExtractedPoint
    root: Path
    release: str

    def describe(self) -> str:
        point = self.extracted.point
        return f"the restore point {point.id} of {point.utc_time}{self.extracted.replay_note}"


@contextmanager
def open_point(values: Values, point_id: str, until: str) -> Generator[OpenedPoint]:
    """Open one of a site's restore points for the block. The site is not touched. Raises BackupError or LayoutError."""
    remove_abandoned_scratch()
    with use_scratch_dir(restore.RESTORE_DIR):
        extracted = restore.extract_point(values, Restore(point=point_id or Restore.point, until=until))
        root = get_site_root(restore.RESTORE_DIR, _NAME)
        root.parent.mkdir()
        extracted.files.rename(root)
        shutil.rmtree(LOCAL_DIR, ignore_errors=True)
        LOCAL_DIR.mkdir(mode=0o700)
        try:
            if extracted.backup_record.why:
                print(
                    f"note: that point's database and files are from different moments: {extracted.backup_record.why}"
                )
            yield OpenedPoint(extracted, root, _unpack_release(root))
        finally:
            shutil.rmtree(LOCAL_DIR, ignore_errors=True)


def _unpack_release(root: Path) -> str:
    link = root / layout.CURRENT_LINK
    if link.is_symlink():  # it leads to the running site's own copy
        pattern = rf"^{re.escape(str(layout.LOCAL_RELEASES_DIR))}[^/]*"
        layout.replace_symlink(link, re.sub(pattern, str(LOCAL_DIR), str(link.readlink())))
    if layout.has_flat_layout(root):
        if not (root / layout.RELEASE_MARKER_FILE).exists():
            (root / layout.RELEASE_MARKER_FILE).write_text(json.dumps({"archive": "unknown", "checksum": "unknown"}))
        names = [path.name for path in root.iterdir() if not path.name.startswith(".webha")]
        layout.move_flat_code_to_release(root, layout.get_current_release(root) or "point", names)
    if (release := layout.get_current_release(root)) is None:
        raise repository.BackupRefusedError("that restore point has no code: choose another one")
    local_releases.fetch_if_missing(root, release)
    return release
