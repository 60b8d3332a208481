"""A node whose copy of the release was changed by hand gets the release's files back, and loses nothing."""

import os
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from webha_node.site import change, code_repair, layout, local_releases, web_server, webroot

from .test_local_releases import LOCAL, add_release
from .volume import OLD, FakeSite, create_volume


@pytest.fixture
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(code_repair, "SET_ASIDE_DIR", tmp_path / "changed-code")
    monkeypatch.setattr(web_server, "reload_with_current_release", webroot.update_document_root)
    (tmp_path / "www").mkdir()
    root = create_volume(tmp_path / "www")
    add_release(root)
    change.change_release(FakeSite(root, updates=0), LOCAL, OLD, lambda _: None)
    webroot.update_document_root(root)
    time.sleep(0.02)  # file times advance in ticks
    return root


def list_changed_files(root: Path) -> bytes:
    script = code_repair.build_changed_files_script(str(root))
    return subprocess.run(("sh", "-c", script), capture_output=True, check=False).stdout


def test_site_code_repair_stops_listing_a_file_as_modified_if_its_content_matches_the_original(root: Path) -> None:
    file = layout.get_release_dir(root, LOCAL) / "index.php"
    file.write_bytes(file.read_bytes())
    assert list_changed_files(root)
    assert code_repair.repair_current_release(root) is None
    assert not list_changed_files(root)


def test_site_code_repair_moves_edited_and_added_files_aside_and_restores_the_originals(root: Path) -> None:
    release_dir, served = layout.get_release_dir(root, LOCAL), webroot.get_document_root()
    originals = {name: (served / name).read_bytes() for name in ("index.php", "core/lib/Drupal.php")}
    (release_dir / "core/lib/Drupal.php").write_text("edited")
    (release_dir / os.fsdecode(b"core/odd\n\xff.php")).write_text("added")
    (served / "index.php").unlink()  # as sed -i does
    (served / "index.php").write_text("replaced")
    folder = code_repair.repair_current_release(root)
    assert folder is not None
    assert {path.read_text() for path in folder.rglob("*") if path.is_file()} == {"edited", "added", "replaced"}
    assert {name: (served / name).read_bytes() for name in originals} == originals
    assert not list_changed_files(root)
    assert local_releases.is_on_local_disk(root, LOCAL)


def test_site_code_repair_restores_a_renamed_file_and_removes_an_added_modules_folder(root: Path) -> None:
    release_dir = layout.get_release_dir(root, LOCAL)
    before = sorted(release_dir.rglob("*"))
    (release_dir / "core/lib/Drupal.php").rename(release_dir / "core/Drupal.php.bak")
    shutil.rmtree(release_dir / "core/lib")
    (release_dir / "modules/mine/src").mkdir(parents=True)
    (release_dir / "modules/mine/src/Mine.php").touch()
    code_repair.repair_current_release(root)
    assert sorted(release_dir.rglob("*")) == before
    assert not list_changed_files(root)


def test_site_code_repair_fails_and_keeps_edited_files_if_the_original_archive_is_missing(root: Path) -> None:
    file = layout.get_release_dir(root, LOCAL) / "index.php"
    file.write_text("edited")
    local_releases.get_archive_path(root, LOCAL).unlink()
    with pytest.raises(layout.LayoutError, match="cannot be repaired"):
        code_repair.repair_current_release(root)
    assert file.read_text() == "edited"
