"""The record of the deployed values and of who changed them, and its three files on a node."""

import json
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field, replace
from typing import Any

from webha.deployment import values as flat
from webha.deployment.values import Values
from webha.settings.tables import FILE_KEYS
from webha_node.backup.record import DEPLOYMENT_FILE_NAME, OWNER_FILES_FILE_NAME
from webha_node.backup.repository import format_utc_time
from webha_node.system.lock import INVALID_LOCK_ERRORS, sanitize_for_display

PRIVATE_FILE_NAME = "deployment-private.json"  # unlike the other two, it is not in the restore points
FILE_NAMES = (PRIVATE_FILE_NAME, OWNER_FILES_FILE_NAME, DEPLOYMENT_FILE_NAME)  # in the order of writing
FORMAT = 2  # the first format had no number; see webha.deployment.migrations
_MAX_HISTORY = 50  # former values of one setting


@dataclass(frozen=True)
class Author:
    """The run that changed a value: its ``user@machine``, its folder and its Unix time."""

    who: str
    folder: str
    time: int

    def __str__(self) -> str:
        return f"{self.who} from {self.folder} on {format_utc_time(self.time)}"

    def has_same_folder(self, other: Author) -> bool:
        return (self.who, self.folder) == (other.who, other.folder)


@dataclass(frozen=True)
class Progress:
    """A value that only some of its steps have applied, and who ran the last of them."""

    values: Values  # empty for the default
    steps: list[str]
    author: Author
    is_in_effect: bool  # its main step is among them


History = Mapping[str, Author]  # the digest of each former value, and who replaced it; the latest is last


@dataclass(frozen=True)
class Record:
    """The cluster's deployment record. Of the nodes' copies, the one with the highest ``serial`` counts."""

    serial: int = 0
    version: str = ""
    values: Values = field(default_factory=dict)
    authors: Mapping[str, Author] = field(default_factory=dict)  # by path, also for a value that was unset
    history: Mapping[str, History] = field(default_factory=dict)  # by path, or by a secret's name
    pending: Mapping[str, str] = field(default_factory=dict)  # digests of the values that a run has begun to apply
    progress: Mapping[str, Progress] = field(default_factory=dict)  # by path
    format: int = FORMAT

    def find_replacement(self, path: str, values: Values, reader: Author) -> Author | None:
        """Return the last other folder that has changed ``path`` since it was as in ``values``, if there is one."""
        history = self.history.get(path, {})
        digest = flat.compute_digest(values, path)
        if digest not in history:
            return None
        later = list(history.values())[list(history).index(digest) :]
        return next((author for author in reversed(later) if not author.has_same_folder(reader)), None)

    def include_progress(self) -> Record:
        """Return the record with the partly applied values that are in effect. No command may take those back."""
        record = self
        for path, progress in self.progress.items():
            if progress.is_in_effect:
                values = {key: value for key, value in record.values.items() if key != path or progress.values}
                record = record.change_values({**values, **progress.values}, progress.author)
        return record

    def change_values(self, values: Values, author: Author) -> Record:
        authors = {**self.authors, **dict.fromkeys(flat.list_differences(self.values, values), author)}
        return replace(self.add_history(self.values, values, author), values=values, authors=authors)

    def add_history(self, before: Values, after: Values, author: Author) -> Record:
        """Note that ``author`` has replaced the values or secrets ``before``."""
        histories = dict(self.history)
        for path in flat.list_differences(before, after):
            old, new = flat.compute_digest(before, path), flat.compute_digest(after, path)
            history = {digest: who for digest, who in histories.get(path, {}).items() if digest not in (old, new)}
            history[old] = author
            kept = (flat.DEFAULT_DIGEST, *list(history)[-_MAX_HISTORY:])
            histories[path] = {digest: who for digest, who in history.items() if digest in kept}
        return replace(self, history=histories)


def format_files(record: Record) -> dict[str, str]:
    """Return the text of each of ``FILE_NAMES``."""
    public = {path: flat.get_public_value(record.values, path) for path in record.values}
    files = {path: value for path, value in record.values.items() if flat.has_key(path, FILE_KEYS)}
    hidden = {path: value for path, value in record.values.items() if value != public[path] and path not in files}
    documents = (
        {"hidden": hidden, "history": record.history, "pending": record.pending, "progress": record.progress},
        files,
        {
            "format": record.format,
            "serial": record.serial,
            "version": record.version,
            "values": public,
            "changed_by": record.authors,
        },
    )
    texts = [json.dumps(document, indent=1, default=asdict) + "\n" for document in documents]
    return dict(zip(FILE_NAMES, texts, strict=True))


def parse_files(texts: Mapping[str, str]) -> Record | None:
    """Return the record in the files with these names, or None if it is missing or damaged."""
    try:
        public = json.loads(texts[DEPLOYMENT_FILE_NAME])
        private = json.loads(texts.get(PRIVATE_FILE_NAME, "{}"))
        withheld = {**private.get("hidden", {}), **json.loads(texts[OWNER_FILES_FILE_NAME])}
        return Record(
            int(public["serial"]),
            sanitize_for_display(public["version"]),
            {sanitize_for_display(path): withheld.get(path, value) for path, value in public["values"].items()},
            _parse_authors(public["changed_by"]),
            {path: _parse_authors(history) for path, history in private.get("history", {}).items()},
            dict(private.get("pending", {})),
            {path: _parse_progress(entry) for path, entry in private.get("progress", {}).items()},
            int(public.get("format", 1)),
        )
    except INVALID_LOCK_ERRORS:
        return None


def select_newest(records: Iterable[Record | None]) -> Record | None:
    return max(filter(None, records), key=lambda record: record.serial, default=None)


def _parse_authors(entries: Any) -> dict[str, Author]:
    return {name: _parse_author(entry) for name, entry in entries.items()}


def _parse_author(entry: Any) -> Author:
    format_utc_time(entry["time"])  # raises an error for an impossible time
    return Author(sanitize_for_display(entry["who"]), sanitize_for_display(entry["folder"]), entry["time"])


def _parse_progress(entry: Any) -> Progress:
    return Progress(dict(entry["values"]), list(entry["steps"]), _parse_author(entry["author"]), entry["is_in_effect"])
