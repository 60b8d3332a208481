"""The names of files that Apache never serves. The patterns ignore case, and mean the same to Apache and to Python."""

import re
from collections.abc import Iterable

_COPY_SUFFIX = r"(~|[._-](bak|bkp?|backup|old|orig|original|save|sw[op]|copy|dist)[\d._-]*)$"
_COMPRESSED = r"(gz|bz2|xz|zst)"
_NO_ASSET = r"(?!.*\.(css|js|mjs|map|png|jpe?g|gif|svg|webp|avif|ico|woff2?|pdf|mp[34])$)"
# Denied in all folders: dumps, logs, and copies of scripts and settings.
SECRET_PATTERN = "|".join(
    (
        rf"^{_NO_ASSET}.*\.((my)?sql|sqldump)([._~-].*)?$",
        r"\.wpress$",
        rf"(\.log|^(php_?)?error_?log|[._-](error|access)_log)([._-][\d._-]+)?(\.txt|\.old|\.{_COMPRESSED})?$",
        rf"^{_NO_ASSET}.*\.ph(p\d?|tml)[^a-z\d](?!(.*\.)?ph(p|tml)$)",
        rf"^{_NO_ASSET}(?!.*\.php$)(.*[ ._-])?wp-config",
    )
)
# Denied among the code. An editor may upload such files on purpose.
CODE_SECRET_PATTERN = "|".join(
    (
        _COPY_SUFFIX,
        r"\.(php\d|pht|sqlite3?|db|dump|env|key|pem|p12|pfx|ppk)$",
        r"^(php\d?\.ini|auth\.json|env\.\w*local|id_(rsa|dsa|ecdsa|ed25519)|sftp-config.*\.json|ftpsync\.settings)$",
    )
)
ARCHIVE_PATTERN = rf"\.(zip|tar|tgz|tbz2?|txz|7z|rar|jpa|daf|tar\.\w+)(\.?\d+)?$|^[^.]+\.{_COMPRESSED}$"


def build_download_pattern(downloads: Iterable[str]) -> str:
    """Return the pattern for the paths in site_downloads. Without any, it matches nothing."""
    files = [re.escape(path.lstrip("/")).replace(r"\*", "[^/]*").replace(r"\#", r"\x23") for path in downloads]
    return f"({'|'.join(files)})$" if files else "(?!)"


def is_archive(path: str) -> bool:
    return re.search(ARCHIVE_PATTERN, path.rpartition("/")[2], re.IGNORECASE) is not None


def is_listed(path: str, downloads: Iterable[str]) -> bool:
    return re.match(build_download_pattern(downloads), path) is not None
