"""Shell commands that acquire and release the cluster lock on one node.

While a command changes the lock's directory, it holds a flock on the parent directory, which is never removed. The
lock's content and the journal entry are passed on standard input as base64.
"""

from base64 import b64encode
from pathlib import PurePath

from pyinfra.api.command import StringCommand

from webha.ground import shell
from webha.lock import state
from webha.lock.manifest import FOLDER, JOURNAL, KEPT, LOCK
from webha.lock.state import Entry, Lock
from webha_node.lock import LONGEST, Run

POWERLESS, TAKEN, GIVEN_BACK = "no root", "taken", "given back"
# Succeeds if the lock belongs to a node program that died without releasing it: the kernel has dropped its flock.
DEAD = f"grep -q '\"flock\": true' {LOCK} && flock -n -s {LOCK} true"
_ALONE = f"""
exec 9< {PurePath(FOLDER).parent}
flock -w 8 9 || {{ echo 'another program is at the lock for 8 s' >&2; exit 1; }}
is() {{ [ "$(head -c {LONGEST} {LOCK} | sha256sum | cut -d ' ' -f 1)" = "$1" ]; }}
"""
# The lock file is world-readable, because a run may check it before it has root privileges. It contains no secret.
_TAKE = f"""
[ "$(id -u)" = 0 ] || {{ echo {POWERLESS}; exit; }}
{_ALONE}
mkdir -p {FOLDER}
if [ -e {LOCK} ] || [ -L {LOCK} ]; then
  is "$1" || {{ {DEAD}; }} || {{ head -c {LONGEST} {LOCK} | base64 -w0; exit; }}
fi
base64 -d > {FOLDER}/.lock; chmod 644 {FOLDER}/.lock; sync {FOLDER}/.lock
mv -fT {FOLDER}/.lock {LOCK}; sync {FOLDER} || : # not every file system syncs a folder
echo {TAKEN}
"""
_GIVE_BACK = f"""
{_ALONE}
line=$(base64 -d)
note() {{
  mkdir -p {FOLDER} && umask 027 && touch {JOURNAL} || return
  [ -z "$(tail -c 1 {JOURNAL})" ] || echo >> {JOURNAL} # the end of one that was cut off
  printf '%s\\n' "$line" >> {JOURNAL} || return
  [ "$(wc -l < {JOURNAL})" -le {KEPT} ] || sed -i 1d {JOURNAL}
}}
if [ "$2" = forget ]; then rm -f {JOURNAL}
elif [ -n "$line" ]; then note || : # a full disk must not keep the lock
fi
if [ -f {LOCK} ] && is "$1"; then rm -f {LOCK}; fi
rmdir {FOLDER} 2>/dev/null || :
echo {GIVEN_BACK}
"""


def take(run: Run, lock_to_replace: Lock | None = None) -> StringCommand:
    """Return the command that locks a node for ``run``, if it is free or has ``lock_to_replace``.

    The command prints ``REPLY_ACQUIRED``, ``REPLY_NOT_ROOT``, or the existing lock as base64.
    """
    return shell.script(_TAKE, lock_to_replace.digest if lock_to_replace else "", stdin=b64encode(run.raw).decode())


def give_back(run: Run, entry: Entry | None, remove_journal: bool = False) -> StringCommand:
    """Return the command that appends ``entry`` to a node's journal and removes the lock of ``run``.

    Another run's lock is never removed. With ``remove_journal``, the journal is deleted instead. The directory is
    removed if it ends up empty. The command prints ``REPLY_RELEASED``.
    """
    digest = state.lock(b64encode(run.raw).decode()).digest
    line = b"" if entry is None else entry.raw
    return shell.script(_GIVE_BACK, digest, "forget" if remove_journal else "keep", stdin=b64encode(line).decode())
