"""Releases that are refused before anything of them reaches a node."""

import io
import os
import tarfile

import pytest

from tests.lab.standin import write
from webha.machine.operations import SCRATCH_DIR, require_free_space

from ..stubs import execute, fake_program
from .nodes import CONVERGED, answer, everywhere, refused

STEP = "Drupal: release"
EMPTY = everywhere(  # a volume that waits for its first release
    answer("drupal", CONVERGED, code="none", release="", settings="absent", tables=""),
    answer("releases", CONVERGED, top=""),
)


@pytest.fixture
def release(tmp_path):
    return write(tmp_path / "release.tar")


def tried(archive, programs=None, **data):
    return refused(
        "tasks/drupal.py", EMPTY, suite=CONVERGED, at=STEP, programs=programs, drupal_archive=str(archive), **data
    )


def test_site_archive_with_a_wrong_checksum_is_refused(release):
    assert "has the checksum sha256:" in tried(release, drupal_checksum="sha256:" + "0" * 64)


def test_corrupt_site_archive_is_refused(tmp_path):
    broken = tmp_path / "broken.tar.gz"
    broken.write_bytes(b"\x1f\x8b\x08" + os.urandom(4000))
    assert "is a broken archive" in tried(broken)


def test_site_archive_that_does_not_contain_drupal_is_refused(tmp_path):
    other = tmp_path / "other.tar"
    with tarfile.open(other, "w") as archive:
        archive.addfile(tarfile.TarInfo("something/readme"), io.BytesIO(b""))
    assert "has no something/index.php, something/core, something/vendor" in tried(other)


def test_missing_site_archive_and_archive_url_without_a_checksum_are_refused(tmp_path):
    assert "no such file on the control machine" in tried(tmp_path / "absent.tar")
    assert "set drupal_checksum" in tried("https://example.org/drupal.tar.gz")


def test_site_release_is_refused_if_a_node_has_no_free_disk_space(release, tmp_path):
    """By the command that the step sends before the release, as a node with a full disk runs it."""
    fake_program(tmp_path / "bin", "df", "echo; echo tmpfs 1500 1400 100 94% /")
    path = f"{tmp_path / 'bin'}:{os.environ['PATH']}"
    done = execute(require_free_space({SCRATCH_DIR: release.stat().st_size}, "the release"), env={"PATH": path})
    assert done.returncode == 1
    assert f"{SCRATCH_DIR} has 0 MB free" in tried(release, {"what=$1; shift": f"!{done.stderr}"})
