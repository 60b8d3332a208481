"""Shell scripts that are stored as files, in ``src/webha/LAYER/scripts/``, where shellcheck reads them.

A file starts with a comment that says what it does and declares its variables::

    #!/bin/sh
    # Print the size of MariaDB's data directory.
    # $DATADIR: the directory
    du -s "$DATADIR"
"""

import re
from functools import cache
from pathlib import Path
from shlex import quote

_PACKAGE_DIR = Path(__file__).parents[1]
_HEADER = re.compile(r"(?:#.*\n)*\n*")
_DECLARATION = re.compile(r"^# \$([A-Z][A-Z0-9_]*):", re.MULTILINE)


def load_script(name: str, /, **variables: object) -> str:
    """Return the script ``LAYER/NAME`` as shell text, with assignments of ``variables`` in place of its header.

    The values are quoted. Raise TypeError unless they are exactly those that the header declares.
    """
    declared, body = _read_script(name)
    if variables.keys() != declared:
        raise TypeError(f"the script {name} takes the variables {sorted(declared)}, but got {sorted(variables)}")
    return "".join(f"{variable}={quote(str(value))}\n" for variable, value in variables.items()) + body


@cache
def _read_script(name: str) -> tuple[frozenset[str], str]:
    layer, _, stem = name.rpartition("/")
    text = (_PACKAGE_DIR / layer / "scripts" / f"{stem}.sh").read_text(encoding="utf-8")
    body = _HEADER.sub("", text, count=1)
    return frozenset(_DECLARATION.findall(text.removesuffix(body))), body.rstrip("\n")
