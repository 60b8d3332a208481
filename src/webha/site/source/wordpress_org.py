"""Download WordPress, and its plugins, themes and translations, on the control machine."""

import shutil
import zipfile
import zlib
from http import HTTPStatus
from http.client import HTTPException
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile
from typing import IO
from urllib.error import HTTPError

from webha.formats.errors import ReleaseError
from webha_node.system.files import sync_tree
from webha_node.system.https import open_url


def download_package(url: str, folder: Path) -> bool:
    """Unpack the zip file at ``url`` as ``folder``. Return False if the server has none. Raises ReleaseError."""
    try:
        with open_url(url) as response, TemporaryFile() as file:
            shutil.copyfileobj(response, file)
            unpack_package(file, folder, url, is_kept=True)
    except (OSError, HTTPException) as error:
        if isinstance(error, HTTPError) and error.code == HTTPStatus.NOT_FOUND:
            return False
        raise ReleaseError(f"this machine cannot download {url} ({getattr(error, 'reason', error)})") from error
    return True


def unpack_package(file: Path | IO[bytes], folder: Path, name: str, *, is_kept: bool = False) -> None:
    """Unpack a zip file as ``folder``, without the one folder that encloses its content. Raises ReleaseError."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(dir=folder.parent) as scratch:
        content = Path(scratch, "content")
        try:
            with zipfile.ZipFile(file) as archive:
                archive.extractall(content)  # zipfile creates no links, and stays inside the folder
            first, *others = content.iterdir()
        except (OSError, zipfile.BadZipFile, zlib.error) as error:
            raise ReleaseError(f"{name} cannot be unpacked as a zip file ({error}): download it again") from error
        if is_kept:  # later runs trust a folder that exists
            sync_tree(content)
        (first if first.is_dir() and not others else content).rename(folder)
