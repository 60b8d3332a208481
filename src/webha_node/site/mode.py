"""Whether a site is quiet or live, and which restore points are its own (docs/decisions/0055-right-by-default.md).

The mode is stored on the volume, outside the restore points. Each node keeps a copy on its own disk, and a marker for
cron, mail and the outbound block.
"""

import json
import time
from dataclasses import asdict, dataclass
from pathlib import Path
from uuid import uuid4

from webha_node.site.closure import set_marker
from webha_node.site.state_folders import STATE_DIR
from webha_node.system.commands import run
from webha_node.system.files import ensure_readable_directory, read_text_or_empty, write_atomically
from webha_node.system.sites import get_site_name, get_volume_mount

MODE_FILE = f"{STATE_DIR}/mode.json"
LOCAL_DIR = Path("/var/lib/webha/modes")
QUIET_AS_COPY, QUIET_BY_SETTING = "copy", "site_quiet"
_INSTANCE_FILE = f"{STATE_DIR}/instance"  # one for all sites
_BLOCK_TIMERS = "webha-quiet*.timer"


@dataclass(frozen=True)
class Mode:
    instance: str = ""  # tells this cluster from a copy that has the same name
    quiet: str = ""  # the reason why the site is quiet
    live_since: float = 0.0  # when the site last went live; 0 if it never has


def parse_mode(text: str) -> Mode:
    stored = json.loads(text or "{}")
    return Mode(**{name: stored[name] for name in Mode.__dataclass_fields__ if name in stored})


def get_quiet_marker(root: str | Path) -> Path:
    return LOCAL_DIR / f"{get_site_name(root)}.quiet"


def read_local_modes() -> dict[str, Mode]:
    """Return the modes by site. A site has none before its first deploy or restore."""
    return {path.stem: parse_mode(path.read_text(encoding="utf-8")) for path in LOCAL_DIR.glob("*.json")}


def write_mode(root: Path, quiet: str) -> None:
    """Make the site quiet for this reason, or live if it is empty."""
    instance_file = get_volume_mount(root) / _INSTANCE_FILE
    for folder in (instance_file.parent, root / STATE_DIR):
        if not folder.is_dir():
            ensure_readable_directory(folder)
    if not instance_file.exists():
        write_atomically(instance_file, uuid4().hex[:12])
    live_since = parse_mode(read_text_or_empty(root / MODE_FILE)).live_since if quiet else time.time()
    mode = Mode(instance_file.read_text(encoding="utf-8"), quiet, live_since)
    write_atomically(root / MODE_FILE, json.dumps(asdict(mode)) + "\n")


def follow_mode(root: Path) -> None:
    """Apply the volume's mode to this node. Nothing changes while the volume is missing."""
    copy = LOCAL_DIR / f"{get_site_name(root)}.json"
    text = read_text_or_empty(root / MODE_FILE)
    if not text or text == read_text_or_empty(copy):
        return
    ensure_readable_directory(LOCAL_DIR)
    set_marker(get_quiet_marker(root), bool(parse_mode(text).quiet))
    for timer in Path("/etc/systemd/system").glob(_BLOCK_TIMERS):
        run("systemctl", "restart", timer.with_suffix(".service").name, seconds=60)
    write_atomically(copy, text)
