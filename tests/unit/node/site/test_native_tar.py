"""Unpacking with tar and with Python gives the same release and refuses the same archives."""

import io
import shlex
import stat
import tarfile

import pytest

from webha_node.site import layout, native_tar, release_store

from ...stubs import fake_program
from .volume import NEW, volume

LOCAL = f"{NEW}{layout.LOCAL_SUFFIX}"
FORMS = {"w": True, "w:gz": True, "w:xz": False, "w:bz2": False}  # archive mode: whether native tar unpacks it


def member(name, mode=0o644, kind=tarfile.REGTYPE, target=""):
    one = tarfile.TarInfo(f"site/{name}")
    one.mode, one.type, one.linkname, one.uid, one.gid = mode, kind, target, 1234, 1234
    return one


def link(name, target):
    return member(name, 0o777, tarfile.SYMTYPE, target)


@pytest.fixture
def place(tmp_path, monkeypatch):
    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", tmp_path / "disk")
    (tmp_path / "www").mkdir()
    root = volume(tmp_path / "www")

    def placed(form, *members):
        with tarfile.open(tmp_path / "archive", form) as tar:
            for one in (member("index.php"), member("core/lib/Drupal.php"), *members):
                content = one.name.encode() if one.isfile() else b""
                one.size = len(content)
                tar.addfile(one, io.BytesIO(content))
        assert native_tar.can_read_archive(tmp_path / "archive") == FORMS[form]
        release_store.add_release(root, tmp_path / "archive", LOCAL, {})
        return layout.get_release_dir(root, LOCAL)

    return placed


@pytest.mark.parametrize("form", FORMS)
def test_unpacked_release_gets_standard_modes_and_owner_regardless_of_the_archive(place, tmp_path, form):
    long = f"closed/{'ñ' * 90}.txt"
    home = place(
        form,
        member("", 0o777, tarfile.DIRTYPE),
        member("closed", 0o2700, tarfile.DIRTYPE),
        member(long, 0o600),
        member("bin/tool", 0o6777),
        member("open.txt", 0o677),
        link("bin/index", "../index.php"),
    )
    modes = {"": 0o755, "closed": 0o755, long: 0o644, "bin": 0o755, "bin/tool": 0o755, "open.txt": 0o644}
    assert {name: stat.S_IMODE((home / name).stat().st_mode) for name in modes} == modes
    assert {(home / name).owner() for name in modes} == {tmp_path.owner()}
    assert (home / long).read_text() == f"site/{long}"
    assert (home / "bin/index").read_text() == "site/index.php"
    assert (home / "index.php").stat().st_mtime > 0, "the time of unpacking, not the archive's"


@pytest.mark.parametrize("form", ["w:gz", "w:xz"])
@pytest.mark.parametrize(
    "members",
    [
        [member("../../outside")],
        [member("core/../../../outside")],
        [member("pipe", kind=tarfile.FIFOTYPE)],
        [link("x", "/etc/passwd")],
        [link("up", "../.."), member("up/outside")],
        [link("p/q/d", "../.."), link("x", "p/q/d/../../../outside")],
    ],
)
def test_release_archive_with_path_traversal_or_special_files_is_refused_and_cleaned_up(place, tmp_path, form, members):
    with pytest.raises(layout.LayoutError):
        place(form, *members)
    assert list(layout.LOCAL_RELEASES_DIR.iterdir()) == []
    assert not list(tmp_path.rglob("outside"))


def test_unpacking_a_release_on_a_full_disk_reports_tars_first_error(place, tmp_path, monkeypatch):
    lines = (
        "tar: core: Cannot mkdir: No space left on device",
        "tar: core/a: Cannot open: No such file or directory",
    )
    fake_program(tmp_path, "tar", "printf '%s\\n' " + shlex.join(lines) + " >&2; exit 2")
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    with pytest.raises(
        layout.LayoutError, match=f"could not be unpacked in {layout.LOCAL_RELEASES_DIR}: No space left on device"
    ):
        place("w:gz")
    assert list(layout.LOCAL_RELEASES_DIR.iterdir()) == []
