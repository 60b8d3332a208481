"""The package ``webha_node`` as a single executable zip file.

The build is reproducible: the same sources give the same bytes, whoever builds them and when.
"""

import io
import zipfile
from functools import cache
from pathlib import Path

import webha_node
from webha.ground.manifest import MANAGED_HEADER
from webha.ground.version import get_package_version

_SHEBANG_HEADER = (
    f"#!/usr/bin/python3\n# {MANAGED_HEADER}: its programs on the nodes, "
    "a zipapp of the package webha_node (unzip -l shows it).\n"
)
VERSION_PREFIX = "# Version: "  # begins the third line
_ZIP_EPOCH = (1980, 1, 1, 0, 0, 0)  # the earliest time that the zip format can store


@cache
def build_zipapp() -> bytes:
    """Return the bytes of the ``webha_node`` zipapp.

    The standard library's ``zipapp`` is not used because it records the files' modification times. The files are stored
    uncompressed because the output of zlib differs between versions.
    """
    root = Path(webha_node.__file__).parent
    sources = {f"webha_node/{path.relative_to(root).as_posix()}": path.read_bytes() for path in root.rglob("*.py")}
    sources["__main__.py"] = sources.pop("webha_node/launcher.py")
    buffer = io.BytesIO()
    buffer.write(f"{_SHEBANG_HEADER}{VERSION_PREFIX}{get_package_version()}\n".encode())
    with zipfile.ZipFile(buffer, "w") as zip_file:
        for name, content in sorted(sources.items()):
            entry = zipfile.ZipInfo(name, _ZIP_EPOCH)
            entry.create_system, entry.external_attr = 3, 0o644 << 16
            zip_file.writestr(entry, content)
    return buffer.getvalue()
