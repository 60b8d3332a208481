"""Site import and export on a node, with real archives and stub scripts for MariaDB's programs."""

import gzip
import io
import json
import os
import shutil
import tarfile
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import pytest

from webha_node.site import change, drush_runner, layout, unpacking
from webha_node.site.apps import DRUPAL
from webha_node.site.transfer import exporter, importer
from webha_node.sql import database
from webha_node.sql.database import TableSizes

from ...stubs import fake_program
from .volume import OLD, FakeSite, create_volume

UNMANAGED_SETTINGS = "<?php\n$databases['default'] = [];\n"
HASH = "*" + 40 * "A"
MANAGED_SETTINGS = "<?php\n// Written by pyinfra-webha (tasks/drupal.py).\n"


@pytest.fixture
def root(tmp_path, monkeypatch):
    (tmp_path / "www").mkdir()
    root = create_volume(tmp_path / "www")
    (root / DRUPAL.settings).write_text(UNMANAGED_SETTINGS)
    programs = tmp_path / "bin"
    programs.mkdir()
    fake_program(
        programs,
        "setpriv",
        f"cat >> {tmp_path}/sql; [ ! -e {tmp_path}/fails ] || {{ cat {tmp_path}/fails >&2; exit 1; }}",
    )
    fake_program(programs, "mariadb-dump", "echo 'CREATE TABLE x;'")
    monkeypatch.setenv("PATH", f"{programs}:{os.environ['PATH']}")
    monkeypatch.setattr(shutil, "chown", lambda *_, **__: None)
    monkeypatch.setattr("webha_node.sql.database.measure_tables", lambda _: TableSizes(0, 0))
    monkeypatch.setattr(unpacking, "create_files_as", lambda _: nullcontext())
    return root


def redirect_export(monkeypatch, folder):
    functions = vars(exporter.tempfile) | {"mkdtemp": lambda **_: str(folder.mkdir() or folder)}
    monkeypatch.setattr(exporter, "tempfile", SimpleNamespace(**functions))


@pytest.fixture
def fake_database(monkeypatch):
    """Record root's SQL statements, and answer the counts of all tables and of the import and install markers."""
    state = {"statements": [], "tables": 0, "ours": 0, "installing": 0}

    def run_sql(statements):
        state["statements"].append(statements)
        if "global_priv" in statements:
            return json.dumps({"authentication_string": HASH})
        if "AND table_type<>" in statements:
            return "1 0 0 0 0 0 OFF"
        if any(fragment in statements for fragment in ("schema.views", "schema.triggers", "'BASE TABLE'")):
            return ""
        if "COUNT" in statements:
            return str(
                state[
                    "ours"
                    if importer.IMPORT_MARKER_TABLE in statements
                    else "installing"
                    if importer.INSTALL_MARKER_TABLE in statements
                    else "tables"
                ]
            )
        return "0\n"

    monkeypatch.setattr(database, "run_sql", run_sql)
    monkeypatch.setattr(database, "drop_all_objects", lambda _: state["statements"].append("EMPTY"))
    return state


def write_dump(tmp_path: Path, *lines: bytes) -> Path:
    path = tmp_path / "d.sql.gz"
    with gzip.open(path, "wb") as file:
        file.writelines(lines or (b"CREATE TABLE x (a int);\n", b"INSERT INTO x VALUES (1);\n"))
    return path


def import_dump(root: Path, path: Path, updates: int = 0) -> FakeSite:
    site = FakeSite(root, updates=updates)
    site.run_database_updates = lambda release: site.step(f"update {release}")
    importer.import_database(site, path, "sha256:1")
    return site


def test_database_import_runs_its_steps_in_order_and_records_the_dumps_checksum(root, fake_database, tmp_path):
    import_dump(root, write_dump(tmp_path))
    rows = "SET unique_checks=1;START TRANSACTION;INSERT INTO x VALUES (1);\n"
    assert (tmp_path / "sql").read_text().startswith(f"CREATE TABLE x (a int);\n{rows}")
    text = " ".join(fake_database["statements"])
    order = (
        "EMPTY",
        "USE `drupal`; CREATE TABLE `webha_importing`",
        f"IDENTIFIED VIA mysql_native_password USING '{HASH}' OR ",
        "USE `drupal`; DROP TABLE `webha_importing`",
    )
    positions = [text.index(statement) for statement in order]
    assert positions == sorted(positions)
    assert importer.read_import_checksums(root) == {"database": "sha256:1"}


def test_database_import_refuses_a_non_empty_database_unless_an_earlier_import_was_interrupted(
    root, fake_database, tmp_path
):
    fake_database["tables"] = 3
    with pytest.raises(change.ChangeError, match="is not empty any more"):
        import_dump(root, write_dump(tmp_path))
    assert "EMPTY" not in fake_database["statements"]
    fake_database["ours"] = 1
    import_dump(root, write_dump(tmp_path))
    assert "EMPTY" in fake_database["statements"]
    fake_database["installing"] = 1
    with pytest.raises(change.ChangeError, match="run tasks/drupal"):
        import_dump(root, write_dump(tmp_path))


@pytest.mark.parametrize(
    ("line", "error", "message"),
    [
        (b"\\! ls\n", "", "a command of the mariadb client"),
        (b"CREATE TABLE x;\n", "ERROR 1064 at line 1: near x", "ERROR 1064 at line 1: near x"),
    ],
)
def test_failed_database_import_removes_the_temporary_password_and_is_not_recorded(  # noqa: PLR0917 (fixtures)
    root, fake_database, tmp_path, line, error, message
):
    if error:
        (tmp_path / "fails").write_text(error)
    with pytest.raises(change.ChangeError, match=message):
        import_dump(root, write_dump(tmp_path, line))
    assert "log_bin_trust_function_creators=0" in fake_database["statements"][-2]
    assert fake_database["statements"][-1].endswith(f"IDENTIFIED VIA mysql_native_password USING '{HASH}'")
    assert importer.read_import_checksums(root) == {}


def test_database_import_reports_a_truncated_dump_as_damaged(root, fake_database, tmp_path):
    path = write_dump(tmp_path)
    path.write_bytes(path.read_bytes()[:-12])
    with pytest.raises(change.ChangeError, match="the dump could not be imported: it is damaged"):
        import_dump(root, path)
    assert fake_database


@pytest.mark.parametrize(
    ("before", "changes"),
    [
        (UNMANAGED_SETTINGS, True),
        ("<?php\n$a = 1;\n?>\n", True),
        (MANAGED_SETTINGS, False),
        (UNMANAGED_SETTINGS + "include 'settings.webha.php';\n", False),
    ],
)
def test_import_adds_the_include_of_the_cluster_settings_to_a_user_written_settings_php_only_once(
    root, fake_database, tmp_path, before, changes
):
    path = root / DRUPAL.settings
    path.write_text(before)
    for _ in range(2):
        import_dump(root, write_dump(tmp_path))
    after = path.read_text()
    assert after.startswith(before.rstrip())
    assert (after != before) is changes
    assert after.count("settings.webha.php'") == (0 if before == MANAGED_SETTINGS else 1)
    assert "?>" not in after or "?>\n<?php" in after
    assert fake_database


def write_uploads_archive(tmp_path: Path, **files: str) -> Path:
    path = tmp_path / "files.tar.gz"
    with tarfile.open(path, "w:gz") as archive:
        for name, content in files.items():
            info = tarfile.TarInfo(f"files/{name.replace('__', '/')}")
            info.size = len(content)
            archive.addfile(info, io.BytesIO(content.encode()))
    return path


def test_uploads_import_adds_new_files_without_overwriting_existing_ones(root, tmp_path, capsys):
    uploads_dir = root / DRUPAL.uploads
    (uploads_dir / "a").mkdir()
    (uploads_dir / "a/x").write_text("mine")
    importer.import_uploads(
        root, write_uploads_archive(tmp_path, a__x="theirs", a__y="theirs", b__z="theirs"), "sha256:2"
    )
    assert {
        str(path.relative_to(uploads_dir)): path.read_text() for path in uploads_dir.rglob("*") if path.is_file()
    } == {
        "a/x": "mine",
        "a/y": "theirs",
        "b/z": "theirs",
    }
    assert capsys.readouterr().out == "2 uploads were imported, 1 already existed and were not changed\n"
    assert importer.read_import_checksums(root) == {"files": "sha256:2"}
    assert not (root / "sites/default/.webha-files").exists()


@pytest.mark.parametrize(("checksum", "added"), [("sha256:2", {}), ("sha256:3", {"deleted": "3"})])
def test_second_import_repairs_empty_uploads_and_only_a_new_archive_adds_files(root, tmp_path, capsys, checksum, added):
    archive = write_uploads_archive(tmp_path, a__lost="1", a__edited="2", a__deleted="3", a__blank="")
    importer.import_uploads(root, archive, "sha256:2", 4)
    folder = root / DRUPAL.uploads / "a"
    (folder / "lost").write_text("")
    (folder / "edited").write_text("mine")
    (folder / "deleted").unlink()
    importer.import_uploads(root, archive, checksum, 4)
    files = {path.name: path.read_text() for path in folder.iterdir()}
    assert files == {"lost": "1", "edited": "mine", "blank": "", **added}
    assert "1 uploads were empty on the site and were repaired" in capsys.readouterr().out


def test_uploads_import_adds_nothing_if_files_are_missing_from_the_transfer(root, tmp_path):
    with pytest.raises(change.ChangeError, match="1 of 2 uploads arrived on the volume, so none was imported"):
        importer.import_uploads(root, write_uploads_archive(tmp_path, x="1"), "sha256:2", files=2)
    assert importer.read_import_checksums(root) == {}
    assert not (root / DRUPAL.uploads / "x").exists()


@pytest.mark.parametrize("settings", [MANAGED_SETTINGS, UNMANAGED_SETTINGS])
@pytest.mark.parametrize("flat", [True, False])
def test_site_export_contains_code_uploads_and_database_but_not_the_settings_generated_by_the_deploy(
    root, monkeypatch, tmp_path, settings, flat
):
    redirect_export(monkeypatch, tmp_path / "out")
    (root / DRUPAL.settings).write_text(settings)
    (root / "sites/default/settings.webha.php").write_text("secrets")
    (root / DRUPAL.uploads / "a.png").write_text("image")
    (root / DRUPAL.uploads / "css").mkdir()
    if not flat:
        layout.move_flat_code_to_release(root, OLD, [])
    folder = exporter.create_export_archives(root, "drupal")
    with tarfile.open(folder / exporter.CODE_ARCHIVE) as archive:
        code = set(archive.getnames())
    assert {"site/index.php", "site/core/lib/Drupal.php", "site/sites/default"} <= code
    assert ("site/sites/default/settings.php" in code) is (settings == UNMANAGED_SETTINGS)
    assert not any("webha" in name or name.endswith("/files") for name in code)
    with tarfile.open(folder / exporter.UPLOADS_ARCHIVE) as archive:
        assert archive.getnames() == ["files/a.png"]
    assert gzip.decompress((folder / exporter.DATABASE_ARCHIVE).read_bytes()) == b"CREATE TABLE x;\n"


def test_failed_site_export_leaves_no_temporary_folder(root, monkeypatch, tmp_path):
    redirect_export(monkeypatch, tmp_path / "out")
    fake_program(tmp_path / "bin", "mariadb-dump", "echo 'disk full' >&2; exit 2")
    with pytest.raises(change.ChangeError, match="disk full"):
        exporter.create_export_archives(root, "drupal")
    assert not (tmp_path / "out").exists()


def test_sites_own_drush_is_run_as_www_data(root, tmp_path):
    with pytest.raises(change.ChangeError, match="composer require drush/drush"):
        drush_runner.run_drush(root, "10.0.0.250", ["status"])
    drush = root / drush_runner.DRUSH_PATHS[0]
    drush.parent.mkdir(parents=True)
    drush.write_text("<?php")
    fake_program(tmp_path / "bin", "setpriv", f'printf "%s\\n" "$@" > {tmp_path}/words; exit 3')
    assert drush_runner.run_drush(root, "10.0.0.250", ["status", "a b"]) == 3
    arguments = (tmp_path / "words").read_text().splitlines()
    assert arguments[:2] == ["--reuid=www-data", "--regid=www-data"]
    assert arguments[-4:] == [f"--root={root}", "--uri=http://10.0.0.250", "status", "a b"]


@pytest.mark.parametrize(
    ("scripts", "entry_point"),
    [
        ({"bin/drush": "sh", "bin/drush.php": "php", "drush/drush/drush": "bash"}, "bin/drush.php"),
        ({"bin/drush": "sh", "drush/drush/drush": "bash", "drush/drush/drush.php": "php"}, "drush/drush/drush.php"),
        ({"bin/drush": "php"}, "bin/drush"),
        ({"bin/drush": "sh"}, None),
    ],
)
def test_drush_lookup_picks_the_php_entry_point_and_never_the_shell_launcher(tmp_path, scripts, entry_point):
    for name, interpreter in scripts.items():
        path = tmp_path / "vendor" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"#!/usr/bin/env {interpreter}\n{'<?php' if interpreter == 'php' else 'exec drush.php'}\n")
    assert drush_runner.find_drush(tmp_path) == (entry_point and tmp_path / "vendor" / entry_point)


def test_checksums_of_imported_database_and_uploads_are_recorded_as_json(root):
    importer.record_import(root, "database", "sha256:1")
    importer.record_import(root, "files", "sha256:2")
    assert json.loads((root / importer.IMPORT_RECORD_FILE).read_text()) == {"database": "sha256:1", "files": "sha256:2"}
