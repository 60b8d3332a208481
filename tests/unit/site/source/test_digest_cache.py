"""The cache of a project folder's checksums."""

import os

from webha.site.source.composer import pack_project
from webha_node.site.apps import PHP
from webha_node.trees import digest_cache


def test_project_file_is_read_again_after_an_edit_that_keeps_its_size_and_modification_time(tmp_path, monkeypatch):
    monkeypatch.setattr(digest_cache, "_TIMESTAMP_STEP_SECONDS", -60)
    (page := tmp_path / "site/index.php").parent.mkdir()
    page.write_text("first")
    first, before = pack_project(page.parent, tmp_path, PHP), page.stat()
    with monkeypatch.context() as unreadable:
        unreadable.delattr(digest_cache, "file_digest")
        assert pack_project(page.parent, tmp_path, PHP) == first
    while page.stat().st_ctime_ns == before.st_ctime_ns:
        page.write_text("other")
        os.utime(page, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert pack_project(page.parent, tmp_path, PHP) != first
