"""The disk checks: a test write detects a read-only disk, and only relevant file systems are checked for space."""

import os
import subprocess

import pytest

from webha.status import facts
from webha_node.monitor import conditions

from ..stubs import fake_program

REFUSED = "mktemp: failed to create file via template '/x/webha.XXXXXX': "


@pytest.mark.parametrize(
    ("mktemp", "expected"),
    [
        (None, ""),
        (f'echo "{REFUSED}Read-only file system" >&2; exit 1', "{}"),
        (f'echo "{REFUSED}Input/output error" >&2; exit 1', "{}"),
        (f'echo "{REFUSED}No space left on device" >&2; exit 1', ""),  # df reports a full disk
    ],
)
def test_disk_is_reported_read_only_if_a_test_write_fails_for_a_reason_other_than_space(
    tmp_path, monkeypatch, mktemp, expected
):
    scratch = tmp_path / "scratch"
    scratch.mkdir()
    if mktemp is not None:
        fake_program(tmp_path / "bin", "mktemp", mktemp)
        monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}:{os.environ['PATH']}")
    script = conditions.READ_ONLY_CHECK_SCRIPT.format(brick=tmp_path, scratch=scratch)
    result = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True)
    unwritable = [path for path in ("/", "/var") if not os.access(path, os.W_OK)]  # both, unless the user is root
    assert result.stdout.splitlines() == unwritable + expected.format(scratch).splitlines()
    assert list(scratch.iterdir()) == []


# A stub of df that maps each path to its file system.
DF = r"""
for path do :; done
case $path in
  /srv/brick|/var/lib/mysql) set -- /dev/vdb /srv/brick 41 ext4;;
  /var/log) set -- /dev/vdc /var/log 96 ext4;;
  /usr) set -- /dev/loop0 /usr 100 squashfs;;
  *) set -- /dev/vda1 / 7 ext4;;
esac
case " $all " in *" -x $4 "*) echo "df: no file systems processed" >&2; exit 1;; esac
echo "Filesystem 1024-blocks Used Available Capacity Mounted on"; echo "$1 100 $3 0 $3% $2"
"""


def test_disk_usage_check_covers_only_file_systems_that_hold_the_system_data_or_logs(tmp_path, monkeypatch):
    """An always-full image at /mnt, or a nearly full backup disk, is never queried."""
    fake_program(tmp_path / "bin", "df", f'all=$*; echo "$@" >> {tmp_path}/asked\n{DF}')
    monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}:{os.environ['PATH']}")
    brick = tmp_path / "brick"
    brick.mkdir()
    script = (
        facts.DISK_USAGE_SCRIPT.format(brick=brick).replace(str(brick), "/srv/brick").replace("[ ! -d $d ]", "false")
    )
    result = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True)
    assert result.stdout.splitlines() == ["/ 7%", "/srv/brick 41%", "/var/log 96%"]
    queried = {line.split()[-1] for line in (tmp_path / "asked").read_text().splitlines()}
    assert queried == {*facts.MONITORED_DIRS, "/srv/brick"}


def test_disk_usage_script_reports_the_root_file_system_with_the_real_df(tmp_path):
    script = facts.DISK_USAGE_SCRIPT.format(brick=tmp_path / "absent")
    result = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True)
    usage = dict(line.rsplit(" ", 1) for line in result.stdout.splitlines())
    assert usage["/"][:-1].isdigit()
