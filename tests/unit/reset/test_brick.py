"""Erasing a brick: a plain directory is deleted, and a mount point is emptied except for lost+found."""

import os
import subprocess

import pytest

from webha.gluster.facts import Gluster
from webha.reset import operations as reset

from ..gluster.test_gluster import make_node_state
from ..stubs import execute_operation, fake_program

ID = "0123456789abcdef"
XATTRS = {
    ".": ["trusted.gfid", "trusted.glusterfs.volume-id", "trusted.glusterfs.dht"],
    "lost+found": ["trusted.gfid"],
}
# The stubs keep an entry's extended attributes as the lines of a file.
GETFATTR = """
case "$*" in *--only-values*) printf '\\001\\043\\105\\147\\211\\253\\315\\357'; exit;; esac
for entry do :; done
[ -e "$entry" ] || exit 1
echo "# file: $entry"; sed 's/$/=0s00/' "$marks/of $entry"
"""
SETFATTR = """
[ "$1 $2" = "-h -x" ] && grep -qx "$3" "$marks/of $4" && echo "$4 $3" >> "$marks/log" && sed -i "/^$3$/d" "$marks/of $4"
"""


@pytest.fixture
def erase(tmp_path):
    """Return a function that erases a temporary brick, which is a mount point or a plain directory."""
    brick, xattrs_dir, tools = tmp_path / "data/brick", tmp_path / "marks", tmp_path / "bin"
    for folder in (brick / ".glusterfs/00", brick / "sites", xattrs_dir):
        folder.mkdir(parents=True)
    for name in ("index.php", ".webha-release", ".glusterfs/00/x"):
        (brick / name).write_text("x")
    fake_program(tools, "getfattr", GETFATTR)
    fake_program(tools, "setfattr", SETFATTR)

    def run(mount):
        if mount:
            (brick / "lost+found").mkdir()
        for name, lines in XATTRS.items():
            (xattrs_dir / f"of {name}").write_text("".join(f"{line}\n" for line in lines))
        fake_program(tools, "mountpoint", f"exit {0 if mount else 1}")
        state = make_node_state(brick="used", brick_id=ID, known={"fs_ha": ID})
        paths = {"brick": str(brick), "root": "/srv/www"}
        (command,) = execute_operation(
            reset.erase_brick, "fs_ha", ["nodoha"], facts={Gluster: state}, peers={"nodoha": state}, **paths
        ).commands
        text = command.get_raw_value().replace("/var/lib/glusterd", str(tmp_path / "glusterd"))
        environment = {"PATH": f"{tools}:{os.environ['PATH']}", "marks": str(xattrs_dir)}
        result = subprocess.run(["sh", "-c", text], env=environment, capture_output=True, text=True, check=False)
        assert (result.returncode, result.stderr) == (0, "")
        return brick, (xattrs_dir / "log").read_text().splitlines()

    return run


def test_reset_empties_a_gluster_brick_that_is_a_mount_point_and_removes_its_xattrs(erase):
    brick, removed = erase(mount=True)
    assert [path.name for path in brick.iterdir()] == ["lost+found"]
    assert sorted(removed) == sorted(f"{entry} {name}" for entry, names in XATTRS.items() for name in names)
    assert removed[-1] == ". trusted.glusterfs.volume-id", "an interrupted reset must still recognise the brick"


def test_reset_deletes_a_gluster_brick_directory_but_keeps_its_parent(erase):
    brick, removed = erase(mount=False)
    assert not brick.exists()
    assert brick.parent.is_dir()
    assert removed[-1] == ". trusted.glusterfs.volume-id"
