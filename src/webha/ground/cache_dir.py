"""The directory for downloads and clones on the control machine."""

import os
import time
from contextlib import suppress
from pathlib import Path

CACHE_DIR = Path(os.environ.get("XDG_CACHE_HOME", "~/.cache")).expanduser() / "pyinfra-webha"


def remove_old_files(folder: Path, pattern: str, days: float) -> None:
    """Remove the matching files that no run has written for ``days``."""
    for path in folder.glob(pattern):
        with suppress(OSError):  # another run may have been faster
            if time.time() - path.lstat().st_mtime >= days * 86400:
                path.unlink()
