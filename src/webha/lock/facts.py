"""The fact that reads a node's lock file and journal."""

from collections.abc import Iterable
from typing import ClassVar

from webha.ground import probe
from webha.ground.fact import ANY, Probe
from webha.ground.forms import all_of
from webha.lock import state
from webha.lock.commands import DEAD
from webha.lock.manifest import FOLDER, JOURNAL, LOCK
from webha_node.lock import LONGEST

FREE = 3  # the lock query exits with this if the node is not locked


class Runs(Probe[state.Notes]):
    """The node's lock and selected journal entries, as a :class:`webha.lock.state.Notes`.

    If the lock file exists but is unreadable, or its directory is inaccessible, the state is unknown rather than free.

    + last: number of entries to read from the end of the journal
    + ids: IDs of runs whose journal entries are read as well

    Example::

        host.get_fact(LockAndJournal, last=5)
        # NodeLockState(lock=None, journal=(JournalEntry(run=Run(...), result="done", ...),))
    """

    lasting: ClassVar = False  # other runs can take the lock at any time, so never cache it
    statuses: ClassVar = {"lock": (FREE,), "journal": ANY}

    def command(self, last: int = 0, ids: Iterable[str] = ()) -> str:
        """Return a script that reads both files as base64, because their content is untrusted."""
        lines = "; ".join([f"tail -n {last} {JOURNAL}", *(f"grep -F {run_id} {JOURNAL}" for run_id in all_of(ids))])
        return probe.script(
            {
                "lock": f"if [ -e {LOCK} ] || [ -L {LOCK} ]; then {{ {DEAD}; }} && exit {FREE}; "
                f"[ -f {LOCK} ] && [ -r {LOCK} ] && head -c {LONGEST} {LOCK} | base64 -w0; "
                f"elif [ -e {FOLDER} ] && ! [ -x {FOLDER} ]; then exit 1; else exit {FREE}; fi",
                "journal": f"[ ! -e {JOURNAL} ] || {{ [ -r {JOURNAL} ] && {{ {lines}; }} | base64 -w0; }}",
            }
        )

    def answer(self, answers: probe.Answers) -> state.Notes:
        """Parse the lock and the journal; exit status 3 of the lock query means that there is no lock."""
        lock, journal = answers["lock"], answers["journal"]
        return state.Notes(
            state.lock(lock.text) if lock.ok else None, state.entries(journal.text) if journal.ok else None
        )
