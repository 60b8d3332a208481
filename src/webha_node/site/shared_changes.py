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
    """Return the volume's files that hide changed ones of ``release``, unless they have the same change."""
    releases = [layout.get_release_dir(root, name) for name in (current, release)]
    old, new = (folder / layout.BUNDLED_SHARED_DIR for folder in releases)
    shared = root / layout.detect_app(new.parent).shared
    names = [name for name in _list_changed_files(new, new, old, shared) if not _IGNORED_PATTERN.fullmatch(name)]
    paths = [shared / name for name in names if not own_settings.is_managed_file(new / name)]
    new = layout.detect_app_and_served_dir(releases[1])[1]
    old = releases[0] / new.relative_to(releases[1])
    for name in layout.list_served_names(root, release):
        if (root / name).exists() and not (root / name).is_symlink():  # the owner has put it there
            paths += [root / changed for changed in _list_changed_files(new / name, new, old, root)]
    return sorted(map(str, paths))


def list_compared_files(release_dir: Path) -> list[Path]:
    """Return the release's own versions of the shared files, with which the next update is compared."""
    top = release_dir / layout.BUNDLED_SHARED_DIR
    paths = (path for path in top.rglob("*") if path.is_file() and not path.is_symlink())
    return [path for path in paths if not _IGNORED_PATTERN.fullmatch(str(path.relative_to(top)))]


def _list_changed_files(entry: Path, top: Path, *other_tops: Path) -> list[str]:
    names = (str(path.relative_to(top)) for path in (entry, *entry.rglob("*")) if path.is_file())
    return [name for name in names if not any(_is_equal(top / name, other / name) for other in other_tops)]


def require_effective_changes(root: Path, current: str, release: str) -> None:
    if paths := list_ineffective_changes(root, current, release):
        is_managed = any(own_settings.is_managed_file(Path(path)) for path in paths)
        remedy = "Put your own settings into settings.local.php there" if is_managed else "Make the same change there"
        raise ChangeRefusedError(
            f"the code changes files that stay on the volume through updates: {', '.join(paths[:10])}. {remedy}, on "
            f"one node. To keep the volume's files as they are, add {OptionHint('force', True)}"
        )


def _is_equal(path: Path, other: Path) -> bool:
    return other.is_file() and filecmp.cmp(path, other, shallow=False)
