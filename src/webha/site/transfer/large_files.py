"""Send large files to a node and fetch them from there, with progress."""

import base64
import shutil
import time
from collections.abc import Sequence
from pathlib import Path

from pyinfra.api.exceptions import PyinfraError

from webha.ground import shell
from webha.machine.operations import build_upload_command
from webha.run.node_progress import show_progress
from webha.run.progress import Progress
from webha.run.remote import NodeRefusedError, NodeRunner
from webha_node.system.files import compute_sha256
from webha_node.system.hints import OptionHint
from webha_node.system.progress import format_progress

_DOWNLOAD_CHUNK_BYTES = 16 << 20
# During the transfer the file has a temporary name from mktemp (webha.machine.operations.build_upload_command).
_SENT_BYTES_SCRIPT = 'stat -c %s "$1".?????? 2>/dev/null | head -n 1'


def _describe_transfer(action: str, done_bytes: int, total_bytes: int, started_at: float) -> str:
    done = done_bytes / 1e6
    return format_progress(action, done, total_bytes / 1e6, "MB", done / max(time.monotonic() - started_at, 0.001))


def is_already_sent(all_nodes: NodeRunner, name: str, path: Path, remote_path: str) -> bool:
    """Return True if an interrupted run has left the whole file on the node."""
    script = '[ ! -f "$1" ] || [ ! -O "$1" ] || sha256sum < "$1"'
    words = all_nodes.run(name, shell.build_script(script, remote_path), all_nodes.timeout_seconds).split()
    return bool(words) and words[0] == compute_sha256(path)


def send_file(all_nodes: NodeRunner, name: str, path: Path, remote_path: str) -> None:
    size, started_at = path.stat().st_size, time.monotonic()

    def read_progress() -> str:
        sent = all_nodes.run(name, shell.build_script(_SENT_BYTES_SCRIPT, remote_path), 20).strip()
        return _describe_transfer("sending", int(sent), size, started_at) if sent.isdigit() else ""

    with show_progress(read_progress):
        all_nodes.run(name, build_upload_command(path, remote_path), all_nodes.timeout_seconds)


def download_files(all_nodes: NodeRunner, name: str, remote_paths: Sequence[str], folder: Path) -> None:
    """Download files of any size into the new ``folder``, and make them readable only by the current user.

    The data is sent over standard output, because pyinfra's own download needs an SFTP subsystem.
    """
    sizes = {path: int(all_nodes.run(name, shell.build_command("stat", "-c", "%s", path), 60)) for path in remote_paths}
    total, done, started_at = sum(sizes.values()), 0, time.monotonic()
    folder.mkdir(mode=0o700, parents=True)
    if (free := shutil.disk_usage(folder).free) < total:
        folder.rmdir()
        raise NodeRefusedError(
            f"{folder.parent} on the control machine has {free / 1e6:.0f} MB free, but the export has "
            f"{total / 1e6:.0f} MB: free some space, or name another folder with {OptionHint('to', 'FOLDER')}"
        )
    for remote_path, size in sizes.items():
        path = folder / Path(remote_path).name
        path.touch(mode=0o600)
        with path.open("wb") as file:
            while file.tell() < size:
                # pyinfra's cost is per line, so the lines are long.
                script = f'tail -c +{file.tell() + 1} "$1" | head -c {_DOWNLOAD_CHUNK_BYTES} | base64 -w 32768'
                chunk = base64.b64decode(all_nodes.run(name, shell.build_script(script, remote_path), 1200))
                if not chunk:
                    raise PyinfraError(
                        f"{name}: {remote_path} has {size} bytes, but only {file.tell()} arrived in the download: run "
                        "this again"
                    )
                done += file.write(chunk)
                Progress.detail = _describe_transfer("downloading", done, total, started_at)
