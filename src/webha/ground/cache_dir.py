"""The directory for downloads and clones on the control machine."""

import os
import shutil
import time
from contextlib import suppress
from pathlib import Path

CACHE_DIR = Path(os.environ.get("XDG_CACHE_HOME", "~/.cache")).expanduser() / "pyinfra-webha"


def remove_old_files(folder: Path, pattern: str, days: float) -> None:
    """Remove the matching files and folders that no run has written for ``days``."""
    for path in folder.glob(pattern):
        with suppress(OSError):  # another run may have been faster
            if time.time() - path.lstat().st_mtime < days * 86400:
                continue
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            else:
                path.unlink()
