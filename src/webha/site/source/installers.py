"""Keep a migration plugin's installer out of a release. It would let any visitor replace the site or read its dump."""

import re
from dataclasses import replace

from webha.formats.archive_listing import print_selection
from webha.formats.normalized_tar import ArchiveContents

# The names that Duplicator itself removes after a migration (its define.php).
_HASH = r".+_[a-z0-9]{7,}_\d{14}_"
_DUPLICATOR_NAME = re.compile(rf"dup-installer(-.*)?|({_HASH})?installer(-backup)?\.php|{_HASH}archive\.(zip|daf)")


def omit_installer(root: ArchiveContents) -> ArchiveContents:
    """Return the contents of a WordPress site without Duplicator's files at its top."""
    found = set(filter(_DUPLICATOR_NAME.fullmatch, {name.partition("/")[0] for name in root.names}))
    if not found - {"installer.php"}:  # alone, it may be the owner's script
        return root
    print_selection(f"Duplicator's installer is not sent: {', '.join(sorted(found))}")
    indexes = {index for index, path in enumerate(root.paths) if path and path.partition("/")[0] in found}
    return replace(root, left=root.left | indexes)
