"""The version of this package."""

from functools import cache
from importlib.metadata import PackageNotFoundError, version

from packaging.version import InvalidVersion, Version

MINIMUM_VERSION, MINIMUM_COMMIT = "0.7.0", "52516109"  # of a cluster that this version can upgrade


@cache
def get_package_version() -> str:
    try:
        return version("pyinfra-webha")
    except PackageNotFoundError:
        return "no version"


def is_newer(first: str, second: str) -> bool:
    """Return True if both texts are versions, and the first is the later one."""
    try:
        return Version(first) > Version(second)
    except InvalidVersion:
        return False
