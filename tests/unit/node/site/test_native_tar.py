"""Unpacking a release with tar sets standard permissions, and refuses dangerous archives."""

import io
import shlex
import stat
import tarfile

import pytest

from webha_node.site import layout, release_store

from ...stubs import fake_program
from .volume import NEW, create_volume

LOCAL = f"{NEW}{layout.LOCAL_SUFFIX}"
FORMS = ["w", "w:gz"]


def build_member(name, mode=0o644, kind=tarfile.REGTYPE, target=""):
    info = tarfile.TarInfo(f"site/{name}")
    info.mode, info.type, info.linkname, info.uid, info.gid = mode, kind, target, 1234, 1234
    return info


def build_symlink(name, target):
    return build_member(name, 0o777, tarfile.SYMTYPE, target)


@pytest.fixture
def add_release(tmp_path, monkeypatch):
    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", tmp_path / "disk")
    (tmp_path / "www").mkdir()
    root = create_volume(tmp_path / "www")

    def add(form, *members):
        with tarfile.open(tmp_path / "archive", form) as tar:
            for info in (build_member("index.php"), build_member("core/lib/Drupal.php"), *members):
                content = info.name.encode() if info.isfile() else b""
                info.size = len(content)
                tar.addfile(info, io.BytesIO(content))
        release_store.add_release(root, tmp_path / "archive", LOCAL, {})
        return layout.get_release_dir(root, LOCAL)

    return add


@pytest.mark.parametrize("form", FORMS)
def test_unpacked_site_code_gets_standard_permissions_and_owner_regardless_of_the_archive(add_release, tmp_path, form):
    long = f"closed/{'ñ' * 90}.txt"
    release_dir = add_release(
        form,
        build_member("", 0o777, tarfile.DIRTYPE),
        build_member("closed", 0o2700, tarfile.DIRTYPE),
        build_member(long, 0o600),
        build_member("bin/tool", 0o6777),
        build_member("open.txt", 0o677),
        build_symlink("bin/index", "../index.php"),
    )
    modes = {"": 0o755, "closed": 0o755, long: 0o644, "bin": 0o755, "bin/tool": 0o755, "open.txt": 0o644}
    assert {name: stat.S_IMODE((release_dir / name).stat().st_mode) for name in modes} == modes
    assert {(release_dir / name).owner() for name in modes} == {tmp_path.owner()}
    assert (release_dir / long).read_text() == f"site/{long}"
    assert (release_dir / "bin/index").read_text() == "site/index.php"
    assert (release_dir / "index.php").stat().st_mtime > 0, "the time of unpacking, not the archive's"


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize(
    "members",
    [
        [build_member("../../outside")],
        [build_member("core/../../../outside")],
        [build_member("pipe", kind=tarfile.FIFOTYPE)],
        [build_symlink("x", "/etc/passwd")],
        [build_symlink("up", "../.."), build_member("up/outside")],
        [build_symlink("core/up", "../core"), build_symlink("core/up/x", "../../../outside")],
        [build_symlink("p/q/d", "../.."), build_symlink("x", "p/q/d/../../../outside")],
    ],
)
def test_site_archive_with_path_traversal_or_special_files_is_refused_and_leaves_no_files(
    add_release, tmp_path, form, members
):
    with pytest.raises(layout.LayoutError):
        add_release(form, *members)
    assert {path.name for path in layout.LOCAL_RELEASES_DIR.iterdir()} <= {".lock"}
    assert not list(tmp_path.rglob("outside"))


def test_unpacking_a_site_archive_on_a_full_disk_reports_the_first_error_from_tar(add_release, tmp_path, monkeypatch):
    lines = (
        "tar: core: Cannot mkdir: No space left on device",
        "tar: core/a: Cannot open: No such file or directory",
    )
    fake_program(tmp_path, "tar", "printf '%s\\n' " + shlex.join(lines) + " >&2; exit 2")
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    with pytest.raises(
        layout.LayoutError, match=f"could not be unpacked in {layout.LOCAL_RELEASES_DIR}: No space left on device"
    ):
        add_release("w:gz")
    assert {path.name for path in layout.LOCAL_RELEASES_DIR.iterdir()} <= {".lock"}
