"""The PHP version of each supported Debian release."""

from collections.abc import Mapping

PHP_BY_DEBIAN: Mapping[int, tuple[int, int]] = {12: (8, 2), 13: (8, 4)}
PHP_VERSIONS: Mapping[int, str] = {debian: f"{major}.{minor}" for debian, (major, minor) in PHP_BY_DEBIAN.items()}


def parse_php_version(text: str) -> tuple[int, int]:
    major, minor = text.split(".")
    return int(major), int(minor)
