"""The interface between the steps and a cluster: the lab, or the nodes' programs on this machine."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol

from tests.sequence.model import Content, Release, Tables
from tests.sequence.repository import Repository

REFUSED = 3
CONFIRM = ("--confirm", "hacloud")


@dataclass(frozen=True)
class Result:
    """A command's exit code and output, and the arguments of the command that it names to undo it."""

    code: int
    output: str
    undo: tuple[str, ...] = ()


class Driver(Protocol):
    """A cluster with a live site and its staging site. Both begin without rows, uploads and restore points."""

    sites: Sequence[str]
    repository: Repository
    lacks_node: bool  # a node is off
    uploads_path: str  # the folder with the model's files, as ``restore --path`` takes it

    def run(self, *arguments: str) -> Result:
        """Run a ``webha`` command. The model's table NAME is called sequence_NAME."""

    def interrupt(self, fault: str, site: str, *arguments: str) -> None:
        """Run a command, and end it by a "kill" or a "power-cut" while it changes the site's data."""

    def read_advice(self, site: str) -> tuple[str, ...]:
        """Return the command that the status advises after an interruption."""

    def visit(self, site: str) -> Content | None:
        """Return what a visitor gets through the caches, or None for a 503. Fail for any other error."""

    def wait_for_content(self, site: str, expected: Content) -> Content | None:
        """Visit the site until it shows ``expected``, or until cached pages must have expired."""

    def read_tables(self, site: str) -> Tables:
        """Return the rows as the database has them."""

    def insert_row(self, site: str, table: str, row: str) -> None:
        """Write as the site does, and create the table if it is missing."""

    def drop_table(self, site: str, table: str) -> None: ...

    def empty_database(self, site: str) -> None: ...

    def write_file(self, site: str, name: str, text: str) -> None:
        """Write as the site does. An empty text deletes the file, and its folder if that is then empty."""

    def write_key(self, site: str, key: str) -> None:
        """Edit the site's own settings file on the volume."""

    def prepare_source(self, release: Release, row: str) -> tuple[str, ...]:
        """Put a release into the source, and return the options of an update.

        With a ``row``, they name a database command that inserts it into the table notes.
        """
