"""Request size and time limits derived from php_settings."""

import re
from collections.abc import Mapping

from webha_node.system.sizes import parse_size_bytes

# Response headers that can exceed mod_proxy_fcgi's line length and must not gain a comma. PHP sends them in parts that
# end in HEADER_JOINT (templates/apache/prepend.php.j2).
LONG_HEADERS = (
    *("X-Drupal-Cache-Tags", "Cache-Tags", "Purge-Cache-Tags", "Surrogate-Key", "xkey"),
    *("Content-Security-Policy", "Content-Security-Policy-Report-Only", "Location"),
)
HEADER_JOINT = "~webha~"
_APACHE_BODY_LIMIT = 1 << 30
_PHP_DEFAULTS = {"upload_max_filesize": "2M", "post_max_size": "8M"}  # used if php.ini sets nothing (main/main.c)
# The maximum time that a request waits for a worker.
FPM_WAIT_SECONDS = 5
MAX_REQUEST_SECONDS = 86400
# The paths to which passwords are posted: WordPress's, WooCommerce's and Drupal's.
LOGIN_PATTERN = r"/(wp-login\.php|xmlrpc\.php|my-account/?$|user/login)"
# The sizes that PHP reads without a warning (Zend/zend_ini.c, zend_ini_parse_quantity).
_QUANTITY_PATTERN = re.compile(r"\s*([+-]?(\d+|0x[\da-f]+|0o[0-7]+|0b[01]+)\s*[kmg]?\s*)?", re.IGNORECASE)


def find_size_problems(settings: Mapping[str, str | float | None]) -> list[str]:
    """Return a message for each of the common sizes that PHP would reject. Unlike PHP's check, it runs with --dry."""
    return [
        f'php_settings: {name} is {value!r}: write a whole number, followed by K, M or G, such as "256M"'
        for name in ("memory_limit", *_PHP_DEFAULTS)
        if isinstance(value := settings.get(name), str) and not _QUANTITY_PATTERN.fullmatch(value)
    ]


def upload_limit_warning(settings: Mapping[str, str | float | None]) -> str:
    """Return a warning if upload_max_filesize exceeds post_max_size, or else an empty string."""
    upload, post = (str(settings.get(name, default)) for name, default in _PHP_DEFAULTS.items())
    upload_bytes, post_bytes = parse_size_bytes(upload), parse_size_bytes(post)
    if upload_bytes is None or not post_bytes or upload_bytes <= post_bytes:  # a post_max_size of 0 means no limit
        return ""
    return (
        f"php_settings: upload_max_filesize is {upload}, but post_max_size is {post}, "
        f'so PHP rejects larger uploads: set post_max_size to "{upload}", too'
    )


def choose_body_limit(settings: Mapping[str, str | float | None]) -> int:
    """Return Apache's LimitRequestBody: its default of 1 GiB, or post_max_size if that is larger.

    A result of 0 means no limit.
    """
    post = parse_size_bytes(str(settings.get("post_max_size", _PHP_DEFAULTS["post_max_size"])))
    return 0 if post == 0 else max(_APACHE_BODY_LIMIT, post or 0)


def choose_overdue_seconds(settings: Mapping[str, str | float | None]) -> int:
    """Return the seconds after which a request may be ended, if such requests use up the workers.

    This is one minute more than max_execution_time, but at least 300. If max_execution_time is unlimited, it is one
    day.
    """
    value = str(settings.get("max_execution_time", 30))
    seconds = int(value) if value.isdigit() else 0
    return max(300, seconds + 60) if seconds else MAX_REQUEST_SECONDS


def choose_request_timeout(settings: Mapping[str, str | float | None]) -> int:
    """Return the seconds after which PHP-FPM ends any request. It comes early if prepend.php cannot end hung ones."""
    is_unable = re.search(r"\b(posix_kill|fpm_get_status)\b", str(settings.get("disable_functions", "")))
    return max(choose_overdue_seconds(settings), 0 if is_unable else MAX_REQUEST_SECONDS)
