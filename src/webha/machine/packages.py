"""The apt repository that the settings add to Debian's."""

from typing import Any

from webha.machine.repository import require_key_file
from webha.settings.schema import Settings


def build_mariadb_repository_arguments(data: Settings, suite: str) -> dict[str, Any]:
    """Return the arguments for the operation that adds MariaDB's apt repository for the Debian ``suite``.

    They come from the ``mariadb_repository`` settings; see :func:`webha.machine.repository.repository`.
    A missing key file stops the run.
    """
    require_key_file("mariadb_repository_key", data.mariadb_repository_key)
    return {
        "slug": "mariadb",
        "uri": data.mariadb_repository,
        "suite": suite,
        "key": data.mariadb_repository_key,
        "fingerprint": data.mariadb_repository_fingerprint,
    }
