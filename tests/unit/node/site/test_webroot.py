"""The DocumentRoot: the release's files come from the local disk, and everything else from the volume."""

import pytest

from webha_node.site import brick_root, first_release, layout, webroot

from .volume import CODE, NEW, OLD, store_release, write_archive

LOCAL, NEXT = f"{OLD}{layout.LOCAL_SUFFIX}", f"{NEW}{layout.LOCAL_SUFFIX}"


@pytest.fixture
def root(tmp_path):
    """A volume with an uploaded file, whose first release is on this node's disk."""
    path = tmp_path / "drupal"
    (path / layout.RELEASES_DIR).mkdir(parents=True)
    add_release(path, LOCAL)
    first_release.activate_first_release(path, LOCAL)
    (path / "sites/default/files").mkdir(parents=True)
    (path / "sites/default/files/a.png").write_text("uploaded")
    return path


def add_release(root, release, docroot=""):
    path = write_archive(root.parent / f"{release}.tar.gz", release, docroot=docroot)
    store_release(root, path, release, {"version": release})


def read_served_file(name):
    return (webroot.get_document_root() / name).read_text()


def resolve_served_path(name):
    return (webroot.get_document_root() / name).resolve()


def test_document_root_serves_code_from_the_local_disk_and_uploads_from_the_shared_volume(root):
    webroot.update_document_root(root)
    assert resolve_served_path("core/lib/Drupal.php") == layout.LOCAL_RELEASES_DIR / LOCAL / "core/lib/Drupal.php"
    assert resolve_served_path("sites/default/files/a.png") == root / "sites/default/files/a.png"
    assert [path.name for path in webroot.get_document_root().glob(".webha*")] == [".webha-sources"]


def test_brick_root_follows_the_rules_of_the_document_root_or_is_removed(root, tmp_path, monkeypatch):
    monkeypatch.setattr(brick_root, "read_brick_path", lambda: tmp_path / "brick")
    twin = brick_root.get_brick_root(webroot.get_document_root())
    (root / ".htaccess").unlink(missing_ok=True)
    for number in range(4):
        (root / ".htaccess").write_text(f"Require ip 192.0.2.{number}")
        webroot.update_document_root(root)
        assert (twin / ".htaccess").read_text() == f"Require ip 192.0.2.{number}"
    assert (twin / "sites").resolve() == tmp_path / "brick/sites"
    assert len(list(twin.resolve().parent.iterdir())) == 2
    monkeypatch.setattr(brick_root, "read_brick_path", (tmp_path / "missing").readlink)
    webroot.update_document_root(root)
    assert not twin.exists()


@pytest.mark.parametrize(
    ("content", "applied"),
    [
        *(("Require ip ::1\n".encode(name), "Require ip ::1\n") for name in ("utf-16", "utf-16-be", "utf-8-sig")),
        (b"Dney from 192.0.2.1\nphp_flag a on\nOwn on\n", "deny from 192.0.2.1\nphp_flag a on\nOwn on\n"),
        (b"RewriteMap a b\n", "RewriteMap a b\n"),
        (b"<Filez a>\n Requre all denied\n</Filez>\n", "<files a>\nrequire all denied\n</files>\n"),
    ],
)
def test_denial_in_an_existing_top_level_htaccess_applies_despite_its_encoding_or_spelling(root, content, applied):
    (layout.LOCAL_RELEASES_DIR / LOCAL / ".htaccess").write_bytes(content)
    webroot.update_document_root(root)
    assert read_served_file(".htaccess").startswith(applied)


def test_denial_in_a_location_section_of_an_existing_top_level_htaccess_becomes_a_rule_that_apache_applies(root):
    (layout.LOCAL_RELEASES_DIR / LOCAL / ".htaccess").write_text("<Location /paid>\nRequire all denied\n</Location>\n")
    webroot.update_document_root(root)
    assert 'RedirectMatch 403 "^/paid(/|$)"' in read_served_file(".htaccess")


def test_user_added_file_in_the_docroot_is_served_and_overrides_the_deployed_file_of_the_same_name(root):
    webroot.update_document_root(root)
    assert read_served_file("robots.txt") == f"{LOCAL} robots.txt"
    (root / "proof.html").write_text("proof")
    (root / ".well-known").mkdir()
    (root / "robots.txt").unlink()
    (root / "robots.txt").write_text("mine")
    webroot.update_document_root(root)
    assert (read_served_file("proof.html"), read_served_file("robots.txt")) == ("proof", "mine")
    assert resolve_served_path(".well-known") == root / ".well-known"
    (root / "proof.html").unlink()
    webroot.update_document_root(root)
    assert not (webroot.get_document_root() / "proof.html").is_symlink()


def test_document_root_serves_the_newly_active_code_after_each_switch_of_the_site_release(root):
    add_release(root, NEXT, docroot="web")
    for release in (NEXT, LOCAL, NEXT):
        layout.switch_release(root, release)
        webroot.update_document_root(root)
        assert read_served_file("index.php") == f"{release} index.php"
        assert [path.name for path in (layout.LOCAL_RELEASES_DIR / webroot.LINK_DIRS_NAME).iterdir()] == [release]


def test_document_root_points_to_the_shared_volume_if_the_site_code_is_stored_there(root):
    webroot.update_document_root(root)
    add_release(root, NEW)
    layout.switch_release(root, NEW)
    webroot.update_document_root(root)
    assert webroot.get_document_root().readlink() == root
    assert all((webroot.get_document_root() / name).exists() for name in CODE)


def test_document_root_keeps_serving_the_old_code_if_the_new_site_release_is_not_on_the_local_disk(root):
    webroot.update_document_root(root)
    layout.replace_symlink(root / layout.CURRENT_LINK, str(layout.LOCAL_RELEASES_DIR / NEXT))
    with pytest.raises(layout.LayoutError):
        webroot.update_document_root(root)
    assert read_served_file("index.php") == f"{LOCAL} index.php"
