"""A node in a temporary folder: its configuration, its programs and its facts. One folder is both brick and volume."""

import io
import json
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import asdict, replace
from pathlib import Path
from unittest.mock import patch

from tests.sequence.driver import CONFIRM
from tests.sequence.model import LIVE, STAGING
from tests.sequence.repository import Repository
from webha.ground.probe import Answer, Answers
from webha.settings.schema import Settings
from webha.site.facts import SiteReleases
from webha.site.state import IMPORTING_TABLE, MARKER_TABLES, ReleaseState, SiteState
from webha_node import entry, protocol, values
from webha_node.backup import program as backup_program
from webha_node.backup import repository
from webha_node.site import journal, layout, replacement, web_server
from webha_node.site.model import DESCRIPTION_FILE, Site
from webha_node.site.transfer.importer import IMPORT_RECORD_FILE
from webha_node.sql import database
from webha_node.system import sites

NAME, CLUSTER, ADDRESS = "web1", CONFIRM[1], "192.0.2.10"


class CommandError(Exception):
    """The failure or refusal of a node program or a command."""

    def __init__(self, code: int, output: str) -> None:
        super().__init__(output)
        self.code = code


def configure_node(volume: Path, target: Repository) -> dict[str, Site]:
    """Write the configuration that a deploy would install, and return the sites by name."""
    live, staging = (
        Site(str(sites.get_site_root(volume, name)), ADDRESS, f"site_{name}", f"site_{name}", f"{name}.example.org")
        for name in (LIVE, STAGING)
    )
    for folder in (Path(staging.root), sites.CONFIG_DIR / STAGING):
        folder.mkdir(parents=True)
    brick = {"name": NAME, "brick": str(volume), "volume": "www"}
    keep = {period: str(count) for period, count in Settings.backup_keep.items()}
    backup = backup_program.Values(
        **brick, **live.storage, cluster=CLUSTER, vip=ADDRESS, limit=0, log_days=7, keep=keep
    )
    values.NODE_CONFIG_PATH.write_text(
        json.dumps({"site": asdict(live), "copy": brick, "docroot-keeper": brick, "backup": asdict(backup)})
    )
    (sites.CONFIG_DIR / STAGING / DESCRIPTION_FILE).write_text(json.dumps({"site": asdict(staging)}))
    repository.ENVIRONMENT_FILE.write_text(f"RESTIC_REPOSITORY={target.folder}\nRESTIC_PASSWORD={target.password}\n")
    return {LIVE: live, STAGING: staging}


def call_program(site: Site, request: protocol.OneSiteRequest) -> str:
    """Run a node program in this process, and return its output. Raises CommandError."""
    stdin, output = io.StringIO(replace(request, site=site.further_name).encode()), io.StringIO()
    with patch("sys.stdin", stdin), redirect_stdout(output), redirect_stderr(output):
        try:
            status = entry.main([request.program])
        except SystemExit as error:
            status = error.code
    if isinstance(status, str):
        raise CommandError(1, output.getvalue() + status)
    if status:
        raise CommandError(status, output.getvalue())
    return output.getvalue()


def read_releases(site: Site) -> ReleaseState:
    """Answer the queries of the fact SiteReleases, whose script needs Gluster, and let the fact parse them."""
    root = Path(site.root)
    texts = {
        **dict.fromkeys(("mounted", "holds", "top"), ""),
        "running": str((root / layout.CURRENT_LINK).readlink()),
        "placed": _list_newest_first(root / layout.RELEASES_DIR),
        "journal": _read_optional_file(root / layout.RELEASES_DIR / journal.FILE_NAME),
        "told": _read_optional_file(sites.get_site_path(web_server.SERVED_RELEASE_FILE, root)),
        "imported": _read_optional_file(root / IMPORT_RECORD_FILE),
        "here": _list_newest_first(layout.get_local_dir(root)),
    }
    return SiteReleases().answer(Answers({name: Answer(text, 0) for name, text in texts.items()}))


def read_site_state(site: Site) -> SiteState:
    """Return what the fact SiteInstallation would report on a healthy node."""
    tables = set(database.run_sql(f"SHOW TABLES FROM {site.database}").split())
    release = json.loads(Path(site.root, layout.RELEASE_MARKER_FILE).read_text())
    unfinished = replacement.read_marker(Path(site.root))
    return SiteState(
        mounted=True,
        code="complete",
        release=release["checksum"],
        primary=True,
        database=True,
        tables=len(tables.difference(MARKER_TABLES)),
        installing=False,
        password_hash=None,
        privileges=True,
        settings="ours",
        importing=IMPORTING_TABLE in tables,
        app=release["app"],
        replacement=unfinished,
    )


def _list_newest_first(folder: Path) -> str:
    return "\n".join(path.name for path in sorted(folder.iterdir(), key=lambda path: -path.lstat().st_mtime_ns))


def _read_optional_file(path: Path) -> str:
    return path.read_text() if path.exists() else ""
