"""The copies for a restore point, a restore and a copy of a site."""

import os
import shutil
from pathlib import Path
from unittest.mock import patch

import pytest

from webha_node.backup import file_restore
from webha_node.gluster.healing import LocalBrick
from webha_node.site.apps import DRUPAL, App
from webha_node.system.disk_space import NoSpaceError
from webha_node.trees.comparison import Comparison
from webha_node.trees.copying import copy_from_brick, copy_to_volume


def write_files(folder: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


def read_files(folder: Path) -> dict[str, str]:
    return {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*") if path.is_file()}


def restore_directory(files: Path, root: Path, uploads_of: App | None = None) -> None:
    """Restore as a node without a brick does."""
    with (
        patch.object(file_restore.gate, "close_gate", return_value=None),
        file_restore.plan_replacement(files, root, LocalBrick("web1", f"{root}.none", "www"), uploads_of) as plan,
    ):
        plan.apply()


def restore_path(files: Path, root: Path, path: str) -> None:
    copy_to_volume(file_restore.plan_path_restore(files, root, path, root), files, root)


def test_snapshot_has_a_file_rewritten_within_a_second_and_tolerates_a_file_that_vanishes(tmp_path):
    uploads = write_files(tmp_path / "brick/sites", {"counter": "2", "temporary": ""})
    staged = write_files(tmp_path / "stage", {"counter": "1"})
    os.utime(staged / "counter", (1000.1, 1000.1))
    os.utime(uploads / "counter", (1000.9, 1000.9))
    differences = Comparison(uploads, staged, is_source_live=True).find_differences()
    (uploads / "temporary").unlink()
    copy_from_brick(differences, uploads, staged)
    assert read_files(staged) == {"counter": "2"}


def test_restore_replaces_a_folder_by_a_file_of_the_same_name(tmp_path):
    source, target = write_files(tmp_path / "a", {"x": "file"}), write_files(tmp_path / "b", {"x/y": "folder"})
    restore_directory(source, target)
    assert read_files(target) == {"x": "file"}


@pytest.mark.parametrize("path", ["files", "files/x"])
def test_restore_of_a_path_replaces_a_changed_file_with_the_same_size_and_time(tmp_path, path):
    source, target = write_files(tmp_path / "a", {"files/x": "good"}), write_files(tmp_path / "b", {"files/x": "evil"})
    shutil.copystat(source / "files/x", target / "files/x")
    restore_path(source, target, path)
    assert read_files(target) == {"files/x": "good"}


def test_copy_of_a_site_keeps_the_targets_settings_files(tmp_path):
    names = ("default/settings.local.php", "default/local.settings.php", "default/settings/live.php", ".env")
    source = write_files(tmp_path / "a/sites", dict.fromkeys((*names, "default/files/a.txt"), "production"))
    target = write_files(tmp_path / "b/sites", dict.fromkeys(names, "staging"))
    restore_directory(source.parent, target.parent, DRUPAL)
    assert read_files(target) == dict.fromkeys(names, "staging") | {"default/files/a.txt": "production"}


def test_restore_replaces_a_file_that_was_rewritten_with_the_same_size_in_the_second_of_the_backup(tmp_path):
    source, target = write_files(tmp_path / "a", {"stock": "10"}), write_files(tmp_path / "b", {"stock": "11"})
    os.utime(source / "stock", (1000.1, 1000.1))
    os.utime(target / "stock", (1000.9, 1000.9))
    restore_directory(source, target)
    assert read_files(target) == {"stock": "10"}


def test_restore_that_does_not_fit_is_refused_before_a_file_is_deleted(tmp_path):
    source, target = write_files(tmp_path / "a", {"film": ""}), write_files(tmp_path / "b", {"live": "data"})
    os.truncate(source / "film", shutil.disk_usage(tmp_path).total)
    with pytest.raises(NoSpaceError, match="MB free, but"):
        restore_directory(source, target)
    assert read_files(target) == {"live": "data"}
