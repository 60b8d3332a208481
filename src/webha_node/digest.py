"""A digest of a program's code, settings and systemd unit, used to decide on restarts.

A daemon records its digest when it starts. A deploy compares the record with the digest of what is on disk, and
restarts the daemon only if they differ.
"""

import json
import sys
from hashlib import sha256
from importlib import import_module
from pathlib import Path

from webha_node import PROGRAMS, values

SYSTEMD_UNIT_DIR = Path("/etc/systemd/system")
DIGEST_DIR = Path("/run/webha")


def compute_digest(program: str, unit: str) -> str:
    """Return the digest of ``program`` as it is on disk now.

    The digest covers every webha_node module that has been imported, so call this only in a process that has not
    imported another program. Raises ValuesError, OSError, and any exception from importing the program.
    """
    import_module(PROGRAMS[program])
    hasher = sha256()
    for name in sorted(module_name for module_name in sys.modules if module_name.partition(".")[0] == "webha_node"):
        hasher.update(f"{name}\n{_read_module_source(name)}\n".encode())
    hasher.update(f"{json.dumps(values.read_section(program))}\n".encode())
    hasher.update((SYSTEMD_UNIT_DIR / unit).read_bytes())
    return hasher.hexdigest()


def record_digest(program: str, unit: str) -> None:
    """Write the program's digest to the file in which a deploy looks for it."""
    DIGEST_DIR.mkdir(parents=True, exist_ok=True)
    (DIGEST_DIR / f"{unit}.sha256").write_text(f"{compute_digest(program, unit)}\n")


def _read_module_source(name: str) -> str:
    loader = getattr(sys.modules[name].__spec__, "loader", None)
    return str(loader.get_source(name)) if loader is not None else ""
