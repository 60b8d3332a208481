"""Limits on requests that follow from php_settings."""

import re
from collections.abc import Mapping

_UNITS = {"": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30}
_OF_PHP = {"upload_max_filesize": "2M", "post_max_size": "8M"}  # where php.ini says nothing (main/main.c)


def useless(settings: Mapping[str, str | float | None]) -> str:
    """Say that no upload of the allowed size gets in, since the request around it would be too large; empty where it does."""
    upload, post = (str(settings.get(name, default)) for name, default in _OF_PHP.items())
    largest, request = _bytes(upload), _bytes(post)
    if largest is None or not request or largest <= request:  # post_max_size 0: no limit
        return ""
    return (
        f"php_settings: upload_max_filesize is {upload}, but post_max_size is {post}, so no upload larger than that gets in: set post_max_size "
        f'to "{upload}", too'
    )


def choose_body_limit(settings: Mapping[str, str | float | None]) -> int:
    """Return Apache's LimitRequestBody: its default of 1 GiB, or more if post_max_size allows more. 0 means no limit."""
    post = _bytes(str(settings.get("post_max_size", _OF_PHP["post_max_size"])))
    return 0 if post == 0 else max(_UNITS["g"], post or 0)


def choose_request_timeout(settings: Mapping[str, str | float | None]) -> int:
    """Return the seconds after which PHP-FPM ends a request: 300, or a minute more than max_execution_time."""
    value = str(settings.get("max_execution_time", 30))
    seconds = int(value) if value.isdigit() else 0
    return max(300, seconds + 60) if seconds else 86400


def _bytes(text: str) -> int | None:
    found = re.fullmatch(r"\s*(\d+)\s*([kmg]?)\s*", text.lower())
    return int(found[1]) * _UNITS[found[2]] if found else None
