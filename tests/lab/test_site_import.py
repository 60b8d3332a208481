"""Importing an existing Composer site with its data, and exporting it again. The tests build on each other."""

import io
import tarfile
from pathlib import Path

import pytest

from tests.lab.client import Client
from tests.lab.nodes import (
    ADDRESSES,
    DOCROOT,
    ROOT,
    VIP,
    converge,
    erase_site,
    everywhere,
    expect_refusal,
    lab,
    on,
    page,
    wait_for_healthy_cluster,
)
from tests.lab.standin import SETTINGS, project, write

pytestmark = [pytest.mark.needs("cluster"), pytest.mark.spoils, pytest.mark.any_release, pytest.mark.long]
DUMP = Path(__file__).parents[1] / "unit" / "site" / "mysql8.sql"


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return project(tmp_path_factory.mktemp("site") / "project.tar", "5.0.0")


@pytest.fixture(scope="module")
def uploads_archive(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("files") / "files.tar.gz"
    with tarfile.open(path, "w:gz") as archive:
        for name, content in {"2026-10/bild ä.png": b"an image", "b.txt": b"text"}.items():
            info = tarfile.TarInfo(f"files/{name}")
            info.size = len(content)
            archive.addfile(info, io.BytesIO(content))
    return path


def fetch(path: str) -> str:
    return lab("run", "curl", "-sS", "-m", "20", f"http://{VIP}/{path}")


@pytest.fixture(scope="module", autouse=True)
def _deployed_project(source: Path) -> None:
    erase_site()
    for step in ("apache", "drupal", "vip"):
        converge(f"tasks/{step}.py", "--data", f"site_source={source}", "--data", "site_install=False")


def build_import_arguments(uploads_archive: Path) -> tuple[str, ...]:
    return "tasks/import_site.py", "--data", f"database={DUMP}", "--data", f"files={uploads_archive}"


def test_existing_site_is_imported_with_its_database_uploads_and_own_settings(uploads_archive: Path) -> None:
    """The import also applies the one pending database update, using the site's own drush."""
    everywhere("mariadb -e 'SET GLOBAL log_bin_trust_function_creators=0'")  # the import must put this back
    output = converge(*build_import_arguments(uploads_archive)).text
    assert "imported: 4 tables, 1 view, 2 triggers" in output
    assert "the table noted has no primary key: USE `drupal`; ALTER TABLE `noted` ADD COLUMN" in output
    wait_for_healthy_cluster()
    assert "<title>Welcome! | Moved from elsewhere</title>" in page()
    assert "Stand-in for Drupal 5.0.0" in page()
    assert fetch("sites/default/files/2026-10/bild%20%C3%A4.png") == "an image"
    settings = on(
        "nodoha", f"cat {DOCROOT}/sites/default/settings.php; stat -c %a:%G {DOCROOT}/sites/default/settings.php"
    )
    assert settings.startswith(SETTINGS.strip())
    assert "include $app_root . '/' . $site_path . '/settings.webha.php';" in settings
    assert settings.endswith("640:webha-main")
    query = (
        "SELECT value FROM drupal.state WHERE name IN ('drush', 'said', 'schema') ORDER BY name; "
        "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema='drupal' AND engine<>'InnoDB'"
    )
    assert set(everywhere(f'mariadb -N -B -e "{query}"').values()) == {
        "1\nCOLLATE utf8mb4_0900_ai_ci ENGINE=MyISAM\n1\n0"
    }
    grants = on(
        "nodoha", "mariadb -N -B -e \"SHOW GRANTS FOR 'www-data'@localhost; SELECT @@log_bin_trust_function_creators\""
    )
    everywhere("mariadb -e 'SET GLOBAL log_bin_trust_function_creators=1'")
    assert "drupal" not in grants
    assert grants.endswith("\n0")


def run_sql_as_site_user(name: str, statement: str) -> str:
    """Run SQL as the site's database user."""
    command = f'mariadb --socket=/run/mysqld/mysqld.sock -u drupal -N -B drupal -e "{statement}"'
    return on(name, f"MYSQL_PWD={(ROOT / 'secrets/drupal_db_password').read_text().strip()} {command}")


def test_site_database_user_can_use_imported_triggers_and_views() -> None:
    run_sql_as_site_user("nodoha", "INSERT INTO orders (title) VALUES ('chair')")
    assert (
        run_sql_as_site_user("nodoha2", "SET wsrep_sync_wait=1; SELECT * FROM titles; SELECT * FROM noted")
        == "chair\nchair"
    )


def test_importing_the_same_site_again_changes_nothing(uploads_archive: Path, source: Path) -> None:
    assert converge(*build_import_arguments(uploads_archive)).converged
    for step in ("apache", "drupal", "vip"):
        rerun = converge(f"tasks/{step}.py", "--data", f"site_source={source}")
        assert rerun.converged, rerun.changed


def test_drush_task_runs_the_sites_own_drush_and_reports_its_failure() -> None:
    output = converge("tasks/drush.py", "--data", "run=status 'two words'").text
    assert "--uri=http://www.gonzalonazareno.com/ status two words" in output
    assert "drush exited with status 3" in expect_refusal("tasks/drush.py", "--data", "run=fail")


def test_imported_site_can_be_updated_to_new_code_while_serving_requests(tmp_path: Path) -> None:
    with Client() as client:
        converge(
            "tasks/site.py", "--data", f"site_source={write(tmp_path / 'next.tar', '5.1.0', schema=1, docroot='web')}"
        )
    assert client.failed <= client.sent // 50
    assert "Stand-in for Drupal 5.1.0" in page()


def test_drupal_site_export_writes_private_archives_of_code_database_and_uploads(tmp_path: Path) -> None:
    export_dir = tmp_path / "out"
    converge("tasks/export_site.py", "--data", f"to={export_dir}")
    archives = ["code.tar.gz", "database.sql.gz", "files.tar.gz"]
    assert sorted(file.name for file in export_dir.iterdir()) == [".gitignore", *archives]
    assert (export_dir / ".gitignore").read_text() == "*\n"
    assert {oct((export_dir / name).stat().st_mode & 0o777) for name in archives} == {"0o600"}
    with tarfile.open(export_dir / "code.tar.gz") as archive:
        names = archive.getnames()
    assert {"site/web/index.php", "site/vendor/autoload.php", "site/web/sites/default/settings.php"} <= set(names)
    assert not any("settings.webha.php" in name or "/files" in name for name in names)
    with tarfile.open(export_dir / "files.tar.gz") as archive:
        assert {"files/2026-10/bild ä.png", "files/b.txt"} <= set(archive.getnames())
    assert everywhere("find /var/tmp -path '/var/tmp/webha-*' ! -name 'webha-upload.*'") == dict.fromkeys(ADDRESSES, "")
