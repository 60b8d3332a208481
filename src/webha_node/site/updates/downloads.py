"""Have WordPress's updater unpack the updates into an unserved folder, and pack them for the control machine."""

import json
import os
import shutil
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from tempfile import mkdtemp
from typing import BinaryIO

from webha_node.site import file_list, layout, local_releases
from webha_node.site.application import Application
from webha_node.site.updates.script import run_script
from webha_node.system.disk_space import require_free_space
from webha_node.system.refusal import ChangeError
from webha_node.web.account import find_account

SCRATCH_DIR, FOLDER_PREFIX = Path("/var/tmp"), "webha-patch."  # noqa: S108 (mkdtemp creates the folder)
RESULT_FILE, PACKAGES_FILE, LIST_FILE, CODE_FILE = "result.json", "packages.tar.gz", "files.gz", "code.tar.gz"
_NEEDED_BYTES = 600_000_000  # for the core and several large plugins, packed and unpacked
_TIMEOUT_SECONDS = 3600


def download_updates(application: Application, selection: Mapping[str, object], with_code: bool = False) -> None:
    """Print the folder that has the updates, their description, and the list of the running release's files."""
    pack_for_control_machine(application.root, partial(_collect_packages, application, selection), with_code)


def pack_for_control_machine(root: Path, collect: Callable[[Path], None], with_code: bool) -> None:
    """Print a new folder with the files that ``collect`` writes, and with those about the site's running release."""
    for leftover in SCRATCH_DIR.glob(f"{FOLDER_PREFIX}*"):  # of a run that was killed
        if leftover.lstat().st_uid == os.geteuid() and time.time() - leftover.lstat().st_mtime > 2 * _TIMEOUT_SECONDS:
            shutil.rmtree(leftover, ignore_errors=True)
    require_free_space({SCRATCH_DIR: _NEEDED_BYTES}, "the download of the updates")
    folder = Path(mkdtemp(prefix=FOLDER_PREFIX, dir=SCRATCH_DIR))
    try:
        collect(folder)
        release = layout.get_current_release(root)
        with create_private_file(folder / LIST_FILE) as file:
            file.write(file_list.encode_list(local_releases.read_entries(root, release)))
        if with_code:
            _pack_folder((), layout.get_code_dir(root, release), folder / CODE_FILE)
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)
        raise
    print(folder)


def _collect_packages(application: Application, selection: Mapping[str, object], folder: Path) -> None:
    account, work = find_account(application.root), folder / "work"
    folder.chmod(0o711)
    work.mkdir(mode=0o700)
    shutil.chown(work, account.user)
    result = run_script(application, _TIMEOUT_SECONDS, action="download", folder=str(work), **selection)
    with create_private_file(folder / RESULT_FILE) as file:
        file.write(json.dumps(result).encode())
    _pack_folder(account.run_as, work / "packages", folder / PACKAGES_FILE)  # root never reads the site's files


def create_private_file(path: Path) -> BinaryIO:
    path.touch(mode=0o600)
    return path.open("wb")


def _pack_folder(run_as: Sequence[str], folder: Path, archive: Path) -> None:
    options = ("-I", "gzip -1", "--hard-dereference", f"--exclude=./{layout.BUNDLED_SHARED_DIR}")
    with create_private_file(archive) as file:
        command = (*run_as, "tar", "-c", *options, "-C", str(folder), ".")
        process = subprocess.run(command, cwd="/", stdout=file, stderr=subprocess.PIPE, check=False)
    if process.returncode:
        raise ChangeError(f"{folder} could not be packed: {process.stderr.decode(errors='replace').strip()}")
