"""What Python runs first of the archive, as its ``__main__.py``: each module is compiled once a boot, not twice at every start.

zipimport keeps no bytecode, and compiles a module once to learn its file's name and once to run it. The archive cannot bring bytecode along:
that belongs to one version of Python. What is kept here may be missing, old or unwritable; then the source is compiled.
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

# In memory: a power cut tears no file there, and a full disk does not matter.
COMPILED = Path("/run/webha/compiled")


class Importer(zipimporter):
    """Imports from the archive, by way of what was compiled before."""

    def get_filename(self, fullname: str) -> str:
        ending = "/__init__.py" if self.is_package(fullname) else ".py"
        return f"{self.archive}/{fullname.replace('.', '/')}{ending}"

    def get_code(self, fullname: str) -> CodeType:
        name, kept = self.get_filename(fullname), COMPILED / fullname
        source = self.get_data(name)
        mark = source_hash(os.fsencode(name) + source)  # another one with each version of the bytecode (PEP 552)
        with suppress(OSError, EOFError, ValueError):
            if (content := kept.read_bytes()).startswith(mark):
                code: CodeType = marshal.loads(content[len(mark) :])  # noqa: S302 (only root writes there)
                return code
        code = compile(source, name, "exec", dont_inherit=True)
        with suppress(OSError):
            _keep(kept, mark + marshal.dumps(code))
        return code


def _keep(path: Path, content: bytes) -> None:
    # Not the folder above: others read in it, and a daemon's umask would shut them out.
    COMPILED.mkdir(mode=0o700, exist_ok=True)
    new = path.with_name(f".{os.getpid()}")
    try:
        new.write_bytes(content)
        new.replace(path)
    finally:
        new.unlink(missing_ok=True)


if __name__ == "__main__":
    sys.path_hooks.insert(0, Importer)
    sys.path_importer_cache.pop(sys.path[0], None)
    sys.exit(import_module("webha_node.entry").main())
