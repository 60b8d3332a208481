"""The updates that a run is applying. They stay in the cache until the source has them, in case the run is killed."""

import json
import shutil
from dataclasses import asdict, dataclass, field
from pathlib import Path

from webha.ground.atomic_file import write_atomically
from webha.patch.packages import Edit, Package

_FILE_NAME = "pending.json"


@dataclass
class PendingPatch:
    """The accepted packages, which are unpacked in ``folder``, and the release that has them."""

    folder: Path
    packages: list[Package] = field(default_factory=list)
    release: str = ""
    commit: str = ""  # for a source in git
    checksums: dict[str, dict[str, str]] = field(default_factory=dict)  # of the source's paths that will be replaced

    @classmethod
    def read(cls, folder: Path) -> PendingPatch:
        """Return the stored patch, or an empty one."""
        try:
            fields = json.loads((folder / _FILE_NAME).read_text(encoding="utf-8"))
            packages = [(Edit if "paths" in entry else Package)(**entry) for entry in fields["packages"]]
            return cls(**fields | {"folder": folder, "packages": packages})
        except OSError, ValueError, KeyError, TypeError:
            return cls(folder)

    def save(self) -> None:
        with write_atomically(self.folder / _FILE_NAME) as path:
            path.write_text(json.dumps(asdict(self), default=str))

    def discard(self) -> None:
        (self.folder / _FILE_NAME).unlink(missing_ok=True)
        shutil.rmtree(self.folder, ignore_errors=True)
