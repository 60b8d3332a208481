"""Parsers for a Galera node's replication position, from grastate.dat or from InnoDB recovery."""

import re
from typing import NamedTuple

NO_HISTORY_UUID = "00000000-0000-0000-0000-000000000000"
RECOVERY_COMMAND = ("runuser", "-u", "mysql", "--", "/usr/bin/galera_recovery")  # prints the start position
TRANSFER_FILES = frozenset({"sst_in_progress", ".sst", "rsync_sst.conf"})  # exist while a full copy is received


class Grastate(NamedTuple):
    """The contents of /var/lib/mysql/grastate.dat: a data directory's cluster and position.

    A ``seqno`` of -1 means that the position was not saved.
    """

    uuid: str
    seqno: int
    safe_to_bootstrap: bool

    @property
    def has_history(self) -> bool:
        """True if the data directory has ever been part of a cluster."""
        return self.uuid != NO_HISTORY_UUID


def parse_grastate(text: str) -> Grastate:
    """Parse grastate.dat, and raise ValueError if it lacks the UUID or a valid seqno."""
    values = dict(re.findall(r"^(\w+):[ \t]*(\S+)", text, re.MULTILINE))
    try:
        return Grastate(values["uuid"].lower(), int(values["seqno"]), values.get("safe_to_bootstrap") == "1")
    except (KeyError, ValueError) as error:
        raise ValueError(f"grastate.dat is damaged ({error}): {text!r}") from error


def parse_start_position(text: str) -> tuple[str, int] | None:
    """Return the UUID and seqno from ``wsrep_start_position=UUID:SEQNO``, or None if it is absent.

    galera_recovery prints this option, and Debian's unit passes it on to mariadbd.
    """
    match = re.search(r"wsrep_start_position=([0-9a-fA-F-]{36}):(\d+)", text)
    return (match[1].lower(), int(match[2])) if match else None
