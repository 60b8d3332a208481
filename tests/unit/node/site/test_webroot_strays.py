"""An unmanaged file in the DocumentRoot is never deleted."""

from webha_node.site import webroot


def test_user_added_file_in_the_document_root_is_kept_and_moved_to_the_next_site_release(tmp_path):
    old, new = tmp_path / "old", tmp_path / "new"
    webroot._sync_symlinks(old, {"index.php": tmp_path / "a", "gone": tmp_path / "b"})
    (old / ".well-known").mkdir()
    (old / ".well-known/proof").write_text("proof")
    (old / "robots.txt").write_text("mine")
    webroot._sync_symlinks(old, {"index.php": tmp_path / "a", "robots.txt": tmp_path / "c"})
    assert sorted(path.name for path in old.iterdir()) == [".well-known", "index.php", "robots.txt"]

    webroot._sync_symlinks(new, {"robots.txt": tmp_path / "c"})
    webroot._remove_link_directory(old, new)
    assert (new / ".well-known/proof").read_text() == "proof"
    assert [path.read_text() for path in old.iterdir()] == ["mine"]
