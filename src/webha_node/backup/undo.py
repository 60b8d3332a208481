"""The restore point that undoes a restore, a copy or an import.

It is saved while the site is closed and idle, so that it has everything that a visitor was told had succeeded.
"""

from collections.abc import Generator
from contextlib import contextmanager, suppress

from webha_node.backup import gate, record
from webha_node.backup.coordinator import Values, create_restore_point
from webha_node.backup.repository import BEFORE_RESTORE_TAG, BackupError, BackupRefusedError
from webha_node.site import replacement
from webha_node.site.application import block_pages_during_restore
from webha_node.site.transfer.importer import is_importing
from webha_node.sql.database import OPEN_REQUESTS_TIMEOUT_SECONDS
from webha_node.web.account import find_account

SAVED_PREFIX = "the previous state is saved as the restore point "  # the run reads the ID from this line
LARGE_SITE_BYTES = 200_000_000  # such a site is first saved while it is open, which leaves only the changes for later


@contextmanager
def close_and_save(values: Values, tag: str) -> Generator[str]:
    """Close the site on this node during the block, save it, and yield the point that undoes a replacement.

    After an interrupted replacement, that is the point which the first attempt saved, or an empty string if it saved
    none. The caller must hold the backup lock and the site's release lock. Raises BackupError.
    """
    root = values.staging_area.root
    if unfinished := replacement.read_marker(root):
        with suppress(BackupError):  # the site has been closed since, and its repair must not depend on this
            create_restore_point(values, (BEFORE_RESTORE_TAG,))
        yield unfinished.saved_point
        return
    if values.staging_area.read_release_state()[1] or is_importing(values.database):
        tag = BEFORE_RESTORE_TAG
    if record.read_backup_state(values.control_dir).get("last", {}).get("size", 0) > LARGE_SITE_BYTES:
        create_restore_point(values, (BEFORE_RESTORE_TAG,))
    was_active = values.is_active_node()
    with block_pages_during_restore(root):
        if not gate.wait_until_empty(OPEN_REQUESTS_TIMEOUT_SECONDS, find_account(root).label):
            raise BackupRefusedError(
                f"a request, cron or a command of the site is still running after {OPEN_REQUESTS_TIMEOUT_SECONDS:.0f} s"
            )
        point = create_restore_point(values, (tag,))
        if was_active and not values.is_active_node():
            raise BackupRefusedError("another node has become active meanwhile, and has accepted writes")
        yield point
