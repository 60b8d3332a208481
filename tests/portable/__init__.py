"""A control machine without Linux's own constants and tools."""

import shutil
from pathlib import Path

_MACOS_TOOLS = ("sh", "iconv", "ssh", "git")  # those that the package uses


def build_portable_environment(directory: Path) -> dict[str, str]:
    """Return the variables for such a machine. Its few programs are linked into ``directory``."""
    directory.mkdir(exist_ok=True)
    for name in _MACOS_TOOLS:
        if (program := shutil.which(name)) and not (directory / name).exists():
            (directory / name).symlink_to(program)
    return {"PATH": str(directory), "PYTHONPATH": str(Path(__file__).parent)}
