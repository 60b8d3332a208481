"""Shell commands that acquire and release the cluster lock on one node.

While a command changes the lock's directory, it holds a flock on the parent directory, which is never removed. The
lock's content and the journal entry are passed on standard input as base64.
"""

from base64 import b64encode
from pathlib import PurePath

from pyinfra.api.command import StringCommand

from webha.ground import shell
from webha.lock import state
from webha.lock.manifest import JOURNAL_FILE, LOCK_DIR, LOCK_FILE, MAX_JOURNAL_LINES
from webha.lock.state import JournalEntry, Lock
from webha_node.system.lock import MAX_LOCK_BYTES, LockHolder

REPLY_NOT_ROOT, REPLY_ACQUIRED, REPLY_RELEASED = "no root", "taken", "given back"
# Succeeds if the lock belongs to a node program that died without releasing it: the kernel has dropped its flock.
STALE_LOCK_TEST = f"grep -q '\"flock\": true' {LOCK_FILE} && flock -n -s {LOCK_FILE} true"
_MUTEX_SCRIPT = f"""
exec 9< {PurePath(LOCK_DIR).parent}
flock -w 8 9 || {{ echo 'another program is at the lock for 8 s' >&2; exit 1; }}
is() {{ [ "$(head -c {MAX_LOCK_BYTES} {LOCK_FILE} | sha256sum | cut -d ' ' -f 1)" = "$1" ]; }}
"""
# The lock file is world-readable, because a run may check it before it has root privileges. It contains no secret.
_ACQUIRE_SCRIPT = f"""
[ "$(id -u)" = 0 ] || {{ echo {REPLY_NOT_ROOT}; exit; }}
{_MUTEX_SCRIPT}
mkdir -p {LOCK_DIR}
if [ -e {LOCK_FILE} ] || [ -L {LOCK_FILE} ]; then
  is "$1" || {{ {STALE_LOCK_TEST}; }} || {{ head -c {MAX_LOCK_BYTES} {LOCK_FILE} | base64 -w0; exit; }}
fi
base64 -d > {LOCK_DIR}/.lock; chmod 644 {LOCK_DIR}/.lock; sync {LOCK_DIR}/.lock
# Not every file system can sync a directory.
mv -fT {LOCK_DIR}/.lock {LOCK_FILE}; sync {LOCK_DIR} || :
echo {REPLY_ACQUIRED}
"""
_RELEASE_SCRIPT = f"""
{_MUTEX_SCRIPT}
line=$(base64 -d)
note() {{
  mkdir -p {LOCK_DIR} && umask 027 && touch {JOURNAL_FILE} || return
  # End the last line if an earlier write was interrupted.
  [ -z "$(tail -c 1 {JOURNAL_FILE})" ] || echo >> {JOURNAL_FILE}
  printf '%s\\n' "$line" >> {JOURNAL_FILE} || return
  [ "$(wc -l < {JOURNAL_FILE})" -le {MAX_JOURNAL_LINES} ] || sed -i 1d {JOURNAL_FILE}
}}
if [ "$2" = forget ]; then rm -f {JOURNAL_FILE}
elif [ -n "$line" ]; then note || : # A full disk must not prevent releasing the lock.
fi
if [ -f {LOCK_FILE} ] && is "$1"; then rm -f {LOCK_FILE}; fi
rmdir {LOCK_DIR} 2>/dev/null || :
echo {REPLY_RELEASED}
"""


def build_acquire_command(run: LockHolder, lock_to_replace: Lock | None = None) -> StringCommand:
    """Return the command that locks a node for ``run``, if it is free or has ``lock_to_replace``.

    The command prints ``REPLY_ACQUIRED``, ``REPLY_NOT_ROOT``, or the existing lock as base64.
    """
    return shell.build_script(
        _ACQUIRE_SCRIPT, lock_to_replace.digest if lock_to_replace else "", stdin=b64encode(run.file_content).decode()
    )


def build_release_command(run: LockHolder, entry: JournalEntry | None, remove_journal: bool = False) -> StringCommand:
    """Return the command that appends ``entry`` to a node's journal and removes the lock of ``run``.

    Another run's lock is never removed. With ``remove_journal``, the journal is deleted instead. The directory is
    removed if it ends up empty. The command prints ``REPLY_RELEASED``.
    """
    digest = state.decode_lock(b64encode(run.file_content).decode()).digest
    line = b"" if entry is None else entry.raw
    return shell.build_script(
        _RELEASE_SCRIPT, digest, "forget" if remove_journal else "keep", stdin=b64encode(line).decode()
    )
