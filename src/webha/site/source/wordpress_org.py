"""Download WordPress, and its plugins, themes and translations, on the control machine."""

import shutil
import time
import zipfile
import zlib
from http import HTTPStatus
from http.client import HTTPException, HTTPResponse
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile
from typing import IO
from urllib.error import HTTPError

from webha.formats.errors import ReleaseError
from webha_node.system.files import sync_tree
from webha_node.system.https import open_url

_RETRY_SECONDS = (5, 10)  # the pauses after a busy answer without Retry-After
_MAX_RETRY_SECONDS = 30


class PackageError(ReleaseError):
    """One package cannot be downloaded or unpacked."""


def _open_with_retries(url: str) -> HTTPResponse:
    for default_seconds in _RETRY_SECONDS:
        try:
            return open_url(url)
        except HTTPError as error:
            header = error.headers.get("Retry-After", "")
            seconds = int(header) if header.isdecimal() else default_seconds
            is_busy = error.code in (HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.SERVICE_UNAVAILABLE)
            if not is_busy or seconds > _MAX_RETRY_SECONDS:
                raise
            time.sleep(seconds)
    return open_url(url)


def download_package(url: str, folder: Path) -> bool:
    """Unpack the zip file at ``url`` as ``folder``. Return False if the server has none. Raises PackageError."""
    try:
        with _open_with_retries(url) as response, TemporaryFile() as file:
            shutil.copyfileobj(response, file)
            unpack_package(file, folder, url, is_kept=True)
    except (OSError, HTTPException) as error:
        if isinstance(error, HTTPError) and error.code == HTTPStatus.NOT_FOUND:
            return False
        raise PackageError(f"this machine cannot download {url} ({getattr(error, 'reason', error)})") from error
    return True


def unpack_package(file: Path | IO[bytes], folder: Path, name: str, *, is_kept: bool = False) -> None:
    """Unpack a zip file as ``folder``, without the one folder that encloses its content. Raises PackageError."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(dir=folder.parent) as scratch:
        content = Path(scratch, "content")
        try:
            with zipfile.ZipFile(file) as archive:
                archive.extractall(content)  # zipfile creates no links, and stays inside the folder
            first, *others = content.iterdir()
        except (OSError, zipfile.BadZipFile, zlib.error) as error:
            raise PackageError(f"{name} cannot be unpacked as a zip file ({error}): download it again") from error
        if is_kept:  # later runs trust a folder that exists
            sync_tree(content)
        (first if first.is_dir() and not others else content).rename(folder)
