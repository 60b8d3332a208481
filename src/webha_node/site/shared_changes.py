"""Find the changes of a release that cannot take effect, because all releases share the volume's copy of the file."""

import filecmp
import re
from pathlib import Path

from webha_node.site import layout, own_settings
from webha_node.system.hints import OptionHint
from webha_node.system.refusal import ChangeRefusedError

# What the application ships as examples, and what the site writes.
_IGNORED_PATTERN = re.compile(
    r"(?:.*/)?(?:(?:default|example)\.[^/]*|README[^/]*|development\.services\.yml|\.git\w+|[^/]*[.-](?:example|dist))"
    r"|(?:[^/]+/(?:files|private)|files|uploads|\.[\w-]*writable)/.*"
)


def list_ineffective_changes(root: Path, current: str, release: str) -> list[str]:
    """Return the shared files that ``release`` has changed, unless the volume has the same change."""
    old, new = (layout.get_release_dir(root, name) / layout.BUNDLED_SHARED_DIR for name in (current, release))
    shared = root / layout.detect_app(new.parent).shared
    names = sorted(str(path.relative_to(new)) for path in new.rglob("*") if path.is_file())
    return [
        str(shared / name)
        for name in names
        if not _IGNORED_PATTERN.fullmatch(name)
        and not any(_is_equal(new / name, other / name) for other in (old, shared))
        and not own_settings.is_managed_file(shared / name)
    ]


def require_effective_changes(root: Path, current: str, release: str) -> None:
    if paths := list_ineffective_changes(root, current, release):
        raise ChangeRefusedError(
            f"the code changes files that stay on the volume through updates: {', '.join(paths[:10])}. Make the same "
            f"change there on one node. To keep the volume's files as they are, add {OptionHint('force', True)}"
        )


def _is_equal(path: Path, other: Path) -> bool:
    return other.is_file() and filecmp.cmp(path, other, shallow=False)
