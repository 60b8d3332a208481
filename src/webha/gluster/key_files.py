"""The files with a node's TLS key and trusted CAs for Gluster."""

from pathlib import PurePosixPath

from webha.gluster.facts import GLUSTER_10_TLS_DIRECTORY, TLS_CA_PATH, TLS_CERTIFICATE_PATH, TLS_KEY_PATH
from webha.ground.manifest import MANAGED_HEADER
from webha.machine.operations import File
from webha.secrets.keys import NodeCertificate

_DEBIAN_WITH_GLUSTER_10 = 12


def list_key_paths(
    debian: int, paths: tuple[str, ...] = (TLS_CERTIFICATE_PATH, TLS_KEY_PATH, TLS_CA_PATH)
) -> list[str]:
    """Return ``paths`` in each directory in which this Debian release's Gluster looks for them."""
    folders = ("/etc/ssl", GLUSTER_10_TLS_DIRECTORY) if debian == _DEBIAN_WITH_GLUSTER_10 else ("/etc/ssl",)
    return [f"{folder}/{PurePosixPath(path).name}" for folder in folders for path in paths]


def build_gluster_key_files(keys: NodeCertificate, debian: int) -> list[File]:
    return [
        File(copy, f"# {MANAGED_HEADER} (tasks/gluster.py)\n{text}", mode=mode)
        for path, text, mode in (
            (TLS_CERTIFICATE_PATH, keys.certificate, "644"),
            (TLS_KEY_PATH, keys.key, "600"),
            (TLS_CA_PATH, keys.trusted, "644"),
        )
        for copy in list_key_paths(debian, (path,))
    ]
