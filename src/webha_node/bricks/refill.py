"""Empty a brick that went back in time, so that the other bricks can fill it, and keep what only it had."""

import filecmp
import os
import time
from contextlib import suppress
from pathlib import Path

from webha_node.bricks.model import EXCHANGE_DIR_NAME, KEPT_DIR, Values
from webha_node.gluster import counters, verification
from webha_node.gluster.docroot import REPLACEMENT_MARKER_PATH
from webha_node.system import files
from webha_node.system.commands import run
from webha_node.system.disk_space import NoSpaceError, require_free_space, round_to_blocks
from webha_node.system.hints import OptionHint
from webha_node.system.refusal import ChangeRefusedError
from webha_node.trees.paths import Exclusions, walk_files

UNSORTED_DIR = f"{KEPT_DIR}/outdated"  # has all old files until the brick is filled again
_DISPOSABLE = Exclusions("/.glusterfs*", f"/{EXCHANGE_DIR_NAME}", f"/{verification.HEARTBEAT_PREFIX}*")


def empty_brick(values: Values, discard: bool) -> None:
    """Set the files of the outdated brick aside, or delete them. An interrupted call can be repeated."""
    brick = Path(values.brick)
    if not counters.OUTDATED_MARKER_PATH.exists():
        raise ChangeRefusedError(f"{brick} is not outdated, so it is not emptied")
    if not discard:
        _require_space_for_second_copy(brick)
    counters.stop_gluster(values.root)
    if not REPLACEMENT_MARKER_PATH.exists():
        _archive_unsorted_files(brick)
    files.write_atomically(REPLACEMENT_MARKER_PATH, "")
    (brick / UNSORTED_DIR).mkdir(mode=0o700, parents=True, exist_ok=True)
    for entry in (*brick.iterdir(), *(brick / ".glusterfs").iterdir()):
        path = str(entry.relative_to(brick))
        if path in (".glusterfs", "lost+found", verification.BRICK_STATE_DIR):
            continue
        if not discard and path not in _DISPOSABLE:
            entry.rename(brick / UNSORTED_DIR / path)
        elif entry.is_dir() and not entry.is_symlink():
            _remove_tree(entry)
        else:
            entry.unlink()
    for attribute in os.listxattr(brick):  # without the volume's ID, glusterd does not start the empty brick
        if attribute.startswith(("trusted.glusterfs.", "trusted.afr.", "trusted.gfid")):
            os.removexattr(brick, attribute)
    files.sync_file_system(brick)
    counters.release_brick(brick)


def prune_old_files(values: Values) -> None:
    """Delete the old files that the refilled brick has too, and print where the others are."""
    brick = Path(values.brick)
    unsorted = brick / UNSORTED_DIR
    for path, _ in walk_files(unsorted):
        with suppress(OSError):
            if filecmp.cmp(unsorted / path, brick / path, shallow=False):
                (unsorted / path).unlink()
    for folder, _, _ in os.walk(unsorted, topdown=False):
        with suppress(OSError):  # it is not empty
            Path(folder).rmdir()
    if kept_dir := _archive_unsorted_files(brick):
        print(f"The old files of {values.name} that differ from the current ones are in {kept_dir} there.")


def _remove_tree(folder: Path) -> None:
    result = run("rm", "-rf", "--", str(folder), seconds=None)  # shutil.rmtree fails on a very deep tree
    if result.returncode != 0:
        raise OSError(result.stderr.strip())


def _archive_unsorted_files(brick: Path) -> Path | None:
    unsorted = brick / UNSORTED_DIR
    return unsorted.rename(unsorted.with_name(time.strftime("%Y-%m-%d_%H-%M-%S"))) if unsorted.exists() else None


def _require_space_for_second_copy(brick: Path) -> None:
    size = sum(round_to_blocks(status.st_size) for _, status in walk_files(brick, _DISPOSABLE))
    try:
        require_free_space({brick: size}, "keeping the old files during the refill")
    except NoSpaceError as error:
        raise NoSpaceError(f"{error}. To delete the old files instead, add {OptionHint('discard', True)}") from error
