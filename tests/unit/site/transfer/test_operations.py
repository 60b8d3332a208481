"""Import, export and drush operations, and their checks on the control machine."""

import base64
import json
import subprocess
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from pyinfra.api.exceptions import PyinfraError

from tests.unit.site.archives import write_tar
from tests.unit.site.test_operations import LOCATION
from tests.unit.site.test_release_decisions import FLAT, SITE, build_node_states
from tests.unit.stubs import NAMES, execute_operation, get_stdin
from webha.formats.archive_reader import iter_members
from webha.ground.manifest import SCRATCH_DIR, UPLOAD_DIR
from webha.run import remote
from webha.site.facts import SiteInstallation, SiteReleases
from webha.site.release_decisions import decide_import
from webha.site.source.archive import ReleaseError, compute_file_checksum, verify_archive
from webha.site.source.composer import pack_project
from webha.site.transfer import inputs, large_files, operations
from webha.site.transfer.empty_files import EmptyFiles
from webha.site.transfer.uploads import read_uploads_archive

MYSQL8 = Path(__file__).parents[1] / "mysql8.sql"
EMPTY = replace(SITE, tables=0)


def test_site_import_requires_a_database_or_uploads_argument():
    with pytest.raises(ReleaseError, match="say what to import"):
        inputs.parse_import_paths(None, None)
    assert inputs.parse_import_paths("/d.sql", None) == (Path("/d.sql"), None)


@pytest.mark.parametrize(
    ("volume", "site", "kind", "action"),
    [
        (FLAT, EMPTY, "database", "bring"),
        (FLAT, SITE, "files", "bring"),
        (FLAT, replace(SITE, importing=True), "database", "bring"),
        (FLAT, replace(SITE, installing=True), "database", "refuse"),
        (replace(FLAT, imported=("sha256:1",)), EMPTY, "database", "bring"),
        (replace(FLAT, imported=("sha256:1",)), replace(SITE, importing=True), "database", "bring"),
        (replace(FLAT, imported=("sha256:1",)), EMPTY, "files", "nothing"),
        (FLAT, SITE, "database", "refuse"),
        (FLAT, replace(EMPTY, tables=None), "database", "refuse"),
        (FLAT, replace(EMPTY, privileges=False), "database", "refuse"),
        (FLAT, replace(EMPTY, settings="absent"), "database", "refuse"),
        (FLAT, replace(EMPTY, code="none"), "files", "refuse"),
        (replace(FLAT, mounted=False), EMPTY, "files", "refuse"),
        (replace(FLAT, imported=("sha256:1",)), SITE, "database", "nothing"),
        (None, EMPTY, "files", "refuse"),
        (FLAT, None, "files", "refuse"),
    ],
)
def test_site_import_runs_once_and_never_overwrites_an_existing_database(volume, site, kind, action):
    assert decide_import(volume, site, kind, "sha256:1").action == action


def test_database_import_is_allowed_for_a_site_with_a_hand_written_settings_file():
    assert decide_import(FLAT, replace(EMPTY, settings="foreign"), "database", "sha256:1").action == "bring"


class FakeNodes:
    """Fake nodes that record each request and reply with ``output``."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, output: str = "") -> None:
        self.requests, self.output, self.notes, self.chunks, self.sizes = [], output, [], [], []
        monkeypatch.setattr(remote, "inventory", SimpleNamespace(get_host=lambda name: name))
        monkeypatch.setattr(remote, "get_operation_privileges", dict)
        monkeypatch.setattr(remote, "run_or_raise", self.answer)
        monkeypatch.setattr(operations, "add_final_note", self.notes.append)
        monkeypatch.setattr(operations, "add_program_output", self.notes.append)

    def answer(self, name, command, _seconds, _options):
        text = command.get_raw_value()
        if "exec /usr/bin/python3" in text:
            self.requests.append((name, json.loads(get_stdin(command))))
            return self.output
        if "sha256sum <" in text or "webha-upload." in text:
            return ""
        if "base64 -w" in text:
            return self.chunks.pop(0) if self.chunks else ""
        if "timeout 60 mariadb" in text:
            return "basket\tInnoDB\t\t0\n"
        if "stat" in text:
            return str(self.sizes.pop(0))
        self.requests.append((name, "remove" if "rm -rf" in text else "room" if "df -Pk" in text else "send"))
        return ""


def run_operation(operation, *arguments, site=SITE, volumes=None, **kwargs):
    outcome = execute_operation(
        operation,
        *arguments,
        facts={SiteInstallation: site, SiteReleases: FLAT},
        peers=volumes or build_node_states(FLAT),
        **kwargs,
    )
    for command in outcome.commands:
        if hasattr(command, "function"):
            command.function()
    return outcome


def test_database_dump_is_uploaded_to_the_active_node_and_imported_there(monkeypatch, tmp_path):
    nodes = FakeNodes(monkeypatch, "2 updates of the database\n")
    dump = inputs.ImportFile(MYSQL8, "sha256:1")
    run_operation(operations.import_data, "database", dump, NAMES, LOCATION, site=EMPTY)
    assert nodes.requests == [
        ("nodoha", "room"),
        ("nodoha", "send"),
        (
            "nodoha",
            {"do": "bring", "what": "database", "path": f"{UPLOAD_DIR}/webha-import-database", "checksum": "sha256:1"},
        ),
    ]
    assert nodes.notes[0] == "2 updates of the database"
    assert nodes.notes[1].startswith("the table basket has no primary key: USE `drupal`; ALTER TABLE `basket` ADD ")
    assert run_operation(operations.import_data, "database", None, NAMES, LOCATION).idle
    assert run_operation(operations.import_data, "database", dump, NAMES, LOCATION).refused
    assert run_operation(
        operations.import_data, "database", dump, NAMES, LOCATION, site=EMPTY, volumes=dict.fromkeys(NAMES, FLAT)
    ).refused
    assert tmp_path.is_dir()


def test_database_import_checks_free_space_on_every_node(monkeypatch):
    nodes = FakeNodes(monkeypatch)
    run_operation(
        operations.import_data,
        "database",
        inputs.ImportFile(MYSQL8, "sha256:1", unpacked=1 << 20),
        NAMES,
        LOCATION,
        site=EMPTY,
    )
    assert sorted(nodes.requests[:4]) == sorted([("nodoha", "room"), *((name, "room") for name in NAMES)])


def test_site_export_is_downloaded_in_chunks_into_a_new_folder(monkeypatch, tmp_path):
    nodes = FakeNodes(monkeypatch, f"{SCRATCH_DIR}/webha-export.x1\n")
    nodes.chunks = [base64.b64encode(chunk).decode() for chunk in (b"co", b"de", b"db")]
    nodes.sizes = [4, 2, 0]
    out = tmp_path / "out"
    run_operation(operations.export_site, str(out), "hacloud", NAMES, LOCATION)
    assert {path.name: path.read_bytes() for path in out.iterdir()} == {
        ".gitignore": b"*\n",
        "code.tar.gz": b"code",
        "database.sql.gz": b"db",
        "files.tar.gz": b"",
    }
    assert nodes.requests == [("nodoha", {"do": "export"}), ("nodoha", "remove")]
    assert str(out) in nodes.notes[0]
    assert run_operation(operations.export_site, str(out), "hacloud", NAMES, LOCATION).refused
    assert run_operation(operations.export_site, str(tmp_path / "b"), "hacloud", NAMES, LOCATION, site=EMPTY).refused


def test_incomplete_download_of_an_export_archive_is_an_error(monkeypatch, tmp_path):
    nodes = FakeNodes(monkeypatch, f"{SCRATCH_DIR}/webha-export.x1\n")
    nodes.sizes = [4]
    with pytest.raises(PyinfraError, match=r"nodoha: /x/code\.tar\.gz has 4 bytes, but only 0 arrived"):
        large_files.download_files(remote.NodeRunner(), "nodoha", ["/x/code.tar.gz"], tmp_path / "out")


def test_site_export_cleanup_deletes_nothing_if_the_node_names_etc_as_its_temporary_folder(monkeypatch, tmp_path):
    nodes = FakeNodes(monkeypatch, "/etc\n")
    run_operation(operations.export_site, str(tmp_path / "out"), "hacloud", NAMES, LOCATION)
    assert nodes.requests == [("nodoha", {"do": "export"})]


def test_drush_arguments_are_split_like_a_shell_and_sent_to_the_active_node(monkeypatch):
    nodes = FakeNodes(monkeypatch, "ok\n")
    run_operation(operations.drush, "sql:query 'SELECT 1'", NAMES, LOCATION)
    assert nodes.requests == [("nodoha", {"do": "drush", "words": ["sql:query", "SELECT 1"]})]
    assert nodes.notes == ["ok"]
    assert run_operation(operations.drush, None, NAMES, LOCATION).refused


def test_packing_a_project_folder_is_repeatable_and_omits_git_and_uploads(tmp_path):
    folder = tmp_path / "mine"
    for name in (
        "web/index.php",
        "web/core/lib/Drupal.php",
        "vendor/autoload.php",
        "web/sites/default/settings.php",
        ".git/config",
        "web/sites/default/files/a.png",
    ):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(name)
    path = pack_project(folder, tmp_path / "cache")
    again = pack_project(folder, tmp_path / "cache")
    assert path == again
    names = {member.name for member, _ in iter_members(path)}
    assert "project/web/sites/default/settings.php" in names
    assert not any(".git" in name or "a.png" in name for name in names)
    assert verify_archive(path, None) == compute_file_checksum(path)


def test_drupal_project_folder_without_composer_install_is_refused(tmp_path):
    with pytest.raises(ReleaseError, match="composer install"):
        pack_project(tmp_path, tmp_path / "cache")


@pytest.mark.parametrize(("content", "is_idle"), [("image", True), ("", False), (None, False)])
def test_imported_archive_is_sent_again_only_if_an_upload_may_be_empty(monkeypatch, tmp_path, content, is_idle):
    FakeNodes(monkeypatch)
    archive = read_uploads_archive(write_tar(tmp_path / "f.tar.gz", {"files/a/año 1.jpg": "image", "files/blank": ""}))
    if content is not None:
        (tmp_path / "files/a").mkdir(parents=True)
        (tmp_path / "files/a/año 1.jpg").write_text(content)
        (tmp_path / "files/blank").touch()
    output = subprocess.check_output(("sh", "-c", EmptyFiles().command(f"{tmp_path}/files")), text=True)
    facts = {SiteInstallation: SITE, EmptyFiles: EmptyFiles().process(output.splitlines())}
    peers = build_node_states(replace(FLAT, imported=(archive.checksum,)))
    outcome = execute_operation(operations.import_data, "files", archive, NAMES, LOCATION, facts=facts, peers=peers)
    assert outcome.idle is is_idle


def test_export_that_does_not_fit_on_the_control_machine_is_refused(tmp_path):
    nodes = Mock(run=lambda *_: str(1 << 60))
    commands = remote.run_or_refuse(lambda: large_files.download_files(nodes, "a", ["/code.tar"], tmp_path / "export"))
    next(commands).function()
    assert next(commands).message.startswith(f"refused: {tmp_path} on the control machine has ")
    assert not (tmp_path / "export").exists()
