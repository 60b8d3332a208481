"""The switch of this node's web server to the code that the volume has."""

import pytest

from webha_node.site import web_server

from .volume import NEW, create_volume


@pytest.mark.parametrize(("served", "reload_count"), [(NEW, 1), ("", 0), (None, 0)])
def test_php_forgets_a_release_once_a_restore_has_put_code_at_the_top_of_the_volume(
    tmp_path, monkeypatch, served, reload_count
):
    served_file, reloads = tmp_path / "site.release", []
    if served is not None:
        served_file.write_text(served)
    monkeypatch.setattr(web_server, "SERVED_RELEASE_FILE", served_file)
    monkeypatch.setattr(web_server, "reload_with_current_release", reloads.append)
    web_server.follow_current_release(create_volume(tmp_path / "www"))
    assert len(reloads) == reload_count
