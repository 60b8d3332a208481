"""What Apache and PHP could read before the first site got its own account, they can read afterwards."""

import os
import shutil
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from webha_node.site import migrations, writable
from webha_node.site.apps import DRUPAL
from webha_node.site.state_folders import SESSIONS_DIR, STATE_DIR
from webha_node.system.commands import wait_until
from webha_node.web.account import FENCE_MODE

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to change owners")


@pytest.fixture
def root(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A site's folder that Apache's user can enter."""
    monkeypatch.setattr(writable, "read_folders", lambda _: {"gallery": "public", "../keys": "private"})
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        yield Path(folder)


def write_file(path: Path, mode: int, user: str = "www-data") -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch()
    os.utime(path, (0, 0))
    shutil.chown(path, user, "www-data")
    path.chmod(mode)
    return path


def read_mode(path: Path) -> int:
    return path.stat().st_mode & 0o7777


def test_only_public_files_of_apaches_user_become_readable(root: Path) -> None:
    modes = {
        "sites/default/files/closed/a.jpg": (0o640, 0o644),
        "sites/default/files/b.css": (0o600, 0o604),
        "sites/default/files/withdrawn.pdf": (0o000, 0o000),
        "sites/other/files/c.jpg": (0o660, 0o664),
        "sites/.webha-writable/gallery/d.jpg": (0o640, 0o644),
        "sites/.webha-writable/_project/keys/private.key": (0o600, 0o600),
        "sites/default/config_sync/system.yml": (0o640, 0o640),
    }
    for name, (mode, _) in modes.items():
        write_file(root / name, mode)
    uploads = root / DRUPAL.uploads
    shutil.chown(uploads / "closed", "www-data")
    (uploads / "closed").chmod(0o750)
    roots_file = write_file(uploads / "notes.txt", 0o640, "root")
    (uploads / "link").symlink_to(root / "sites/default/config_sync/system.yml")
    shutil.chown(uploads / "link", "www-data", follow_symlinks=False)

    migrations.share_files(root, "drupal")

    assert {name: read_mode(root / name) for name in modes} == {name: mode for name, (_, mode) in modes.items()}
    assert (read_mode(uploads / "closed"), read_mode(roots_file)) == (0o775, 0o640)


def test_sessions_pass_to_root_and_apaches_group_but_a_symlink_is_not_followed(root: Path) -> None:
    session, elsewhere = write_file(root / SESSIONS_DIR / "sess_a", 0o600), write_file(root / "elsewhere", 0o600)
    (root / SESSIONS_DIR / "sess_link").symlink_to(elsewhere)

    migrations.share_files(root, "drupal")

    assert (session.owner(), session.group(), read_mode(session)) == ("root", "www-data", 0o660)
    assert (elsewhere.owner(), read_mode(elsewhere)) == ("www-data", 0o600)


def test_sessions_that_begin_later_are_shared_until_the_folder_is_closed_to_other_sites(root: Path) -> None:
    first = write_file(root / SESSIONS_DIR / "sess_a", 0o600)
    with ThreadPoolExecutor() as pool:
        watcher = pool.submit(migrations.share_new_sessions, root)
        try:
            assert wait_until(lambda: first.owner() == "root", 30, 0.05)
            later = write_file(root / "new", 0o600).rename(first.with_name("sess_b"))
            assert wait_until(lambda: later.owner() == "root", 30, 0.05)
        finally:
            (root / STATE_DIR).chmod(FENCE_MODE)
        watcher.result(30)
