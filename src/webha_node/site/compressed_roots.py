"""Twins of the DocumentRoot with compressed copies of the release's styles and scripts (decision 0058).

A copy has the same name as its original, and the same .htaccess files above it, so Apache applies the same rules.
Apache uses the copies only while :data:`READY_FILE` exists (templates/apache/compressed-roots.part).
"""

import hashlib
import json
import os
import re
import shutil
import stat
import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from webha_node.site import brick_root, brick_rules, htaccess
from webha_node.system import files

# By content coding, in order of preference. Brotli's level 9 takes three times as long, for 1.5% fewer bytes.
COMMANDS = {"br": ("brotli", "-c", "-q", "6"), "gzip": ("gzip", "-c", "-6", "-n")}
# The paths that get copies. They have no hidden names, and no characters that mean something to mod_rewrite.
PATH_PATTERN = r"(?:/[\w@-][\w@.-]*)+\.(?:css|m?js)"
CHECK_SECONDS = 300  # how often to look for files that were edited by hand
# These files are next to the DocumentRoot.
READY_FILE = ".compressed-ready"  # holds the fingerprint of the DocumentRoot that the copies match
_CHECKED_FILE = ".compressed-checked"  # its time is that of the last attempt to update the copies
_INDEX_FILE = ".compressed-index"  # lists the originals whose copies are on disk
_PARTIAL_FILE = ".compressed-partial"
# A rule that concerns the encoding, or that may process the content.
_CONTENT_RULE = re.compile(
    r"no-gzip|no-brotli|gzip-only|[\[,](H|handler)=|^(Filter|Substitute)|^AddEncoding(?! \S+ \.?svgz$)"
    r"|^(Add|Set)OutputFilter\w*+(?! \"?(DEFLATE|BROTLI_COMPRESS|BROTLI_COMPRESS;DEFLATE)\"?( |$))"
    r"|^Header .*(Content-(Encoding|Length)|\b(set|unset|edit\*?) \"?Vary)",
    re.IGNORECASE,
)
# Any other use of the path could look for a neighbouring file, which has no copy.
_OWN_FILE_TEST = re.compile(r"RewriteCond \"?%\{(REQUEST|SCRIPT)_FILENAME\}\"? \"?!?-[dfls]\b", re.IGNORECASE)


class _Original(NamedTuple):
    inode: int
    ctime_ns: int
    mtime_ns: int
    sha256: str


def get_compressed_root(document_root: Path, coding: str) -> Path:
    return Path(f"{document_root}-{coding}")


def find_conflicting_rule(text: str) -> str | None:
    """Return a line of Apache's configuration that might have another effect on a copy than on its original."""
    for line in htaccess.split_lines(text):
        if _CONTENT_RULE.search(line) or ("_FILENAME" in line.upper() and not _OWN_FILE_TEST.match(line)):
            return line
    return brick_rules.find_path_dependent_rule(re.sub(r"(?m)(?<=[ !])-l\b", "-f", text))


def withdraw_copies(document_root: Path) -> None:
    """Make Apache compress for each request until the copies have been updated."""
    document_root.with_name(_CHECKED_FILE).unlink(missing_ok=True)
    with suppress(FileNotFoundError):
        document_root.with_name(READY_FILE).unlink()
        files.sync_folder(document_root.parent)


def withdraw_outdated_copies(document_root: Path, target: Path) -> None:
    """Withdraw the copies unless they match ``target``, to which the DocumentRoot is about to point."""
    fingerprint = files.read_text_or_empty(document_root.with_name(READY_FILE))
    if fingerprint and fingerprint != _compute_fingerprint(document_root, target):
        withdraw_copies(document_root)


def is_update_due(document_root: Path) -> bool:
    try:
        return abs(time.time() - document_root.with_name(_CHECKED_FILE).stat().st_mtime) > CHECK_SECONDS
    except FileNotFoundError:
        return document_root.is_symlink()


def update_copies(document_root: Path) -> None:
    """Make the copies match the DocumentRoot, and let Apache use them. Raises OSError or CalledProcessError."""
    os.umask(0o022)
    document_root.with_name(_CHECKED_FILE).touch()
    target = document_root.resolve()
    fingerprint = _compute_fingerprint(document_root, target)
    rules = _read_top_level_rules(document_root, target)
    sources = {} if rules is None else dict(_list_top_level_sources(document_root, target, rules))
    try:
        _write_trees(document_root, sources, rules or "")
    except (OSError, subprocess.CalledProcessError):
        document_root.with_name(READY_FILE).unlink(missing_ok=True)
        raise
    with files.hold_local_lock(document_root.with_name(".lock")):
        if fingerprint != _compute_fingerprint(document_root, document_root.resolve()):
            withdraw_copies(document_root)
        elif fingerprint != files.read_text_or_empty(document_root.with_name(READY_FILE)):
            files.write_atomically(document_root.with_name(READY_FILE), fingerprint)


def _compute_fingerprint(document_root: Path, target: Path) -> str:
    """Return a checksum of the top-level rules and links. The links name the release."""
    rules = _read_top_level_rules(document_root, target)
    links = [] if rules is None else sorted((path.name, path.readlink()) for path in _list_links(target))
    return hashlib.sha256(ascii((rules, links)).encode()).hexdigest()


def _list_links(folder: Path) -> list[Path]:
    return [path for path in folder.iterdir() if path.is_symlink()]


def _read_top_level_rules(document_root: Path, target: Path) -> str | None:
    """Return the text of the top-level .htaccess, or None if the site can have no copies."""
    path = target / htaccess.FILE_NAME
    # Root must not copy a file that the site can choose or change.
    is_in_release = path.resolve().is_relative_to(document_root.parent.resolve())
    if not is_in_release or any(brick_root.list_unmanaged_reasons(document_root)):
        return None
    text = files.read_text_or_empty(path)
    return None if find_conflicting_rule(text) else text


def _list_top_level_sources(document_root: Path, target: Path, rules: str) -> Iterator[tuple[str, Path]]:
    has_relative_rule = brick_rules.find_relative_rule(rules) is not None
    for link in _list_links(target):
        folder = link.readlink()
        if folder.is_relative_to(document_root.parent) and not link.name.startswith("."):
            yield from _list_sources(folder, f"/{link.name}", has_relative_rule)


def _list_sources(folder: Path, url: str, has_relative_rule: bool) -> Iterator[tuple[str, Path]]:
    """Yield the URL path and the location of each file below ``folder`` that gets copies. Links are not followed."""
    mode, rules_path = folder.lstat().st_mode, folder / htaccess.FILE_NAME
    if not (stat.S_ISDIR(mode) and mode & stat.S_IXOTH) or rules_path.is_symlink():
        return
    rules = files.read_text_or_empty(rules_path)
    inherits_relative_rule = has_relative_rule and brick_rules.has_rewrite_options(rules)
    if find_conflicting_rule(rules) or brick_rules.find_relative_rule(rules) or inherits_relative_rule:
        return
    for entry in list(os.scandir(folder)):
        path = f"{url}/{entry.name}"
        if entry.is_dir(follow_symlinks=False):
            yield from _list_sources(Path(entry), path, has_relative_rule)
        elif re.fullmatch(PATH_PATTERN, path, re.ASCII) and entry.is_file(follow_symlinks=False):
            status = entry.stat()
            if status.st_size and status.st_mode & stat.S_IROTH:
                yield path, Path(entry)


def _write_trees(document_root: Path, sources: dict[str, Path], rules: str) -> None:
    """Update the twins in place. A file that the previous release had too keeps its copies."""
    index_path = document_root.with_name(_INDEX_FILE)
    known: dict[str, _Original] = {}
    with suppress(ValueError):  # there is no index yet
        known = {url: _Original(*row) for url, row in json.loads(files.read_text_or_empty(index_path)).items()}
    originals = {url: _describe_original(path, known.get(url)) for url, path in sources.items()}
    kept = {url: known[url] for url in originals if url in known and known[url].sha256 == originals[url].sha256}
    if kept != known:  # an interrupted update must not leave entries for the copies that it has replaced
        files.write_atomically(index_path, json.dumps(kept))
    has_written = False
    for number, (coding, command) in enumerate(COMMANDS.items(), 1):
        root = get_compressed_root(document_root, coding)
        urls = set(sources) if shutil.which(command[0]) else set()
        _prepare_folders(root, urls, document_root, rules)
        for url in urls:
            copy = Path(f"{root}{url}")
            # Last-Modified has the original's seconds, and the microseconds give each coding its own ETag.
            mtime_ns = originals[url].mtime_ns // 10**9 * 10**9 + 1000 * number
            if url not in kept or not copy.exists():
                _compress(command, sources[url], document_root.with_name(_PARTIAL_FILE)).replace(copy)
                has_written = True
            if copy.stat().st_mtime_ns != mtime_ns:
                os.utime(copy, ns=(mtime_ns, mtime_ns))
    if has_written or originals != known:
        files.sync_file_system(document_root.parent)
        files.write_atomically(index_path, json.dumps(originals))


def _describe_original(path: Path, known: _Original | None) -> _Original:
    status = path.stat()
    if known and (known.inode, known.ctime_ns) == (status.st_ino, status.st_ctime_ns):
        return known
    return _Original(status.st_ino, status.st_ctime_ns, status.st_mtime_ns, files.compute_sha256(path))


def _compress(command: tuple[str, ...], source: Path, output: Path) -> Path:
    with output.open("wb") as copy:
        subprocess.run((*command, source), stdout=copy, check=True)
    return output


def _prepare_folders(root: Path, urls: set[str], document_root: Path, rules: str) -> None:
    """Leave only the copies of ``urls`` in a twin, and give each of their folders the original's .htaccess."""
    folders = {"", *(url[: slash.start()] for url in urls for slash in re.finditer("/", url))}
    for parent, subfolders, names in os.walk(root):
        folder = parent.removeprefix(str(root))
        for name in subfolders:
            if f"{folder}/{name}" not in folders:
                shutil.rmtree(Path(parent, name))
        for name in names:
            if name != htaccess.FILE_NAME and f"{folder}/{name}" not in urls:
                Path(parent, name).unlink()
    root.mkdir(exist_ok=True)
    for folder in sorted(folders - {""}):
        # The link exists even if its target does not, so that a rule that is added by hand applies at once.
        link = Path(f"{root}{folder}", htaccess.FILE_NAME)
        if not link.is_symlink():
            link.parent.mkdir(exist_ok=True)
            link.symlink_to(f"{document_root}{folder}/{htaccess.FILE_NAME}")
    # The owner's own RewriteBase comes later, and wins.
    text = f"RewriteBase /\n{rules}" if brick_rules.find_relative_rule(rules) else rules
    if not text:
        (root / htaccess.FILE_NAME).unlink(missing_ok=True)
    elif text != files.read_text_or_empty(root / htaccess.FILE_NAME):
        files.write_atomically(root / htaccess.FILE_NAME, text)
