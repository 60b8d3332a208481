"""Find out whether imported uploads have lost their content, as they can in a power cut."""

from base64 import b64decode
from pathlib import PurePosixPath
from shlex import quote
from typing import ClassVar

from pyinfra.context import host

from webha.ground import probe
from webha.ground.fact import ANY_EXIT_STATUS, Probe
from webha.site.transfer.uploads import UploadsArchive
from webha_node.site.apps import App
from webha_node.site.transfer.importer import PRIVATE_DIR


class EmptyFiles(Probe[frozenset[str] | None]):
    """The relative paths of the empty files below a folder, or None if the search failed or took too long.

    + folder: the folder to search
    """

    statuses: ClassVar = {"paths": ANY_EXIT_STATUS}

    def command(self, folder: str) -> str:
        # base64, because a name may contain any bytes.
        search = rf"timeout 45 find -H {quote(folder)} -type f -empty -printf '%P\0' | base64"
        return probe.build_script({"paths": f"bash -o pipefail -c {quote(search)}"})

    def answer(self, answers: probe.Answers) -> frozenset[str] | None:
        if not answers["paths"].ok:
            return None
        return frozenset(b64decode(answers["paths"].text).decode(errors="surrogateescape").split("\0")[:-1])


def is_import_intact(archive: UploadsArchive, root: str, app: App, *, private: bool) -> bool:
    """Return True if it is certain that no file with content in the archive is empty on the volume."""
    folder = PurePosixPath(root, app.uploads)
    empty = host.get_fact(EmptyFiles, folder=str(folder.with_name(PRIVATE_DIR) if private else folder))
    return empty is not None and not any(
        path in empty and (member.size or member.kind == "same") for member, path in archive.held.members_with_paths
    )
