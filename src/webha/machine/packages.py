"""The apt repository that the settings add to Debian's."""

from typing import Any

from webha.settings.schema import Settings


def build_mariadb_repository_arguments(data: Settings, suite: str) -> dict[str, Any]:
    """Return the arguments for the operation that adds MariaDB's apt repository for the Debian ``suite``.

    They come from the ``mariadb_repository`` settings; see :func:`webha.machine.repository.repository`.
    """
    return {
        "slug": "mariadb",
        "uri": data.mariadb_repository,
        "suite": suite,
        "key": data.mariadb_repository_key,
        "fingerprint": data.mariadb_repository_fingerprint,
    }
