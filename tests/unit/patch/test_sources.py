"""Updates reach the owner's folder or repository only after they run, and never replace the owner's edits."""

import runpy
from pathlib import Path

import pytest

from tests.publishers import build_plugin, write_zip
from tests.unit.publisher import build_wordpress, write_files
from tests.unit.site.archives import prefix_names
from tests.unit.site.source.test_git import Repository
from tests.unit.site.source.test_own_code import list_files
from webha.formats.errors import ReleaseError
from webha.patch.packages import Package, hash_files
from webha.patch.pending import PendingPatch
from webha.patch.sources import FolderSource, GitSource, NewSource
from webha.settings.schema import Settings
from webha.site.source import own_code
from webha.site.source.requested import resolve_release
from webha_node.site.file_list import scan_directory

pytestmark = pytest.mark.usefixtures("private_cache")
DATA = Settings({"app": "wordpress"})
PLUGIN = "wp-content/plugins/forms"
CONTENT = prefix_names("wp-content/plugins/", build_plugin("forms", "1.0") | {"forms/old.php": ""})
SITE = build_wordpress("7.0") | CONTENT


@pytest.fixture
def patch(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    package = Package("plugin", "forms", "2.0")
    folder = write_files(tmp_path / "patch", build_plugin("forms", "2.0") | {"forms/new.php": ""})
    (folder / "forms").rename(folder / package.folder_name)
    return PendingPatch(folder, [package])


@pytest.fixture
def repository(tmp_path):
    repository = Repository(tmp_path / "code")
    write_files(repository.path, SITE)
    repository.commit("<?php")
    return repository


@pytest.fixture
def source(repository):
    return FolderSource(repository.path, DATA, "7.0")


def test_folder_changes_only_when_the_updates_are_stored_and_then_gives_the_same_release(source, patch):
    name = resolve_release(source.build_release(patch)).name
    assert set(hash_files(source.folder / PLUGIN)) == {"forms.php", "old.php"}
    patch.save()
    for _ in range(2):  # as after an interruption
        source.store(PendingPatch.read(patch.folder))
    assert set(hash_files(source.folder / PLUGIN)) == {"forms.php", "new.php"}
    assert resolve_release(own_code.pack_site(source.folder, DATA, "7.0")).name == name


def test_folder_with_undeployed_edits_is_refused(tmp_path, source):
    running = scan_directory(write_files(tmp_path / "running", SITE), {})
    write_files(source.folder, {"wp-config.php": "", "wp-content/uploads/a.png": ""})
    source.require_deployed(running)
    write_files(source.folder, {"wp-content/themes/bundled/index.php": "edited"})
    with pytest.raises(ReleaseError, match="differs from the running release, for example in wp-content/themes"):
        source.require_deployed(running)


def test_uncommitted_edit_is_kept_whether_it_comes_before_or_during_the_run(source, patch):
    source.build_release(patch)
    write_files(source.folder / PLUGIN, {"old.php": "edited"})
    with pytest.raises(ReleaseError, match="was edited meanwhile"):
        source.store(patch)
    with pytest.raises(ReleaseError, match=r"old\.php, which is not committed"):
        source.build_release(patch)
    assert (source.folder / PLUGIN / "old.php").read_text() == "edited"


def test_plugin_that_is_a_link_is_not_replaced(tmp_path, source, patch):
    (source.folder / PLUGIN).symlink_to((source.folder / PLUGIN).rename(tmp_path / "elsewhere"))
    with pytest.raises(ReleaseError, match="is a link or a git repository"):
        source.build_release(patch)


def test_composer_project_gets_the_composer_command(tmp_path):
    write_files(tmp_path, {"composer.json": '{"require": {"wpackagist-plugin/forms": "*"}}'})
    with pytest.raises(ReleaseError, match="run composer update"):
        FolderSource(tmp_path, DATA, "7.0")


def test_source_with_only_wp_content_records_the_new_version_of_the_core(tmp_path, patch, publisher):
    write_zip(publisher.folder / "release/wordpress-7.1.zip", build_wordpress("7.1") | {"wp-admin/new.php": ""})
    data = Settings({"app": "wordpress", "wordpress_downloads": publisher.url})
    source = FolderSource(write_files(tmp_path / "code", CONTENT), data, "7.0")
    patch.packages.append(Package("core", "wordpress", "7.1"))
    assert list_files(source.build_release(patch)) >= {"wp-admin/new.php", f"{PLUGIN}/new.php"}
    source.store(patch)
    assert set(hash_files(source.folder)) == {
        "wp-content/.wordpress-version",
        f"{PLUGIN}/forms.php",
        f"{PLUGIN}/new.php",
    }


def test_site_without_a_source_gets_a_folder_and_its_setting(patch):
    write_files(Path(), {"group_data/all.py": "app = 'wordpress'"})
    source = NewSource(patch, DATA, "7.0")
    write_files(source.folder, SITE)
    source.build_release(patch)
    source.store(patch)
    assert Path(runpy.run_path("group_data/all.py")["site_source"], PLUGIN, "new.php").exists()
    with pytest.raises(ReleaseError, match="site exists, but site_source does not name it"):
        NewSource(patch, DATA, "7.0")


def test_git_source_leaves_a_commit_on_top_of_the_running_one_for_the_owner_to_push(repository, patch):
    running = repository.git("rev-parse", "HEAD")
    repository.commit("<?php // not deployed yet")
    source = GitSource(
        Settings({"app": "wordpress", "site_source": repository.path.as_uri()}), "7.0", f"git-{running[:10]}-0"
    )
    assert f"{PLUGIN}/new.php" in list_files(source.build_release(patch))
    *_, clone, push, remote, branch = source.store(patch).split()
    assert repository.git("branch") == "* main"
    repository.git("-C", str(Path(clone).absolute()), push, remote, branch)
    assert repository.git("rev-parse", branch, f"{branch}^").split() == [patch.commit, running]
    assert repository.git("ls-tree", "--name-only", f"{branch}:{PLUGIN}").split() == ["forms.php", "new.php"]
