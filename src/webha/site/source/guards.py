"""Refuse code that would run wrongly or unprotected on the cluster."""

import re
from codecs import BOM_UTF8
from collections.abc import Container
from shlex import quote

from webha.formats.errors import ReleaseError
from webha.formats.normalized_tar import ArchiveContents
from webha.formats.site_locator import format_names
from webha_node.site import htaccess, htaccess_syntax

# A prepended script is often a login check or a firewall, and without short tags a script is sent as text. PHP cuts a
# form at max_input_vars. The others change stored times, or protect the site.
_GUARD_PATTERN = re.compile(
    rb"(?mi)^(?:\xef\xbb\xbf)?[ \t]*(?:php_(?:value|flag)[ \t]+)?"
    rb"(auto_(?:pre|ap)pend_file|short_open_tag|max_input_vars|date\.timezone|open_basedir|session\.cookie_secure)"
    rb"[ \t=]+"
    rb"""(?![ \t=]|["']?(?:none|off|0)?["']?[ \t\r]*$)"""
)


def require_safe_code(code: ArchiveContents, php_settings: Container[str]) -> None:
    """Raise ReleaseError if the code fails any check of this module."""
    require_decided_php_settings(code, php_settings)
    require_readable_rules(code)
    require_no_lfs_pointers(code)


def require_decided_php_settings(code: ArchiveContents, php_settings: Container[str]) -> None:
    """Raise ReleaseError if the code relies on a PHP setting in a file that PHP ignores here."""
    for path, content in code.found.settings_files.items():
        name = path.removeprefix(code.top)
        if name.rpartition("/")[2] in (".htaccess", ".user.ini") and name in code.names:
            for key in (match.decode().lower() for match in _GUARD_PATTERN.findall(content)):
                if key not in php_settings:
                    raise ReleaseError(
                        f"{name} sets {key}, but PHP takes its settings only from php_settings: add {key} there, and "
                        "deploy. If the site does not need it, remove that line"
                    )


def require_readable_rules(code: ArchiveContents) -> None:
    """Raise ReleaseError for a .htaccess whose encoding or spelling would make Apache skip a rule, such as a denial."""
    for path, content in code.found.settings_files.items():
        name = path.removeprefix(code.top)
        if name.rpartition("/")[2] == htaccess.FILE_NAME and name in code.names:
            if b"\0" in content:
                raise ReleaseError(
                    f"{name} is in UTF-16, which Apache cannot read: convert it with iconv -f UTF-16 -t UTF-8"
                )
            if content.startswith(BOM_UTF8):
                raise ReleaseError(
                    f"{name} begins with a byte-order mark, which makes Apache skip its first rule: save it as UTF-8 "
                    f"without BOM, or run perl -pi -e 's/^\\xEF\\xBB\\xBF//' {quote(name)}"
                )
            is_read = name.partition("/")[0] not in htaccess.UNREAD_DIRS
            if is_read and (invalid := htaccess_syntax.find_invalid_line(content.decode(errors="replace"))):
                number, word = invalid
                raise ReleaseError(
                    f"{name}, line {number}: Apache does not know {word!r} in a .htaccess, and would skip that rule. "
                    "Correct or remove it. If it is meant for another server's module, put it into <IfModule>"
                )


def require_no_lfs_pointers(code: ArchiveContents) -> None:
    if listed := format_names(sorted(name for name in code.names if code.top + name in code.found.lfs_pointers)):
        raise ReleaseError(f"the code has Git LFS pointers in place of files: {listed}. Fetch them with git lfs pull")
