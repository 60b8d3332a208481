"""Site releases that are refused before they are sent to a node."""

import io
import os
import tarfile

import pytest

from tests.lab.standin import write
from webha.ground.manifest import SCRATCH_DIR
from webha.machine.operations import require_free_space

from ..stubs import execute, fake_program
from .nodes import CONVERGED, answer, on_all_nodes, refused

STEP = "Drupal: release"
EMPTY_VOLUME = on_all_nodes(  # a volume without any release
    answer("drupal", CONVERGED, code="none", release="", settings="absent", tables=""),
    answer("releases", CONVERGED, top=""),
)


@pytest.fixture
def release(tmp_path):
    return write(tmp_path / "release.tar")


def get_refusal(archive, programs=None, **data):
    return refused(
        "tasks/drupal.py",
        EMPTY_VOLUME,
        suite=CONVERGED,
        at=STEP,
        programs=programs,
        drupal_archive=str(archive),
        **data,
    )


def test_site_archive_with_a_wrong_checksum_is_refused(release):
    assert "has the checksum sha256:" in get_refusal(release, site_checksum="sha256:" + "0" * 64)


def test_corrupt_site_archive_is_refused(tmp_path):
    broken = tmp_path / "broken.tar.gz"
    broken.write_bytes(b"\x1f\x8b\x08" + os.urandom(4000))
    assert "is a broken archive" in get_refusal(broken)


def test_site_archive_that_does_not_contain_drupal_is_refused(tmp_path):
    other = tmp_path / "other.tar"
    with tarfile.open(other, "w") as archive:
        archive.addfile(tarfile.TarInfo("something/readme"), io.BytesIO(b""))
    assert "has no something/index.php, something/core, something/vendor" in get_refusal(other)


def test_missing_site_archive_and_archive_url_without_a_checksum_are_refused(tmp_path):
    assert "no such file on the control machine" in get_refusal(tmp_path / "absent.tar")
    assert "set site_checksum" in get_refusal("https://example.org/drupal.tar.gz")


def test_deploying_a_site_release_is_refused_if_a_node_has_no_free_disk_space(release, tmp_path):
    """The error comes from the real check, run with a ``df`` that reports a full disk."""
    fake_program(tmp_path / "bin", "df", "echo; echo tmpfs 1500 1400 100 94% /")
    path = f"{tmp_path / 'bin'}:{os.environ['PATH']}"
    result = execute(require_free_space({SCRATCH_DIR: release.stat().st_size}, "the release"), env={"PATH": path})
    assert result.returncode == 1
    assert f"{SCRATCH_DIR} has 0 MB free" in get_refusal(release, {"purpose=$1\nshift": f"!{result.stderr}"})
