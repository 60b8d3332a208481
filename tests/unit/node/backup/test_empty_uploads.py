"""A point that was saved from a damaged brick does not empty the site's uploads."""

import os
import time
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from webha_node.backup import drill, file_restore, restore
from webha_node.bricks import record
from webha_node.bricks.model import EXCHANGE_DIR_NAME
from webha_node.gluster.healing import LocalBrick
from webha_node.protocol import Restore
from webha_node.site import replacement
from webha_node.site.model import Site

from .test_staging import read_files, write_files

UPLOADS = "sites/default/files"
SAVED = {"photo.jpg": "", "empty.txt": "", "deleted.txt": "", "changed.txt": "old"}
SELECTIONS = [{}, {"part": "files"}, {"path": UPLOADS}, {"path": f"{UPLOADS}/photo.jpg"}]


def build_record(bricks=""):
    return SimpleNamespace(app="drupal", files=4, table_bytes=1, when=time.time() - 60, bricks=bricks)


@pytest.fixture(params=["www", "www/.webha-further/shop"])
def root(request, tmp_path):
    write_files(tmp_path / "point/volume" / UPLOADS, SAVED)
    write_files(tmp_path / request.param / UPLOADS, {"photo.jpg": "image", "empty.txt": "", "changed.txt": "newer"})
    return tmp_path / request.param


@pytest.fixture
def run_restore(root, tmp_path, monkeypatch):
    """Restore real files from an extracted point, without a database or a web server."""
    for module, name in (
        (restore.database, "require_table_space"),
        (restore.restoring, "restore_database"),
        (restore.web_server, "follow_current_release"),
        (restore.database, "get_data_dir"),
        (restore, "sync_file_system"),
        (restore, "create_writable_folders"),
        (file_restore.gate, "close_gate"),
        (replacement, "block_pages_during_restore"),
    ):
        result = nullcontext() if module is replacement else None
        monkeypatch.setattr(module, name, lambda *_, result=result, **__: result)
    area = SimpleNamespace(root=root, brick=LocalBrick("web1", f"{tmp_path}/none", "www"))
    site = Site(str(root), "", "drupal", "web")
    values = SimpleNamespace(staging_area=area, site=site, cluster="ha", name="web1", **site.storage)

    def restore_point(bricks="", **options):
        extracted = restore.ExtractedPoint(SimpleNamespace(id="1234abcd"), tmp_path / "point", build_record(bricks))
        request = Restore(**options)
        return restore._choose_method(request, "")(values, request, extracted)

    return restore_point


@pytest.mark.parametrize("bricks", ["", "unverified"])
@pytest.mark.parametrize("selection", SELECTIONS)
def test_restore_keeps_and_names_an_upload_that_is_empty_in_an_unverified_point(root, run_restore, selection, bricks):
    (note,) = run_restore(bricks, **selection)
    assert f"1 upload is empty in the restore point, but not on the site: '{UPLOADS}/photo.jpg'" in note
    assert (root / UPLOADS / "photo.jpg").read_text() == "image"
    if selection != SELECTIONS[-1]:
        assert read_files(root / UPLOADS) == SAVED | {"photo.jpg": "image"}


@pytest.mark.parametrize("options", [{"bricks": "verified"}, {"empty_files": True}])
@pytest.mark.parametrize("selection", SELECTIONS)
def test_restore_empties_an_upload_if_the_point_is_verified_or_the_owner_asks(root, run_restore, selection, options):
    assert run_restore(**selection, **options) == []
    assert (root / UPLOADS / "photo.jpg").read_text() == ""


def test_restore_keeps_an_upload_that_is_also_empty_on_the_local_brick(root, run_restore, tmp_path, monkeypatch):
    os.utime(write_files(tmp_path / "brick" / UPLOADS, SAVED) / "photo.jpg", (1000, 1000))
    monkeypatch.setattr(restore.healing, "find_readable_copy", lambda *_: tmp_path / "brick")
    assert run_restore(path=UPLOADS)
    assert (root / UPLOADS / "photo.jpg").read_text() == "image"


def test_restore_does_not_take_a_file_behind_a_link_for_the_sites_upload(root, run_restore, tmp_path):
    (root / UPLOADS).symlink_to((root / UPLOADS).rename(tmp_path / "outside"))
    assert run_restore(part="files") == []
    assert read_files(root / UPLOADS) == SAVED


def test_command_that_finishes_an_interrupted_restore_repeats_the_option(root, run_restore, monkeypatch):
    def lose_volume(*_):
        raise OSError("the volume is away")

    monkeypatch.setattr(file_restore, "copy_to_volume", lose_volume)
    with pytest.raises(OSError, match="is away"):
        run_restore(part="files", empty_files=True)
    assert "empty_files=True" in replacement.read_marker(root).command


def test_site_stays_closed_until_the_restored_database_is_on_disk(root, run_restore, monkeypatch):
    markers = []
    monkeypatch.setattr(restore, "sync_file_system", lambda _: markers.append(replacement.read_marker(root)))
    run_restore(part="database")
    assert [marker.part for marker in markers] == ["database"]


def test_drill_fails_for_an_empty_upload_unless_the_site_has_written_it_since(root, tmp_path, capsys):
    files = tmp_path / "point/volume"
    assert list(drill._check_empty_uploads(files, build_record(), root)) == []
    assert "photo.jpg" in capsys.readouterr().out
    os.utime(root / UPLOADS / "photo.jpg", (1000, 1000))
    (problem,) = drill._check_empty_uploads(files, build_record(), root)
    assert problem.startswith(f"1 upload is empty in the restore point, but not on the site: '{UPLOADS}/photo.jpg'")
    assert list(drill._check_empty_uploads(files, build_record("verified"), root)) == []


def test_restore_keeps_an_upload_that_looks_empty_here_while_the_bricks_differ(root, run_restore, tmp_path):
    with record.edit_record(tmp_path / "www" / EXCHANGE_DIR_NAME) as stored:
        stored.differences[f"{root.relative_to(tmp_path / 'www') / UPLOADS}/empty.txt"] = ["web1", "web2"]
    (note,) = run_restore("unverified", path=f"{UPLOADS}/empty.txt")
    assert "empty.txt'. The site's files were kept" in note
