"""A folder that stands in for the volume, and a fake site that can lose power at any step."""

import io
import json
import tarfile
from pathlib import Path

from webha_node.site import layout, model, release_store
from webha_node.site.application import DatabaseCheck, UpdateCommands
from webha_node.site.apps import APPS
from webha_node.system.refusal import ChangeError

OLD, NEW = "11.1.9-aaaaaaaa", "11.2.10-bbbbbbbb"
CODE = ("index.php", "core/lib/Drupal.php", "modules/README.txt", "vendor/autoload.php", "robots.txt")


class PowerLoss(BaseException):
    """A simulated power loss."""


def write_tree(top: Path, version: str, names: tuple[str, ...] = CODE, docroot: str = "") -> None:
    for name in names:
        path = top / docroot / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"{version} {name}")


def write_archive(
    path: Path, version: str, names: tuple[str, ...] = CODE, docroot: str = "", links: dict[str, str] | None = None
) -> Path:
    with tarfile.open(path, "w:gz") as tar:
        for name in names:
            content = f"{version} {name}".encode()
            member = tarfile.TarInfo("/".join(filter(None, ("site", docroot, name))))
            member.size, member.mode = len(content), 0o666
            tar.addfile(member, io.BytesIO(content))
        for name, target in (links or {}).items():
            member = tarfile.TarInfo(f"site/{name}")
            member.type, member.linkname = tarfile.SYMTYPE, target
            tar.addfile(member)
    return path


def create_volume(root: Path) -> Path:
    """Create a site as tasks/drupal.py leaves it, with its code at the top of the volume."""
    write_tree(root, OLD)
    (root / "sites/default/files").mkdir(parents=True)
    (root / "sites/default/settings.php").write_text("ours")
    (root / layout.RELEASE_MARKER_FILE).write_text(json.dumps({"checksum": "sha256:aaaaaaaa", "version": "11.1.9"}))
    (root / layout.RELEASES_DIR).mkdir()
    return root


def store_release(root: Path, archive: Path, release: str, metadata: dict[str, str]) -> None:
    """Add a release. If its name lacks the suffix for the local disk, unpack it on the volume, as 0.7.0 could."""
    if release.endswith(layout.LOCAL_SUFFIX):
        release_store.add_release(root, archive, release, metadata)
        return
    release_dir = layout.get_release_dir(root, release)
    release_dir.mkdir(parents=True)
    release_store._unpack_release(archive, release_dir)
    if (app := APPS.get(metadata.get("app", ""))) and app.marker:
        (release_dir / app.marker).touch()
    release_store._move_bundled_shared_files_aside(release_dir)
    layout.link_shared_paths(root, release)
    layout.write_release_metadata(root, release, metadata)


class FakeSite:
    """A site with its database. ``cut``: the number of the step that loses power. ``fails``: the step that fails."""

    site = model.Site("/srv/site", "10.0.0.250", "drupal", "web")

    def __init__(self, root: Path, updates: int = 3, cut: int = -1, fails: str = "") -> None:
        self.root, self.updates, self.fails = root, updates, fails
        self.cut, self.steps = cut, 0
        self.database, self.closed = "old", False
        self.rows = self.acknowledged = 0  # written by visitors outside maintenance mode
        self.rows_by_dump: dict[str, int] = {}  # the dump's file name: its row count
        self.closed_while_updating = True
        self.commands_run: list[tuple[str, bool]] = []  # each with the maintenance mode at that time

    def step(self, name: str) -> None:
        if not self.closed:
            self.rows += 1
            self.acknowledged += 1
        self.steps += 1
        if self.steps == self.cut:
            raise PowerLoss
        if name == self.fails:
            raise ChangeError(f"{name} failed")

    def check_database(self, release: str) -> DatabaseCheck:
        self.step("look")
        pending = release == NEW and self.database == "old"
        return DatabaseCheck(
            [f"system_update_{number}" for number in range(self.updates if pending else 0)], [], self.closed
        )

    def run_database_updates(self, release: str) -> None:
        assert release == NEW
        self.closed_while_updating = self.closed
        self.database = "half"
        self.step("update")
        self.database = "new"
        self.step("updated")

    def run_command(self, release: str, line: str, commands: UpdateCommands) -> None:
        assert release == NEW
        self.commands_run.append((line, self.closed))
        if line in commands.database_commands:
            self.database = "half"
            self.step(line)
            self.database = "new"
        else:
            self.step(line)

    def rebuild_caches(self, release: str) -> None:
        self.step(f"rebuild {release}")

    def set_maintenance_mode(self, release: str, closed: bool) -> None:  # noqa: ARG002 (the same for every release)
        self.step("close" if closed else "open")
        self.closed = closed
        self.step("closed" if closed else "opened")

    def list_admin_paths(self) -> list[str]:
        return ["/user/login"]

    def wait_for_open_requests(self) -> None:
        assert self.closed
        self.step("settle")

    def dump_database(self, path: Path) -> None:
        self.step("dump")
        path.write_text(self.database)
        self.rows_by_dump[path.name] = self.rows

    def restore_database(self, path: Path) -> None:
        self.database = "half"
        self.step("restore")
        self.database, self.rows = path.read_text(), self.rows_by_dump[path.name]

    def reload_web_server(self) -> None:
        self.step("reload")

    def wait_for_front_page(self, closed: bool) -> None:
        assert closed == self.closed
        self.step("answers")
