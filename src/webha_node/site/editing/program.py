"""The program behind an editable site's socket. systemd starts it for each connection of the site's PHP.

PHP sends one word per line (templates/wordpress/editor.php.j2), and gets an empty line or an error for each:

- ``begin``: a change begins. An earlier one that was not saved is dropped.
- ``save``: the change is complete, and becomes the current release.
- ``reset``: the working copy is from another release, or does not exist on this node.

One connection works at a time. When it ends, everything that was not saved is dropped.
"""

import os
import sys
from contextlib import suppress
from pathlib import Path

from webha_node.site import change, layout, web_server, webroot
from webha_node.site.editing import saving
from webha_node.site.editing.working_copy import WorkingCopy
from webha_node.site.model import Site, select_site
from webha_node.system import files
from webha_node.system.refusal import ChangeError
from webha_node.system.sites import get_site_path

Values = Site
SITE_VARIABLE, KEEP_VARIABLE = "WEBHA_SITE", "WEBHA_KEEP"
CHANGING_FILE = Path("/run/webha/working-copy.changing")  # exists while a change is neither saved nor dropped
LOCK_FILE = Path("/run/webha/working-copy.lock")
_MAX_LINE_BYTES = 16


class Session:
    """The work of one connection."""

    def __init__(self, root: Path) -> None:
        self._root, self._working_copy = root, WorkingCopy(root)
        self._stamp, self._changing = layout.get_working_copy_stamp(root), get_site_path(CHANGING_FILE, root)
        self._release = files.read_text_or_empty(self._stamp)
        self.has_saved = False

    def begin(self) -> None:
        self.catch_up()
        self._changing.touch()

    def save(self) -> None:
        """Save the working copy. Without ``begin``, that has what a plugin has written by itself."""
        self._changing.touch()
        release = saving.save_changes(self._root, self._working_copy, self._release)
        if release != self._release:
            print(f"saved the release {release}", file=sys.stderr)
            self._record_release(release)
            self.has_saved = True
        self._changing.unlink()

    def reset(self) -> None:
        release = layout.get_current_release(self._root) or ""
        if webroot.get_document_root(self._root).resolve().name != release:
            web_server.follow_current_release(self._root)
        self._changing.touch()
        self._working_copy.reset(release)
        self._record_release(release)
        self._changing.unlink()

    def catch_up(self) -> None:
        """Reset the working copy if it is from another release, or has a change that was not saved."""
        if self._changing.exists() or self._is_outdated():
            self.reset()

    def _is_outdated(self) -> bool:
        served = webroot.get_document_root(self._root).resolve().name
        return not self._release == served == layout.get_current_release(self._root)

    def _record_release(self, release: str) -> None:
        files.write_atomically(self._stamp, release)
        self._release = release


def main(first_site: Site) -> None:
    os.umask(0o022)
    root = Path(select_site(first_site, os.environ[SITE_VARIABLE]).root)
    with files.hold_local_lock(get_site_path(LOCK_FILE, root)):
        session = Session(root)
        try:
            session.catch_up()
            if _answer_requests(session):
                session.reset()
            if session.has_saved:
                saving.prune_releases(root, int(os.environ[KEEP_VARIABLE]))
        except change.CHANGE_ERRORS as error:
            _answer(str(error))


def _answer_requests(session: Session) -> bool:
    """Work until the connection ends. Return True if the site may have changed the working copy."""
    actions, has_changed = {b"begin\n": session.begin, b"save\n": session.save}, False
    with suppress(ConnectionError):
        while line := sys.stdin.buffer.readline(_MAX_LINE_BYTES):
            try:
                if line in actions:
                    has_changed = True
                    actions[line]()
                elif line != b"reset\n":
                    raise ChangeError("the request is unknown")
            except change.CHANGE_ERRORS as error:
                _answer(str(error) or type(error).__name__)
            else:
                _answer("")
    return has_changed


def _answer(error: str) -> None:
    text = "".join(filter(str.isprintable, " ".join(error.split())))
    if text:
        print(text, file=sys.stderr)
    with suppress(ConnectionError):  # PHP does not always wait
        os.write(sys.stdout.fileno(), f"{text}\n".encode())
