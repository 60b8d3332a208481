"""The patch that lets an older node accept a newer node's state transfer, run on an excerpt of MariaDB's script."""

import shutil
import subprocess

import pytest

from webha_node.upkeep import sst_patch

OLD_SST_SCRIPT = """\
INFO_FILE='xtrabackup_galera_info'
MAGIC_FILE="$dir/$INFO_FILE"
checkf=1
    if [ $checkf -eq 1 ]; then
        if [ ! -r "$MAGIC_FILE" ]; then
            exit 32
        fi
    fi
cat "$MAGIC_FILE"
"""


@pytest.fixture
def sst_script(tmp_path, monkeypatch):
    path = tmp_path / "wsrep_sst_mariabackup"
    path.write_text(OLD_SST_SCRIPT)
    path.chmod(0o755)
    monkeypatch.setattr(sst_patch, "SST_SCRIPT", path)
    return path


def receive_transfer(sst_script, tmp_path, name):
    folder = tmp_path / name
    folder.mkdir()
    (folder / name).write_text("uuid:7\n")
    return subprocess.run(["sh", "-c", f"dir={folder}; . {sst_script}"], capture_output=True, text=True, check=False)


def test_patched_galera_sst_script_accepts_transfers_from_older_and_newer_mariadb(sst_script, tmp_path):
    assert receive_transfer(sst_script, tmp_path, "mariadb_backup_galera_info").returncode == 32
    sst_patch.patch_sst_script()
    changed = sst_script.read_text()
    sst_patch.patch_sst_script()
    assert sst_script.read_text() == changed
    assert sst_script.stat().st_mode & 0o777 == 0o755
    for name in ("xtrabackup_galera_info", "mariadb_backup_galera_info"):
        shutil.rmtree(tmp_path / name, ignore_errors=True)
        assert receive_transfer(sst_script, tmp_path, name).stdout == "uuid:7\n"


@pytest.mark.parametrize(
    "text", [OLD_SST_SCRIPT.replace("xtrabackup", "mariadb_backup"), "INFO_FILE='xtrabackup_galera_info'\n"]
)
def test_galera_sst_script_of_a_newer_or_unknown_version_is_not_patched(sst_script, text):
    sst_script.write_text(text)
    sst_patch.patch_sst_script()
    assert sst_script.read_text() == text
