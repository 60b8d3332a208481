"""Imports and exports of many files: interruptions, a site that keeps writing, and the progress."""

import errno
import os
import shutil
import subprocess
import tarfile
from contextlib import suppress

import pytest

from tests.unit.site.archives import write_tar
from webha.run.node_progress import build_progress_script
from webha_node.site import unpacking
from webha_node.site.apps import WORDPRESS
from webha_node.site.transfer import exporter, upload_staging
from webha_node.system import progress
from webha_node.system.refusal import ChangeError

from ..backup.test_staging import read_files, write_files

FILES = {f"{month}/{number}.jpg": f"image {month} {number}" for month in range(4) for number in range(5)}


@pytest.fixture
def archive(tmp_path):
    return write_tar(tmp_path / "files.gz", {f"files/{name}": text for name, text in FILES.items()})


def test_uploads_too_large_to_buffer_are_unpacked_intact(tmp_path, archive, monkeypatch):
    monkeypatch.setattr(unpacking, "_MAX_BUFFERED_FILE_BYTES", 4)
    unpacking.unpack_archive(archive, tmp_path / "into")
    assert read_files(tmp_path / "into") == FILES


def test_interrupted_import_writes_only_the_remaining_files(tmp_path, archive, monkeypatch):
    uploads, written = write_files(tmp_path / "site/uploads", {"0/0.jpg": "the site's own"}), []

    def write_with_one_failure(source, target, _size):
        written.append(source)
        if len(written) == 8:
            raise OSError(errno.ENOTCONN, "the volume is away")
        target.write(source.read())

    monkeypatch.setattr(unpacking, "MAX_BUFFER_BYTES", 0)
    monkeypatch.setattr(shutil, "copyfileobj", write_with_one_failure)
    with pytest.raises(OSError, match="is away"):
        upload_staging.import_archive(archive, "sha256:1", uploads, None, 20)
    assert list(read_files(uploads)) == ["0/0.jpg"]
    summary = upload_staging.import_archive(archive, "sha256:1", uploads, None, 20)
    assert summary.startswith("19 uploads were imported (7 of them by the interrupted run), 1 already existed")
    assert len(written) == 20
    assert read_files(uploads) == FILES | {"0/0.jpg": "the site's own"}
    assert list(uploads.parent.iterdir()) == [uploads]


def test_import_does_not_follow_a_link_in_its_staging_folder(tmp_path, archive):
    uploads = write_files(tmp_path / "site/uploads", {"linked/own": "own"})
    outside = write_files(tmp_path / "outside", {"secret": "secret"})
    staging_dir = uploads.parent / upload_staging.get_staging_name("sha256:1")
    staging_dir.mkdir(parents=True)
    (staging_dir / "linked").symlink_to(outside)
    upload_staging.import_archive(archive, "sha256:1", uploads, None, 20)
    assert read_files(outside) == {"secret": "secret"}
    assert read_files(uploads) == FILES | {"linked/own": "own"}


@pytest.mark.parametrize(
    ("folder", "name"), [("uploads", "secret"), (upload_staging.get_staging_name("sha256:1"), "0.jpg")]
)
def test_import_fails_if_a_folder_becomes_a_link_during_the_move(tmp_path, archive, monkeypatch, folder, name):
    uploads = write_files(tmp_path / "site/uploads", {"0/own": "own"})
    outside, move = write_files(tmp_path / "outside", {name: "secret"}), upload_staging.run_in_separate_folders

    def link_and_move(*arguments):
        shutil.rmtree(uploads.parent / folder / "0")
        (uploads.parent / folder / "0").symlink_to(outside)
        move(*arguments)

    monkeypatch.setattr(upload_staging, "run_in_separate_folders", link_and_move)
    with pytest.raises(NotADirectoryError):
        upload_staging.import_archive(archive, "sha256:1", uploads, None, 20)
    assert read_files(outside) == {name: "secret"}


@pytest.mark.parametrize("name", ["uploads", ".webha-files", upload_staging.get_staging_name("sha256:1")])
def test_import_refuses_if_the_site_has_replaced_its_uploads_or_staging_folder_by_a_link(tmp_path, archive, name):
    outside, link = write_files(tmp_path / "outside", {"secret": "secret"}), tmp_path / "site" / name
    link.parent.mkdir(parents=True)
    link.symlink_to(outside)
    with suppress(PermissionError):
        os.lchown(link, 33, 33)
    with pytest.raises(ChangeError, match="is a symbolic link"):
        upload_staging.import_archive(archive, "sha256:1", tmp_path / "site/uploads", None, 20)
    assert read_files(outside) == {"secret": "secret"}


def test_import_shows_the_files_done_their_total_and_the_time_left(tmp_path, archive, monkeypatch):
    def read_progress() -> str:
        return subprocess.check_output(("sh", "-c", build_progress_script(tmp_path / "progress")), text=True)

    monkeypatch.delenv("INVOCATION_ID", raising=False)
    monkeypatch.setattr(progress, "COMMAND_PROGRESS_FILE", tmp_path / "progress")
    monkeypatch.setattr(progress, "_INTERVAL_SECONDS", 0)
    monkeypatch.setattr(unpacking, "MAX_BUFFER_BYTES", 0)
    lines = []
    unpacking.unpack_archive(
        archive, tmp_path / "into", file_count=20, is_present=lambda *_: lines.append(read_progress())
    )
    assert lines[5].startswith("writing: 5 of 20 files, about ")
    assert read_progress() == ""
    assert (
        progress.format_progress("sending", 1000, 7000, "MB", 10) == "sending: 1,000 of 7,000 MB, about 10 minutes left"
    )


def test_export_packs_more_names_than_a_command_line_holds_and_tolerates_a_vanished_file(tmp_path, monkeypatch):
    names = [f"{number:0250}" for number in range(9000)] + ["--odd\\name\n"]
    uploads, run_tar = write_files(tmp_path / "uploads", dict.fromkeys((*names, "vanishes"), "")), exporter._run_tar

    def delete_and_run_tar(*arguments, **options):
        (uploads / "vanishes").unlink()
        run_tar(*arguments, **options)

    monkeypatch.setattr(exporter, "_run_tar", delete_and_run_tar)
    exporter._pack_uploads(tmp_path / "files.tar.gz", uploads, WORDPRESS, len(names))
    with tarfile.open(tmp_path / "files.tar.gz") as packed:
        assert set(packed.getnames()) == {f"files/{name}" for name in names}
