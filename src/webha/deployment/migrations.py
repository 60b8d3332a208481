"""Read a deployment record that 0.6.0 or 0.7.0 wrote, on a node or in a restore point.

Such a record has retired settings, and omits three values that were the defaults then. With those values written out, a
deploy lists them as changes, other commands keep them, and ``webha pull`` writes them into the new folder.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from webha.deployment import values as flat
from webha.deployment.record import FORMAT, Record
from webha.settings.retired import FORMER_DEFAULTS, RETIRED_SETTINGS
from webha.settings.schema import Settings


def migrate_record(record: Record) -> Record:
    """Return the record with today's names and defaults."""
    if record.format >= FORMAT:
        return record
    history = {
        path: {_migrate_digest(path, digest): author for digest, author in former.items()}
        for path, former in record.history.items()
    }
    progress = {
        path: replace(entry, values=_migrate_values(entry.values, [path])) for path, entry in record.progress.items()
    }
    return replace(
        record,
        format=FORMAT,
        values=_migrate_values(record.values, list(FORMER_DEFAULTS)),
        authors=_rename_paths(record.authors),
        history=_rename_paths(history),
        pending=_rename_paths({path: _migrate_digest(path, digest) for path, digest in record.pending.items()}),
        progress=_rename_paths(progress),
    )


def _rename_paths[T](entries: Mapping[str, T]) -> dict[str, T]:
    """Return the entries under the settings' new names, without those of removed settings."""
    renamed = {}
    for path, entry in entries.items():
        key = flat.get_key(path)
        if key not in RETIRED_SETTINGS:
            renamed[path] = entry
        elif new_name := RETIRED_SETTINGS[key].new_name:
            renamed[path.removesuffix(key) + new_name] = entry
    return renamed


def _migrate_values(values: flat.Values, keys: list[str]) -> dict[str, Any]:
    """Return the values with the former default of each of ``keys`` that they lack, and without today's defaults."""
    given_keys = set(map(flat.get_key, values))
    omitted = {key: FORMER_DEFAULTS[key] for key in keys if key in FORMER_DEFAULTS and key not in given_keys}
    return {
        path: value
        for path, value in {**_rename_paths(values), **omitted}.items()
        if flat.get_key(path) not in FORMER_DEFAULTS or value != getattr(Settings, flat.get_key(path))
    }


def _migrate_digest(path: str, digest: str) -> str:
    """Return the digest that stands for the same value today."""
    if path not in FORMER_DEFAULTS:
        return digest
    if digest == flat.DEFAULT_DIGEST:
        return flat.compute_digest(FORMER_DEFAULTS, path)
    is_default_now = digest == flat.compute_digest({path: getattr(Settings, path)}, path)
    return flat.DEFAULT_DIGEST if is_default_now else digest
