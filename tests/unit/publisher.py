"""Fixtures for tests that download from the stand-in for the publishers, or that fill the cache."""

import sys
import threading
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.publishers import create_server
from webha.ground.cache_dir import CACHE_DIR


@dataclass(frozen=True)
class Publisher:
    folder: Path
    url: str


@pytest.fixture
def publisher(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Publisher]:
    folder = tmp_path / "published"
    folder.mkdir()
    monkeypatch.setenv("SSL_CERT_FILE", str(folder / "ca.crt"))
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with create_server("127.0.0.1", 0, folder) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield Publisher(folder, f"https://127.0.0.1:{server.server_port}")
        server.shutdown()


@pytest.fixture
def private_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, module in list(sys.modules.items()):
        if name.startswith("webha.") and vars(module).get("CACHE_DIR") == CACHE_DIR:
            monkeypatch.setattr(module, "CACHE_DIR", tmp_path / "cache")


def build_wordpress(version: str) -> dict[str, str]:
    """Return the files by which WordPress is recognised."""
    names = ("index.php", "wp-load.php", "wp-settings.php", "wp-admin/index.php", "wp-content/themes/bundled/index.php")
    return dict.fromkeys(names, "<?php") | {"wp-includes/version.php": f"<?php\n$wp_version = '{version}';\n"}


def write_files(folder: Path, files: Mapping[str, str]) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder
