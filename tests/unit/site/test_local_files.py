"""Detection of site folders that exist on only one node, with the real shell script."""

import os
import subprocess
import time

import pytest

from webha.ground.problem import list_messages
from webha.site import local_files
from webha_node.site import layout


@pytest.fixture
def site(tmp_path):
    """Create a docroot, the served folder of links and a second disk; return a function that runs the search."""
    root, served, disk = tmp_path / "volume", tmp_path / "www", tmp_path / "disk"
    for folder in (root / "sites/default/files", served, disk):
        folder.mkdir(parents=True)
    (served / "sites").symlink_to(root / "sites")

    def find_local_paths():
        command = local_files.build_local_paths_script(str(root), str(served))
        result = subprocess.run(["sh", "-c", command], capture_output=True, text=True, timeout=20, check=True)
        return local_files.parse_local_paths(result.stdout)

    find_local_paths.root, find_local_paths.served, find_local_paths.disk, find_local_paths.default = (
        root,
        served,
        disk,
        root / "sites/default",
    )
    return find_local_paths


def test_upload_paths_on_the_shared_volume_are_not_reported_as_node_local(site):
    (site.default / "settings.php").write_text(
        "$settings['file_private_path'] = 'sites/default/private';\n"
        f"$settings['file_public_path'] = '{site.default}/files';\n"
        "# $settings['file_private_path'] = '/srv/private';\n"
        "$settings['file_private_path'] = $app_root . '/../private';\n"
    )
    (site.default / "private").symlink_to("files")
    assert site() == ()


def test_uploads_symlinked_to_a_local_disk_are_reported_with_a_command_that_moves_them_back(site):
    (site.default / "files").rmdir()
    (site.default / "files").symlink_to(site.disk)
    (local_path,) = site()
    assert (local_path.kind, local_path.where, local_path.leads) == ("link", "sites/default/files", str(site.disk))
    (site.disk / "a.jpg").write_text("x")
    (line,) = list_messages(local_files.describe_local_paths((local_path,), str(site.root)))
    subprocess.run(["sh", "-euc", line.rpartition(", ")[2]], check=True)
    assert site() == ()
    assert (site.default / "files/a.jpg").read_text() == "x"


@pytest.mark.parametrize("quote", ["'", '"'])
@pytest.mark.parametrize(("path", "target"), [("{}/private", "disk/private"), ("../private", "private")])
def test_drupal_private_files_path_outside_the_shared_volume_is_reported(site, tmp_path, path, target, quote):
    configured = path.format(site.disk)
    (site.default / "settings.local.php").write_text(
        f"<?php\n  $settings[{quote}file_private_path{quote}] = {quote}{configured}{quote}; // outside\n"
    )
    (local_path,) = site()
    assert (local_path.kind, local_path.leads) == ("file_private_path", str(tmp_path / target))
    (line,) = list_messages(local_files.describe_local_paths((local_path,), str(site.root)))
    assert "'sites/default/private' in" in line


@pytest.fixture
def release(site, monkeypatch):
    """The folder of the current release, whose only file is a day old."""
    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", site.disk)
    folder = site.disk / "1.0-local"
    folder.mkdir()
    write_old_file(folder / "index.php")
    (site.disk / "1.0-local.json").write_text("{}")
    (site.root / layout.CURRENT_LINK).symlink_to(folder)
    time.sleep(0.02)  # longer than the resolution of file times
    return folder


def write_old_file(path, age=86400):
    path.write_text("x")
    os.utime(path, (time.time() - age,) * 2)


def test_file_copied_by_hand_into_the_deployed_site_code_is_detected_despite_its_old_mtime(site, release):
    assert site() == ()
    write_old_file(release / "patch.php")
    assert [(local_path.kind, local_path.leads) for local_path in site()] == [("code", str(release / "patch.php"))]


def test_site_code_on_a_cloned_disk_is_not_reported_as_modified_until_it_is_edited(site, release):
    write_old_file(site.disk / "1.0-local.json", age=3600)
    time.sleep(0.02)
    write_old_file(release / "index.php")
    assert site() == ()
    (release / "index.php").write_text("edited")
    assert [local_path.kind for local_path in site()] == ["code"]
