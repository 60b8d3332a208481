"""Mark the files that a release's .htaccess files would run as PHP or CGI, such as pages that end in .html.

Apache ignores those handlers, and would send the source. It denies each file that has a marker instead
(templates/apache/webha-protection.conf.j2).
"""

import os
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

from webha_node.site import htaccess, htaccess_syntax, layout
from webha_node.system.files import sync_file_system

LINK_NAME = ".webha-sources"  # in the DocumentRoot; it leads to a tree with an empty file for each source
_MARKERS_DIR_NAME = ".source-markers"  # next to the DocumentRoot; it holds one such tree per release
_RUNS_AS_PHP = re.compile(r"\.ph(p|ar|tml)$")
_DENIAL = re.compile(
    r"deny|require (?!all granted)|sslrequire|rewriterule|redirect|setenvif|browsermatch|order allow", re.IGNORECASE
)
_OPENING_TAG = re.compile(rb"<\?(?!xml|xpacket)|\A#!", re.IGNORECASE)


def ensure_markers(root: Path, release: str) -> Path:
    """Return the tree of the release's markers, and create it if it is missing."""
    folder = layout.get_local_dir(root) / _MARKERS_DIR_NAME / release
    if not folder.is_dir():
        partial_dir = folder.with_name(f".{release}.part")
        partial_dir.mkdir(parents=True, exist_ok=True)
        _, served_dir = layout.detect_app_and_served_dir(layout.get_release_dir(root, release))
        for source in find_sources(served_dir):
            marker = partial_dir / source.relative_to(served_dir)
            marker.parent.mkdir(parents=True, exist_ok=True)
            marker.touch()
        if any(partial_dir.iterdir()):
            sync_file_system(partial_dir)
        partial_dir.rename(folder)
    return folder


def remove_markers(root: Path, release: str) -> None:
    shutil.rmtree(layout.get_local_dir(root) / _MARKERS_DIR_NAME / release, ignore_errors=True)


def find_sources(folder: Path) -> Iterator[Path]:
    """Yield the scripts in a cgi-bin, and those to which a .htaccess in or below ``folder`` gives a handler.

    Also yield the files in a subfolder whose denial Apache would skip. Links to the volume are not entered.
    """
    inherited: dict[str, list[str]] = {}
    for parent, _, names in os.walk(folder):
        patterns = inherited[parent] = list(inherited.get(str(Path(parent).parent), ()))
        patterns += [""] * (Path(parent).name == "cgi-bin")
        rules = Path(parent, htaccess.FILE_NAME)
        if htaccess.FILE_NAME in names and rules.is_file():
            text = rules.read_text(encoding="utf-8", errors="replace")
            patterns += list_handler_patterns(text.removeprefix("\ufeff"))
            for pattern in set(_list_unprotected_patterns(text)) if rules.parent != folder else ():
                files = filter(Path.is_file, rules.parent.rglob("*"))
                yield from (path for path in files if _is_match(pattern, path.name))
        for name in names if patterns else ():
            path = Path(parent, name)
            is_handled = not _RUNS_AS_PHP.search(name) and any(_is_match(pattern, name) for pattern in patterns)
            if is_handled and path.is_file() and _OPENING_TAG.search(path.read_bytes()):
                yield path


def _list_unprotected_patterns(text: str) -> Iterator[str]:
    """Yield a pattern for the file names in each denial that Apache may skip. Only old releases can have one."""
    corrected = htaccess_syntax.correct_guards(text)
    if "\0" in text or htaccess_syntax.has_unclear_denial(text):
        yield ""
    skipped = {line for guard in htaccess_syntax.list_corrections(text) for line in htaccess.split_lines(guard)}
    lines = htaccess.iter_lines(corrected)
    yield from (section for section, line in lines if line in skipped and _DENIAL.match(line))


def list_handler_patterns(text: str) -> Iterator[str]:
    """Yield a pattern for the file names in each directive that chooses PHP or CGI."""
    for section, line in htaccess.iter_lines(text):
        directive, arguments = htaccess.split_words(line)
        if directive in ("addhandler", "addtype") and arguments and re.search("php|cgi", arguments[0].lower()):
            yield from (rf"(?i)\.{re.escape(suffix.lstrip('.'))}(\.|$)" for suffix in arguments[1:])
        elif directive in ("sethandler", "forcetype") and arguments and re.search("php|cgi", arguments[0].lower()):
            yield section


def _is_match(pattern: str, name: str) -> bool:
    try:
        return re.search(pattern, name) is not None
    except re.error:  # only Apache understands it
        return True
