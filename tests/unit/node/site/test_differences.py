"""Releases that are sent, stored and unpacked as a difference, from a project folder to the nodes' disks."""

import json
import os
import shutil
import subprocess
import tarfile
import time
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from webha.formats.normalized_tar import normalize_archive
from webha.site.source.archive import find_application_root
from webha.site.source.composer import pack_project
from webha.site.source.difference import pack_difference
from webha_node.site import code_repair, file_list, layout, local_releases, release_store, web_server, writable
from webha_node.site.apps import PHP

BULK = os.urandom(200_000)  # keeps small changes below the share at which a full archive is written


class Cluster:
    """A project folder, a volume and the nodes' disks, of which one is in use at a time."""

    def __init__(self, home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.home, self.node, self.count = home, "web1", 0
        self.project, self.root = home / "project", home / "volume"
        (self.root / layout.RELEASES_DIR).mkdir(parents=True)
        self.write({"index.php": "first", "lib/a.php": "a", "lib/bulk": BULK})
        monkeypatch.setattr(web_server, "reload_with_current_release", lambda _: None)
        monkeypatch.setattr(code_repair, "SET_ASIDE_DIR", home / "aside")
        monkeypatch.setattr(writable, "CONFIG_PATH", home / "writable.json")
        monkeypatch.setattr(local_releases.files, "sync_file_system", lambda _: None)
        monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", home / "disk")

    def use_node(self, name: str) -> None:
        if layout.LOCAL_RELEASES_DIR.exists():
            layout.LOCAL_RELEASES_DIR.rename(self.home / self.node)
        if (self.home / name).exists():
            (self.home / name).rename(layout.LOCAL_RELEASES_DIR)
        self.node = name

    def write(self, files: dict[str, str | bytes]) -> None:
        for name, content in files.items():
            (self.project / name).parent.mkdir(parents=True, exist_ok=True)
            (self.project / name).write_bytes(content.encode() if isinstance(content, str) else content)

    def pack(self, source: Path | None = None) -> tuple[Path, str]:
        """Return the file that the control machine would send, and its base."""
        contents = find_application_root(source or pack_project(self.project, self.home / "cache", PHP), PHP)
        base = layout.get_current_release(self.root) or ""
        if base_files := file_list.read_list(local_releases.get_list_path(self.root, base)):
            pack_difference(contents, (), base_files, self.home / "sent.tar")
            return self.home / "sent.tar", base
        return normalize_archive(contents, self.home, "sent.tar"), ""

    def deploy(self, source: Path | None = None) -> str:
        self.count += 1
        release, (archive, base) = f"r{self.count}-local", self.pack(source)
        release_store.add_release(self.root, archive, release, {}, base)
        layout.switch_release(self.root, release)
        return release

    def read(self, release: str) -> dict[str, tuple[int, bytes | str]]:
        tree = read_tree(layout.get_release_dir(self.root, release))
        return {name: entry for name, entry in tree.items() if name not in PHP.links}

    def list_changed_files(self) -> bytes:
        script = code_repair.build_changed_files_script(str(self.root))
        return subprocess.run(["sh", "-c", script], capture_output=True, check=False).stdout

    def get_path(self, release: str, name: str) -> Path:
        return layout.get_release_dir(self.root, release) / name


def read_tree(top: Path) -> dict[str, tuple[int, bytes | str]]:
    return {
        str(path.relative_to(top)): (
            path.lstat().st_mode,
            str(path.readlink()) if path.is_symlink() else path.read_bytes() if path.is_file() else "",
        )
        for path in top.rglob("*")
    }


def wait_for_next_timestamp() -> None:
    time.sleep(0.02)


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    return Cluster(tmp_path, monkeypatch)


def test_site_update_sends_only_the_changed_file_and_shares_the_others_with_the_previous_release(cluster):
    first = cluster.deploy()
    cluster.write({"index.php": "second"})
    with tarfile.open(cluster.pack()[0]) as archive:
        assert archive.getnames() == ["site/index.php", f"site/{file_list.UPLOADED_NAME}"]
    second = cluster.deploy()
    assert cluster.read(second) == read_tree(cluster.project)
    assert cluster.get_path(first, "index.php").read_text() == "first"
    assert cluster.get_path(first, "lib/bulk").samefile(cluster.get_path(second, "lib/bulk"))
    changes, full = local_releases.list_archives(cluster.root, second)
    assert changes.stat().st_size < 1000
    assert full.samefile(local_releases.get_archive_path(cluster.root, first))


def test_release_whose_local_files_and_marker_are_empty_is_unpacked_again(cluster):
    cluster.deploy()
    cluster.write({"index.php": "second"})
    release = cluster.deploy()
    layout.replace_symlink(layout.LOCAL_RELEASES_DIR / "www", release)
    for suffix in ("/index.php", file_list.SUFFIX, ".json"):
        (layout.LOCAL_RELEASES_DIR / f"{release}{suffix}").write_bytes(b"")
    local_releases.ensure_local_copy(cluster.root, release)
    assert cluster.read(release) == read_tree(cluster.project)


def test_site_update_from_a_tar_archive_also_sends_only_the_changed_file(cluster):
    cluster.deploy()
    cluster.write({"lib/a.php": "b"})
    source = Path(shutil.make_archive(str(cluster.home / "source"), "gztar", cluster.home, "project"))
    assert cluster.pack(source)[0].stat().st_size < 1000
    assert cluster.read(cluster.deploy(source)) == read_tree(cluster.project)


NAMES = st.sampled_from(["a", "b", "a/x", "a/y", "b/c/d", "-n", "two words", "line\nbreak", "ñ", "back\\slash"])
EDITS = st.lists(st.tuples(NAMES, st.sampled_from(["1", "2", "executable", "link", "folder", "delete"])), max_size=4)


def apply_edit(project: Path, name: str, action: str) -> None:
    path = project / name
    for obstacle in (*reversed(Path(name).parents[:-1]), Path(name)):
        if (project / obstacle).is_symlink() or (project / obstacle).is_file():
            (project / obstacle).unlink()
    shutil.rmtree(path, ignore_errors=True)
    path.parent.mkdir(parents=True, exist_ok=True)
    if action == "link":
        path.symlink_to(os.path.relpath(project / "index.php", path.parent))
    elif action == "folder":
        path.mkdir()
    elif action != "delete":
        path.write_text(action.replace("executable", "1"))
        path.chmod(0o755 if action == "executable" else 0o644)


@settings(max_examples=20, derandomize=True, deadline=None)
@given(st.lists(EDITS, min_size=2, max_size=4))
def test_every_node_gets_the_projects_exact_files_after_any_edits_even_if_older_releases_are_gone(
    tmp_path_factory, steps
):
    with pytest.MonkeyPatch.context() as monkeypatch:
        cluster = Cluster(tmp_path_factory.mktemp("edits"), monkeypatch)
        releases = [cluster.deploy()]
        cluster.use_node("returning")
        local_releases.ensure_local_copy(cluster.root, releases[0])
        for edits in steps:
            for edit in edits:
                apply_edit(cluster.project, *edit)
            cluster.use_node("web1")
            releases.append(cluster.deploy())
            release_store.remove_release(cluster.root, releases[-2])
            cluster.use_node("web2")
            local_releases.ensure_local_copy(cluster.root, releases[-1])
        for node in ("web1", "web2", "returning", "new"):
            cluster.use_node(node)
            local_releases.ensure_local_copy(cluster.root, releases[-1])
            assert cluster.read(releases[-1]) == read_tree(cluster.project), node
            assert local_releases.is_on_local_disk(cluster.root, releases[-1])


def test_site_release_stored_by_version_0_4_is_unpacked_and_its_successor_is_sent_in_full(cluster):
    first = cluster.deploy()
    local_releases.get_list_path(cluster.root, first).unlink()
    cluster.use_node("new")
    local_releases.ensure_local_copy(cluster.root, first)
    assert cluster.read(first) == read_tree(cluster.project)
    assert cluster.pack()[1] == ""
    second = cluster.deploy()
    assert cluster.pack()[1] == second


def test_site_release_with_many_changes_gets_a_full_archive_of_its_own(cluster):
    cluster.deploy()
    cluster.write({"lib/bulk": BULK[::-1]})
    second = cluster.deploy()
    assert local_releases.list_archives(cluster.root, second) == [local_releases.get_archive_path(cluster.root, second)]
    cluster.use_node("new")
    local_releases.ensure_local_copy(cluster.root, second)
    assert cluster.read(second) == read_tree(cluster.project)


def test_file_edited_on_a_node_does_not_reach_the_next_site_release(cluster):
    first = cluster.deploy()
    wait_for_next_timestamp()
    cluster.get_path(first, "lib/a.php").write_text("edited")
    cluster.write({"index.php": "second"})
    assert cluster.read(cluster.deploy()) == read_tree(cluster.project)
    layout.switch_release(cluster.root, first)
    assert b"lib/a.php" in cluster.list_changed_files()


def test_adding_and_removing_site_releases_does_not_make_the_others_look_edited(cluster):
    releases = []
    for number in range(3):
        wait_for_next_timestamp()
        cluster.write({"index.php": str(number)})
        releases.append(cluster.deploy())
    wait_for_next_timestamp()
    release_store.remove_release(cluster.root, releases[0])
    for release in releases[1:]:
        layout.switch_release(cluster.root, release)
        assert cluster.list_changed_files() == b""


def test_code_repair_leaves_files_alone_whose_timestamp_changed_but_not_their_content(cluster):
    release = cluster.deploy()
    wait_for_next_timestamp()
    (cluster.home / "link").hardlink_to(cluster.get_path(release, "lib/bulk"))
    assert cluster.list_changed_files()
    assert code_repair.repair_current_release(cluster.root) is None
    assert cluster.list_changed_files() == b""
    assert cluster.get_path(release, "lib/bulk").samefile(cluster.home / "link")


def test_code_repair_restores_files_from_both_archives_but_none_that_the_update_deleted(cluster):
    cluster.write({"deleted.php": "old"})
    cluster.deploy()
    (cluster.project / "deleted.php").unlink()
    cluster.write({"index.php": "second"})
    release = cluster.deploy()
    wait_for_next_timestamp()
    for name in ("index.php", "lib/a.php", "added.php"):
        cluster.get_path(release, name).write_text("edited")
    assert code_repair.repair_current_release(cluster.root) is not None
    assert cluster.read(release) == read_tree(cluster.project)


def test_code_inside_a_writable_folder_comes_from_the_release_and_not_from_what_the_site_wrote(cluster):
    cluster.write({"cache/index.php": "shipped"})
    first = cluster.deploy()
    writable.CONFIG_PATH.write_text(json.dumps({"folders": {"cache": "cache"}}))
    on_volume = cluster.root / writable.get_volume_path(PHP, "cache", "cache")
    on_volume.mkdir(parents=True)
    (on_volume / "index.php").write_text("written")
    writable.link_folders(cluster.root, first)
    local_releases.get_archive_path(cluster.root, first).write_bytes(BULK)  # it must not be needed
    assert cluster.read(cluster.deploy()) == read_tree(cluster.project)


def test_damaged_archive_of_changes_is_rejected_and_leaves_no_site_release_on_the_node(cluster):
    cluster.deploy()
    cluster.write({"index.php": "second"})
    release = cluster.deploy()
    cluster.get_path(release, "index.php").write_text("forged")
    changes = local_releases.list_archives(cluster.root, release)[0]
    subprocess.run(["tar", "-czf", changes, "-C", layout.LOCAL_RELEASES_DIR, f"{release}/index.php"], check=True)
    cluster.use_node("new")
    with pytest.raises(layout.LayoutError, match=r"index\.php is missing from .* or has another checksum"):
        local_releases.ensure_local_copy(cluster.root, release)
    assert [path.name for path in layout.LOCAL_RELEASES_DIR.iterdir()] == [".lock"]


@pytest.mark.parametrize("path", ["../outside", "/etc/passwd", "a/../../b"])
def test_list_of_files_with_a_path_outside_the_site_release_is_rejected(path):
    with pytest.raises(layout.LayoutError, match="is outside the release"):
        file_list.decode_list(file_list.encode_list({path: file_list.Entry(0o100644, "0")}))


def test_list_of_files_from_a_later_storage_format_is_rejected_with_advice_to_upgrade(monkeypatch):
    with monkeypatch.context() as later:
        later.setattr(file_list, "FORMAT", file_list.FORMAT + 1)
        encoded = file_list.encode_list({})
    with pytest.raises(layout.LayoutError, match="upgrade pyinfra-webha"):
        file_list.decode_list(encoded)


def test_site_update_that_fills_the_volume_leaves_nothing_behind_and_the_running_release_unchanged(
    cluster, monkeypatch
):
    cluster.deploy()
    before = sorted(layout.LOCAL_RELEASES_DIR.iterdir())
    cluster.write({"index.php": "second"})
    wait_for_next_timestamp()
    monkeypatch.setattr(local_releases, "PACK_COMMAND", ("false",))
    with pytest.raises(layout.LayoutError):
        cluster.deploy()
    assert sorted(layout.LOCAL_RELEASES_DIR.iterdir()) == before
    assert cluster.list_changed_files() == b""


def test_next_site_update_removes_what_a_killed_one_left_on_the_disk_and_the_volume(cluster):
    cluster.deploy()
    on_disk = [layout.LOCAL_RELEASES_DIR / name for name in (".unpacked-x.part", "killed-local")]
    on_volume = [cluster.root / layout.RELEASES_DIR / name for name in ("killed-local.tar.gz", ".a-local.tar.gz.part")]
    for path in on_disk:
        path.mkdir()
    for path in on_volume:
        path.touch()
    cluster.deploy()
    assert [path for path in (*on_disk, *on_volume) if path.exists()] == []
