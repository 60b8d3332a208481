"""Data reaches the disk before the name or marker that vouches for it, as the order of system calls shows."""

import re
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from webha.deployment.node_files import WRITE_SCRIPT
from webha.machine.operations import File, build_upload_command, build_write_command
from webha_node.backup.record import DEPLOYMENT_DIR

from .node.site.volume import NEW, create_volume, write_archive
from .stubs import get_stdin

pytestmark = pytest.mark.skipif(not shutil.which("strace"), reason="needs strace")

# Each program writes the file ``path``.
PROGRAMS = {
    "state file": "from webha_node.system.files import write_atomically; write_atomically(path, 'a')",
    "cached file": "from webha.ground.atomic_file import write_atomically\nwith write_atomically(path): pass",
    "new secret": "from webha.secrets.credentials import *; get_or_create_secret(path.name, path.parent)",
    "replaced secret": "from webha.secrets.credentials import *; write_secret_file(path.name, 'a', path.parent)",
    "refreshed task": "from webha.settings.folder_refresh import _replace_file; _replace_file(path, 'a')",
    "rollback dump": """
from types import SimpleNamespace
from webha_node.sql import dumping
dumping.database.measure_tables = lambda _: SimpleNamespace(rows=0)
dumping._write_compressed_dump = dumping.require_free_space = lambda *_, **__: None
dumping.dump_database('site', path)""",
}


def trace(folder: Path, command: Sequence[str], stdin: str = "") -> list[str]:
    """Return the syncs, renames and links that a command makes, each with the name of its last path."""
    log = folder / "trace"
    strace = ["strace", "-fyz", "-o", str(log), "-e", "trace=/^(f?sync|syncfs|rename.*|link.*)$"]
    subprocess.run([*strace, *command], input=stdin, text=True, check=True, timeout=120)
    calls = []
    for call, arguments in re.findall(r"^\d+ +(\w+)\((.*)", log.read_text(), re.MULTILINE):
        paths = ["", *re.findall(r'[<"]([^<>" ]+)[>"]', arguments)]
        calls.append(f"{call if 'sync' in call else 'name'} {Path(paths[-1]).name}")
    return calls


def trace_python(path: Path, program: str) -> list[str]:
    code = f"from pathlib import Path; path = Path({str(path)!r})\n{program}"
    return trace(path.parent, [sys.executable, "-Bc", code])


def assert_durable(calls: list[str], folder: Path) -> None:
    assert calls[-2:] == ["name file", f"fsync {folder.name}"]
    assert calls[-3].startswith("fsync .")


@pytest.mark.parametrize("kind", PROGRAMS)
def test_file_is_synced_before_it_gets_its_name_and_its_folder_afterwards(tmp_path, kind):
    assert_durable(trace_python(tmp_path / "file", PROGRAMS[kind]), tmp_path)


def test_managed_file_is_on_disk_when_its_command_ends(tmp_path):
    command = build_write_command(File(f"{tmp_path}/file", "a", owner=tmp_path.owner()))
    assert_durable(trace(tmp_path, ["sh", "-c", command.get_raw_value()], get_stdin(command)), tmp_path)


def test_deployment_record_is_on_disk_when_its_command_ends(tmp_path):
    script = WRITE_SCRIPT.replace(DEPLOYMENT_DIR, str(tmp_path))
    assert_durable(trace(tmp_path, ["sh", "-euc", script], "file YQ==\n"), tmp_path)


def test_uploaded_archive_is_synced_before_it_gets_its_name(tmp_path):
    command = build_upload_command(Path(__file__), f"{tmp_path}/file")
    calls = trace(tmp_path, ["sh", "-c", command.get_raw_value()], get_stdin(command))
    assert [call.split()[0] for call in calls] == ["fsync", "name"]


def test_lock_of_a_node_program_is_synced_before_it_gets_its_name(tmp_path):
    program = "from webha_node.system import lock; lock.LOCK_PATH = path\nwith lock.hold_node_lock('a', 'b'): pass"
    assert trace_python(tmp_path / "lock", program) == ["fsync .lock", "name lock"]


def test_release_and_its_archive_are_synced_before_their_markers_without_a_sync_of_all_disks(tmp_path):
    release = f"{NEW}-local"
    (tmp_path / "www").mkdir()
    write_archive(tmp_path / "a.tar.gz", release)
    program = f"""
import shutil
from webha_node.site import layout, local_releases, release_store
layout.LOCAL_RELEASES_DIR = path.parent / 'disk'
local_releases.PROGRESS_FILE = path.parent / 'release.percent'
release_store.add_release(path, path.parent / 'a.tar.gz', {release!r}, {{}})
shutil.rmtree(layout.LOCAL_RELEASES_DIR)
local_releases.ensure_local_copy(path, {release!r})"""
    calls = trace_python(create_volume(tmp_path / "www"), program)
    before_marker = set(calls[: calls.index(f"name {release}.json")])
    assert {"syncfs disk", f"fsync .{release}.tar.gz.part", f"fsync {release}.files.gz"} <= before_marker
    assert calls[-5:-3] == [f"syncfs .{release}.part", f"name {release}"]
    assert "sync " not in calls
