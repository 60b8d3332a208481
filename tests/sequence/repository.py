"""The test's own access to the restic repository: read it, and move it into the past.

The file formats are those of restic's design document (doc/design.rst, "Keys, Encryption and MAC").
"""

import hashlib
import json
import os
import re
import subprocess
from base64 import b64decode, b64encode
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.poly1305 import Poly1305


@dataclass(frozen=True)
class Snapshot:
    """A restore point as restic lists it."""

    id: str
    site: str
    timestamp: float
    fields: dict[str, Any]


@dataclass(frozen=True)
class Repository:
    """A repository in a folder on this machine."""

    folder: Path
    password: str

    def run_restic(self, *arguments: str) -> str:
        command = ("restic", "--repo", self.folder, "--no-cache", "--no-lock", "--quiet", *arguments)
        environment = {**os.environ, "RESTIC_PASSWORD": self.password}
        return subprocess.check_output(command, env=environment, text=True, errors="replace")

    def list_points(self) -> list[Snapshot]:
        """Return the restore points of all sites, oldest first."""
        points = []
        for fields in json.loads(self.run_restic("snapshots", "--json")) or []:
            tags = " ".join(fields["tags"])
            if site := re.search(r"\bwebha(?:@(\S+))?(?: |$)", tags):
                timestamp = float(re.findall(r"\bat=(\S+)", tags)[0])
                points.append(Snapshot(fields["id"], site[1] or "main", timestamp, fields))
        return sorted(points, key=lambda point: point.timestamp)

    def read_file(self, point: Snapshot, name: str) -> str:
        return self.run_restic("dump", point.id, f"{point.fields['paths'][0]}/{name}")

    def remove_snapshots(self) -> None:
        for path in (self.folder / "snapshots").iterdir():
            path.unlink()

    def age_points(self, seconds: int) -> dict[str, str]:
        """Make all restore points older, because the clock must not change. Return their new IDs by their old ones."""
        master = json.loads(self.run_restic("cat", "masterkey"))
        key = b"".join(map(b64decode, (master["encrypt"], master["mac"]["k"], master["mac"]["r"])))
        new_ids = {}
        for point in self.list_points():
            timestamp = point.timestamp - seconds
            fields = {name: point.fields[name] for name in ("tree", "paths", "hostname")}
            fields["time"] = datetime.fromtimestamp(timestamp, UTC).isoformat()
            fields["tags"] = [f"at={timestamp:.3f}" if tag.startswith("at=") else tag for tag in point.fields["tags"]]
            new_ids[point.id] = self._store("snapshots", _encrypt(key, json.dumps(fields).encode()))
            (self.folder / "snapshots" / point.id).unlink()
        return new_ids

    def use_quick_key(self) -> None:
        """Replace the key file by one that opens at once. restic's own costs half a second in every call."""
        master, salt = self.run_restic("cat", "masterkey"), os.urandom(64)
        key = hashlib.scrypt(self.password.encode(), salt=salt, n=2, r=1, p=1, dklen=64)
        fields = {"kdf": "scrypt", "N": 2, "r": 1, "p": 1, "salt": b64encode(salt).decode()}
        fields["data"] = b64encode(_encrypt(key, master.encode())).decode()
        former_keys = list((self.folder / "keys").iterdir())
        self._store("keys", json.dumps(fields).encode())
        for path in former_keys:
            path.unlink()

    def _store(self, kind: str, content: bytes) -> str:
        name = hashlib.sha256(content).hexdigest()
        (self.folder / kind / name).write_bytes(content)
        return name


def _encrypt(key: bytes, plaintext: bytes) -> bytes:
    """Encrypt with AES-256-CTR, and authenticate with Poly1305-AES."""
    nonce = os.urandom(16)
    ciphertext = Cipher(algorithms.AES(key[:32]), modes.CTR(nonce)).encryptor().update(plaintext)
    mask = Cipher(algorithms.AES(key[32:48]), modes.CTR(nonce)).encryptor().update(bytes(16))
    return nonce + ciphertext + Poly1305.generate_tag(key[48:] + mask, ciphertext)
