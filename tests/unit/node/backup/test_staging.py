"""The copies that rsync makes for a restore point, a restore and a copy of a site."""

import os
import shutil
from pathlib import Path

import pytest

from webha_node.backup import record, staging
from webha_node.backup.file_restore import restore_directory, restore_path, restore_uploads
from webha_node.backup.listing import scan_tree
from webha_node.backup.repository import BackupError
from webha_node.backup.staging import StagingArea, run_rsync
from webha_node.site.apps import DRUPAL

needs_rsync = pytest.mark.skipif(shutil.which("rsync") is None, reason="needs rsync")


def write_files(folder: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


def read_files(folder: Path) -> dict[str, str]:
    return {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*") if path.is_file()}


def test_rsync_vanished_files_error_is_ignored_when_backing_up_the_live_volume_but_fails_a_restore(
    tmp_path, monkeypatch
):
    (tmp_path / "rsync").write_text("#!/bin/sh\necho vanished >&2\nexit 24\n")
    (tmp_path / "rsync").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    run_rsync("the volume could not be copied", "a/", "b/", live=True)
    with pytest.raises(BackupError, match="the files could not be restored: vanished"):
        run_rsync("the files could not be restored", "a/", "b/")


@needs_rsync
def test_snapshot_has_a_file_rewritten_within_a_second_and_tolerates_a_file_that_vanishes(tmp_path, monkeypatch):
    uploads = write_files(tmp_path / "brick/sites", {"counter": "2", "temporary": ""})
    staged = write_files(tmp_path / "stage" / record.FILES_DIR_NAME / "sites", {"counter": "1"})
    os.utime(staged / "counter", (1000.1, 1000.1))
    os.utime(uploads / "counter", (1000.9, 1000.9))

    def scan_and_delete(*arguments):
        listing = scan_tree(*arguments)
        (uploads / "temporary").unlink()
        return listing

    monkeypatch.setattr(staging, "scan_tree", scan_and_delete)
    area = StagingArea(Path("/var/www/html/drupal"), tmp_path / "brick", "fs_ha", "drupal", "web1", tmp_path / "stage")
    area._copy_changes("sites", {})
    assert read_files(staged) == {"counter": "2"}


@needs_rsync
def test_restore_replaces_a_folder_by_a_file_of_the_same_name(tmp_path):
    source, target = write_files(tmp_path / "a", {"x": "file"}), write_files(tmp_path / "b", {"x/y": "folder"})
    restore_directory(source, target)
    assert read_files(target) == {"x": "file"}


@needs_rsync
@pytest.mark.parametrize("path", ["files", "files/x"])
def test_restore_of_a_path_replaces_a_changed_file_with_the_same_size_and_time(tmp_path, path):
    source, target = write_files(tmp_path / "a", {"files/x": "good"}), write_files(tmp_path / "b", {"files/x": "evil"})
    shutil.copystat(source / "files/x", target / "files/x")
    restore_path(source / path, target / path)
    assert read_files(target) == {"files/x": "good"}


@needs_rsync
def test_copy_of_a_site_keeps_the_targets_settings_files(tmp_path):
    names = ("default/settings.local.php", "default/local.settings.php", "default/settings/live.php", ".env")
    source = write_files(tmp_path / "a/sites", dict.fromkeys((*names, "default/files/a.txt"), "production"))
    target = write_files(tmp_path / "b/sites", dict.fromkeys(names, "staging"))
    restore_uploads(source.parent, target.parent, DRUPAL)
    assert read_files(target) == dict.fromkeys(names, "staging") | {"default/files/a.txt": "production"}
