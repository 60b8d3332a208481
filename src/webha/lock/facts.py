"""The fact that reads a node's lock file and journal."""

from collections.abc import Iterable
from typing import ClassVar

from webha.ground import probe
from webha.ground.conversions import to_tuple
from webha.ground.fact import ANY_EXIT_STATUS, Probe
from webha.ground.scripts import load_script
from webha.lock import state
from webha.lock.manifest import JOURNAL_FILE, LOCK_DIR, LOCK_FILE
from webha_node.system.lock import MAX_LOCK_BYTES

NO_LOCK_EXIT_STATUS = 3  # the lock query exits with this if the node is not locked
READ_LOCK_SCRIPT = load_script(
    "lock/read", LOCK_DIR=LOCK_DIR, LOCK_FILE=LOCK_FILE, MAX_LOCK_BYTES=MAX_LOCK_BYTES, NO_LOCK=NO_LOCK_EXIT_STATUS
)


class LockAndJournal(Probe[state.NodeLockState]):
    """The node's lock and selected journal entries, as a :class:`webha.lock.state.NodeLockState`.

    If the lock file exists but is unreadable, or its directory is inaccessible, the state is unknown rather than free.
    The exception is the lock of a program on the node, which only root sees.

    + last: number of entries to read from the end of the journal
    + ids: IDs of runs whose journal entries are read as well
    """

    lasting: ClassVar = False  # other runs can take the lock at any time, so never cache it
    statuses: ClassVar = {"lock": (NO_LOCK_EXIT_STATUS,), "journal": ANY_EXIT_STATUS}

    def command(self, last: int = 0, ids: Iterable[str] = ()) -> str:
        """Return a script that reads both files as base64, because their content is untrusted."""
        lines = "; ".join(
            [f"tail -n {last} {JOURNAL_FILE}", *(f"grep -F {run_id} {JOURNAL_FILE}" for run_id in to_tuple(ids))]
        )
        return probe.build_script(
            {
                "lock": READ_LOCK_SCRIPT,
                "journal": f"[ ! -e {JOURNAL_FILE} ] || {{ [ -r {JOURNAL_FILE} ] && {{ {lines}; }} | base64 -w0; }}",
            }
        )

    def answer(self, answers: probe.Answers) -> state.NodeLockState:
        """Parse the lock and the journal; exit status 3 of the lock query means that there is no lock."""
        lock, journal = answers["lock"], answers["journal"]
        return state.NodeLockState(
            state.decode_lock(lock.text) if lock.ok else None,
            state.decode_journal(journal.text) if journal.ok else None,
        )
