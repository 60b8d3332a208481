"""Shell commands that acquire and release the cluster lock on one node.

While a command changes the lock's directory, it holds a flock on /var/lib/private, which only root can open. The
lock's content and the journal entry are passed on standard input as base64.
"""

from base64 import b64encode
from pathlib import PurePath

from pyinfra.api.command import StringCommand

from webha.ground import shell
from webha.ground.scripts import load_script
from webha.lock import state
from webha.lock.facts import NO_LOCK_EXIT_STATUS, READ_LOCK_SCRIPT
from webha.lock.manifest import JOURNAL_FILE, LOCK_DIR, LOCK_FILE, MAX_JOURNAL_LINES
from webha_node.system.lock import MAX_LOCK_BYTES, MUTEX_DIR_NAME, LockHolder

REPLY_NOT_ROOT, REPLY_ACQUIRED, REPLY_RELEASED = "no root", "taken", "given back"  # printed by the scripts
_SHARED_FUNCTIONS = load_script(
    "lock/functions",
    LOCK_DIR=LOCK_DIR,
    LOCK_FILE=LOCK_FILE,
    MUTEX_DIR=PurePath(LOCK_DIR).with_name(MUTEX_DIR_NAME),
    MAX_LOCK_BYTES=MAX_LOCK_BYTES,
)
_ACQUIRE_SCRIPT = f"""{_SHARED_FUNCTIONS}
is_stale() {{ ( {READ_LOCK_SCRIPT} ) >/dev/null; [ $? = {NO_LOCK_EXIT_STATUS} ]; }}
{load_script("lock/acquire")}
"""
_RELEASE_SCRIPT = f"""{_SHARED_FUNCTIONS}
{load_script("lock/release", JOURNAL_FILE=JOURNAL_FILE, MAX_JOURNAL_LINES=MAX_JOURNAL_LINES)}
"""


def build_acquire_command(run: LockHolder, lock_to_replace: state.Lock | None = None) -> StringCommand:
    """Return the command that locks a node for ``run``, if it is free or has ``lock_to_replace``.

    The command prints ``REPLY_ACQUIRED``, ``REPLY_NOT_ROOT``, or the existing lock as base64.
    """
    return shell.build_script(
        _ACQUIRE_SCRIPT, lock_to_replace.digest if lock_to_replace else "", stdin=b64encode(run.file_content).decode()
    )


def build_release_command(
    run: LockHolder, entry: state.JournalEntry | None, remove_journal: bool = False
) -> StringCommand:
    """Return the command that appends ``entry`` to a node's journal and removes the lock of ``run``.

    Another run's lock is never removed. With ``remove_journal``, the journal is deleted instead. The directory is
    removed if it ends up empty. The command prints ``REPLY_RELEASED``.
    """
    digest = state.decode_lock(b64encode(run.file_content).decode()).digest
    line = b"" if entry is None else entry.raw
    return shell.build_script(
        _RELEASE_SCRIPT, digest, "forget" if remove_journal else "keep", stdin=b64encode(line).decode()
    )
