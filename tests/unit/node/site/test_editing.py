"""An editable site's working copy becomes a release, and nothing else that the site writes there does."""

import getpass
import os
import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.publishers import build_plugin
from tests.unit.publisher import build_wordpress, write_files
from tests.unit.site.archives import prefix_names
from webha.patch.packages import hash_files
from webha_node.site import journal, layout, local_releases, release_store, web_server, webroot
from webha_node.site.editing import program, record, saving, working_copy
from webha_node.system.refusal import ChangeError, ChangeRefusedError

FIRST, PLUGINS = "7.0-first-local", "wp-content/plugins"
SITE = build_wordpress("7.0") | prefix_names(f"{PLUGINS}/", build_plugin("forms", "1.0") | {"forms/.gitignore": "a"})


@pytest.fixture
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The folder of a site that runs ``SITE``."""
    monkeypatch.setattr(working_copy, "find_account", lambda _root: SimpleNamespace(user=getpass.getuser()))
    monkeypatch.setattr(working_copy, "CHECKSUMS_FILE", tmp_path / "checksums")
    monkeypatch.setattr(program, "CHANGING_FILE", tmp_path / "changing")
    monkeypatch.setattr(web_server, "SERVED_RELEASE_FILE", tmp_path / "served")
    monkeypatch.setattr(layout, "get_working_copy_stamp", lambda _root: tmp_path / "stamp")
    folder = tmp_path / "volume"
    (folder / layout.RELEASES_DIR).mkdir(parents=True)
    write_files(tmp_path / "source/site", SITE)
    archive = shutil.make_archive(str(tmp_path / "site"), "tar", tmp_path / "source", "site")
    release_store.add_release(folder, Path(archive), FIRST, {"app": "wordpress"})
    layout.switch_release(folder, FIRST)
    webroot.update_document_root(folder)
    return folder


@pytest.fixture
def session(root: Path) -> program.Session:
    session = program.Session(root)
    session.begin()
    return session


@pytest.fixture
def code(root: Path, session: program.Session) -> Path:  # noqa: ARG001 (needed before)
    return layout.get_working_copy(root)


def get_release_dir(root: Path) -> Path:
    return layout.get_release_dir(root, layout.get_current_release(root) or "")


def list_edits(root: Path) -> list[str]:
    return sorted(record.read_edits(root, layout.get_current_release(root)))


def test_saved_change_can_be_built_on_another_node_and_rolled_back(root, session, code, disk):
    write_files(code / PLUGINS, build_plugin("shop", "2.0"))
    shutil.rmtree(code / PLUGINS / "forms")
    session.save()
    expected = hash_files(code)
    assert list_edits(root) == [f"{PLUGINS}/forms", f"{PLUGINS}/shop"]
    assert journal.read_entry(root).old == FIRST
    shutil.rmtree(disk)
    local_releases.fetch_if_missing(root, layout.get_current_release(root))
    assert hash_files(get_release_dir(root)) == expected
    assert (get_release_dir(root) / "wp-content/uploads").is_symlink()


def test_change_that_is_taken_back_needs_no_promotion(root, session, code):
    write_files(code / PLUGINS, build_plugin("shop", "2.0"))
    session.save()
    with pytest.raises(ChangeRefusedError, match="would discard what was changed in the wp-admin of main: shop"):
        record.require_no_edits(root)
    shutil.rmtree(code / PLUGINS / "shop")
    session.save()
    assert list_edits(root) == []


def test_unfinished_change_is_not_saved_with_the_next_one(root, session, code):
    (code / PLUGINS / "forms/forms.php").write_text("half")
    write_files(code / PLUGINS, {"half/a.php": "", ".maintenance": ""})
    session = program.Session(root)  # the former one was killed
    session.begin()
    write_files(code / PLUGINS, build_plugin("shop", "2.0"))
    session.save()
    assert list_edits(root) == [f"{PLUGINS}/shop"]


def test_folder_that_is_swapped_back_is_noticed_although_its_files_are_old(root, session, code):
    (code / PLUGINS / "forms").rename(code / "wp-content/upgrade-temp-backup")
    write_files(code / PLUGINS, build_plugin("forms", "2.0"))
    session.save()
    shutil.rmtree(code / PLUGINS / "forms")
    (code / "wp-content/upgrade-temp-backup").rename(code / PLUGINS / "forms")
    session.save()
    assert "Version: 1.0" in (get_release_dir(root) / PLUGINS / "forms/forms.php").read_text()


def test_links_pipes_settings_and_the_files_of_git_are_not_saved(root, session, code, tmp_path):
    secret = write_files(tmp_path / "other", {"key": "secret"})
    names = (".git/config", ".GIT/hooks/x", ".gitattributes", ".gitmodules", ".gitignore", "error_log")
    write_files(code / PLUGINS / "forms", dict.fromkeys(names, "x"))
    write_files(code, {".htaccess": "x", "wp-config-old.php": "x", "wp-content/db.php": "x", "shell.php": "x"})
    (code / PLUGINS / "folder").symlink_to(secret)
    (code / PLUGINS / "forms/file").symlink_to(secret / "key")
    os.mkfifo(code / PLUGINS / "forms/pipe")
    session.save()
    assert layout.get_current_release(root) == FIRST
    session.reset()
    assert hash_files(code) == hash_files(get_release_dir(root))
    assert (secret / "key").exists()


def create_sparse_file(code: Path) -> None:
    with (code / PLUGINS / "large").open("wb") as file:
        file.truncate(1 << 40)


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (create_sparse_file, "more than 2 GB"),
        (lambda code: (code / PLUGINS / ("a/" * 100)).mkdir(parents=True), "folders deep"),
        (lambda code: (code / PLUGINS / "a\nb").touch(), "invisible character"),
        (lambda code: (code / PLUGINS / ".g\u200cit").mkdir(), "invisible character"),
        (lambda code: (code / PLUGINS / os.fsdecode(b"a\xff")).touch(), "invisible character"),
        (lambda code: (code / "wp-includes/version.php").unlink(), "version.php is missing"),
        (lambda code: (code / "wp-includes/version.php").write_text("$wp_version = '../x';"), "names no version"),
        (
            lambda code: write_files(
                code / PLUGINS / "slow", {".htaccess": '<FilesMatch "(a+)+$">\nSetHandler php\n', "a" * 60 + "!": ""}
            ),
            "checking the rules",
        ),
    ],
    ids=["size", "depth", "newline", "hidden .git", "not UTF-8", "no core", "version", "slow pattern"],
)
def test_harmful_change_is_refused_and_dropped(root, session, change, message, monkeypatch):
    code = layout.get_working_copy(root)
    monkeypatch.setattr(saving, "_RULE_SECONDS", 1)
    change(code)
    with pytest.raises(ChangeError, match=message):
        session.save()
    session.begin()
    assert layout.get_current_release(root) == FIRST
    assert sorted(os.listdir(code / PLUGINS)) == sorted(os.listdir(get_release_dir(root) / PLUGINS))  # noqa: PTH208
    assert hash_files(code) == hash_files(get_release_dir(root))


def test_change_is_refused_if_a_command_has_switched_the_release_meanwhile(root, session, code, tmp_path):
    release_store.add_release(root, tmp_path / "site.tar", "7.0-second-local", {"app": "wordpress"})
    layout.switch_release(root, "7.0-second-local")
    write_files(code / PLUGINS, build_plugin("shop", "2.0"))
    with pytest.raises(ChangeError, match="a webha command is replacing"):
        session.save()
    assert layout.get_current_release(root) == "7.0-second-local"


def test_many_changes_keep_only_the_newest_releases(root, session, code):
    for number in range(5):
        write_files(code / PLUGINS, build_plugin("shop", f"{number}"))
        session.save()
    saving.prune_releases(root, 0)
    stored = {
        path.stem for path in (root / layout.RELEASES_DIR).glob("*-local.*") if path.suffix in (".json", ".edits")
    }
    assert stored == {journal.read_entry(root).old, layout.get_current_release(root)}
