"""The zipapp's ``__main__.py``, which caches bytecode so that each module is compiled once per boot.

zipimport caches no bytecode, and compiles a module twice at every start: once to find its file name and once to run it.
The archive cannot include bytecode, because bytecode is specific to one Python version. If the cache is missing,
outdated or not writable, the source is compiled.
"""

import marshal
import os
import sys
from contextlib import suppress
from importlib import import_module
from importlib.util import source_hash
from pathlib import Path
from types import CodeType
from zipimport import zipimporter

# The cache is in memory, where a power cut cannot corrupt a file and a full disk does not matter.
BYTECODE_CACHE_DIR = Path("/run/webha/compiled")


class CachingZipImporter(zipimporter):
    """A zip importer that reuses cached bytecode."""

    def get_filename(self, fullname: str) -> str:
        suffix = "/__init__.py" if self.is_package(fullname) else ".py"
        return f"{self.archive}/{fullname.replace('.', '/')}{suffix}"

    def get_code(self, fullname: str) -> CodeType:
        filename, cache_path = self.get_filename(fullname), BYTECODE_CACHE_DIR / fullname
        source = self.get_data(filename)
        source_digest = source_hash(os.fsencode(filename) + source)  # Differs between bytecode versions (PEP 552).
        with suppress(OSError, EOFError, ValueError):
            if (content := cache_path.read_bytes()).startswith(source_digest):
                code: CodeType = marshal.loads(content[len(source_digest) :])  # noqa: S302 (only root writes there)
                return code
        code = compile(source, filename, "exec", dont_inherit=True)
        with suppress(OSError):
            _write_cache_file(cache_path, source_digest + marshal.dumps(code))
        return code


def _write_cache_file(path: Path, content: bytes) -> None:
    # Do not create the parent directory: other users read from it, and a daemon's umask would lock them out.
    BYTECODE_CACHE_DIR.mkdir(mode=0o700, exist_ok=True)
    temp_path = path.with_name(f".{os.getpid()}")
    try:
        temp_path.write_bytes(content)
        temp_path.replace(path)
    finally:
        temp_path.unlink(missing_ok=True)


if __name__ == "__main__":
    sys.path_hooks.insert(0, CachingZipImporter)
    sys.path_importer_cache.pop(sys.path[0], None)
    sys.exit(import_module("webha_node.entry").main())
