"""The import that replaces a site: its comparison of the uploads, and its refusals."""

import os
from dataclasses import replace
from hashlib import sha256

import pytest

from webha.formats.errors import ReleaseError
from webha.settings.schema import Settings
from webha.site.state import SiteState
from webha.site.transfer import differences, uploads
from webha_node.gluster import healing
from webha_node.site.apps import DRUPAL, WORDPRESS
from webha_node.site.replacement import Replacement
from webha_node.site.transfer import importer, mirror
from webha_node.system.refusal import ChangeError
from webha_node.web.account import Account

from .. import archives
from ..source.test_old_host import SITE, write_folder

FILES = {"2026/same.jpg": "same", "2026/changed.jpg": "new!", "was-folder": "x", "was-file/a": "x", "a\n'ä.txt": ""}
BRICK = healing.LocalBrick("web1", "/gluster", "www")


@pytest.fixture(autouse=True)
def _cache(tmp_path, monkeypatch):
    monkeypatch.setattr(uploads, "CACHE_DIR", tmp_path / "cache")


@pytest.fixture
def root(tmp_path, monkeypatch):
    """A site's folder, which stands for both the volume and the brick."""
    if os.geteuid():
        pytest.skip("needs root, to set the files' owner")
    monkeypatch.setattr(mirror, "DIGEST_DIR", tmp_path / "digests")
    monkeypatch.setattr(healing, "find_readable_copy", lambda _brick, root: root)
    monkeypatch.setattr(importer, "detect_current_app", lambda _root: WORDPRESS)
    monkeypatch.setattr(Account, "user", "root")
    return tmp_path / "volume"


def mirror_uploads(root, source, meanwhile=lambda: None):
    difference = differences.compare_uploads(source.listing, mirror.list_uploads(root, BRICK, "files"))
    meanwhile()
    with source.prepare_for_transfer(root.parent, source.listing.keys() - difference.sent_paths) as archive:
        sent = archives.unpack_and_read(archive)
        mirror.apply_change(root, BRICK, differences.build_change("files", source, difference, str(archive)))
    return sent


@pytest.mark.parametrize("form", ["folder", "archive", "whole site"])
def test_uploads_become_equal_to_the_source_and_only_differing_files_are_sent(tmp_path, root, form):
    old = {"2026/same.jpg": "same", "2026/changed.jpg": "old!", "was-folder/deep/a": "x", "was-file": "x", "gone": "x"}
    folder = write_folder(root / WORDPRESS.uploads, old)
    outside = write_folder(tmp_path / "outside", {"kept": "secret"})
    (folder / "link").symlink_to(outside)
    os.mkfifo(folder / "pipe")
    path = {
        "folder": lambda: write_folder(tmp_path / "copy", FILES),
        "archive": lambda: archives.write_tar(tmp_path / "a.tar.gz", archives.prefix_names("uploads/", FILES)),
        "whole site": lambda: write_folder(
            tmp_path / "www", SITE | archives.prefix_names("wp-content/uploads/", FILES)
        ),
    }[form]()
    sent = mirror_uploads(root, uploads.read_uploads_archive(path))
    assert sent.keys() == FILES.keys() - {"2026/same.jpg"}
    assert {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*") if not path.is_dir()} == FILES
    assert (outside / "kept").exists()


def test_import_fails_if_the_owners_folder_changes_while_it_is_sent(tmp_path, root):
    (root / WORDPRESS.uploads).mkdir(parents=True)
    folder = write_folder(tmp_path / "copy", FILES)
    with pytest.raises(ChangeError, match="differs from the files that were sent"):
        mirror_uploads(root, uploads.read_uploads_archive(folder), lambda: write_folder(folder, {"was-folder": "y"}))
    assert not importer.read_import_checksums(root)


def test_folder_with_a_link_or_with_a_sites_code_is_not_taken_for_uploads(tmp_path):
    (write_folder(tmp_path / "linked", FILES) / "link").symlink_to("/etc")
    with pytest.raises(ReleaseError, match=r"link is a link: .*rsync -L"):
        uploads.read_uploads_archive(tmp_path / "linked")
    with pytest.raises(ReleaseError, match="contains a site, not only uploads"):
        uploads.read_uploads_archive(write_folder(tmp_path / "code", SITE))


def test_folder_of_private_files_may_have_any_name(tmp_path):
    assert uploads.read_uploads_archive(write_folder(tmp_path / "priv", FILES), private=True).file_count == len(FILES)


def test_subfolder_of_the_uploads_is_never_taken_for_the_uploads(tmp_path):
    drupal = dict.fromkeys((".htaccess", "logo.png", "uploads/a.pdf", "files/b.pdf"), "x")
    assert uploads.read_uploads_archive(write_folder(tmp_path / "drupal", drupal)).file_count == len(drupal)
    with_copy = FILES | archives.prefix_names("backup/", SITE | {"wp-content/uploads/old.jpg": "x"})
    with pytest.raises(ReleaseError, match=r"contains a site, not only uploads \(it has backup/"):
        uploads.read_uploads_archive(write_folder(tmp_path / "wordpress", with_copy))


@pytest.mark.parametrize(
    ("folder", "deleted", "kept", "limit", "is_refused"),
    [
        ("2026", 100, 0, None, False),
        ("2026", 101, 100, None, True),
        ("2026", 500, 500, None, False),
        ("2026", 500, 0, 500, False),
        ("2026", 1, 500, 0, True),
        ("styles", 500, 0, None, False),
    ],
)
def test_source_that_lacks_most_uploads_is_refused_as_the_wrong_folder(folder, deleted, kept, limit, is_refused):
    source = {f"kept/{number}": "0" for number in range(kept)}
    site = source | {f"{folder}/{number}": "0" for number in range(deleted)}
    refusal = differences.describe_excess_deletions(differences.compare_uploads(source, site), DRUPAL, limit)
    assert (f"max_delete={deleted}" in refusal) == is_refused


@pytest.mark.parametrize(
    ("changes", "has_data", "refusal"),
    [
        ({}, True, ""),
        ({"backup_target": None}, True, ""),
        ({"backups": False}, True, "remove backups = False"),
        ({"confirm": None}, True, "confirm=hacloud"),
        ({"site_quiet": False}, True, "such as orders"),
        ({"site_quiet": False, "live": True}, True, ""),
        ({"site_quiet": False, "live": True, "confirm": "other"}, True, "confirm=hacloud"),
        ({"site_quiet": False}, False, ""),
    ],
)
def test_replacing_needs_backups_the_clusters_name_and_for_a_live_site_a_further_option(changes, has_data, refusal):
    settings = Settings({"backup_target": "/srv/share", "confirm": "hacloud", "site_quiet": True} | changes)
    text = differences.describe_missing_consent(settings, has_data=has_data)
    assert refusal in text if refusal else not text


def test_interrupted_import_is_not_finished_by_one_that_has_fewer_parts():
    state = SiteState(True, "complete", None, True, True, 5, False, None, True, "ours")
    interrupted = replace(state, replacement=Replacement("import", "database files", "the first command"))
    assert not differences.describe_missing_parts(state, {"files"})
    assert "run the first command" in differences.describe_missing_parts(interrupted, {"database"})
    assert not differences.describe_missing_parts(interrupted, {"database", "files", "private"})
    assert differences.describe_missing_parts(replace(state, replacement=Replacement("copy")), {"database", "files"})


def test_plain_import_names_uploads_that_the_site_has_with_other_content():
    site = {"logo.png": "old", "same.png": "new", "empty.png": sha256().hexdigest(), ".htaccess": "a", "css/a.css": "a"}
    assert differences.list_conflicts(dict.fromkeys(site, "new"), site, DRUPAL) == ["logo.png"]
