"""A site of somebody's, as composer builds it, comes from elsewhere with its database and its uploads, and goes out
again.
"""

import io
import tarfile
from pathlib import Path

import pytest

from tests.lab.client import Client
from tests.lab.nodes import ADDRESSES, DOCROOT, ROOT, VIP, converge, everywhere, lab, on, page, refused, whole
from tests.lab.standin import SETTINGS, project, write

pytestmark = [pytest.mark.needs("cluster"), pytest.mark.spoils, pytest.mark.any_release, pytest.mark.long]
DUMP = Path(__file__).parents[1] / "unit" / "site" / "mysql8.sql"


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return project(tmp_path_factory.mktemp("site") / "project.tar", "5.0.0")


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("files") / "files.tar.gz"
    with tarfile.open(path, "w:gz") as archive:
        for name, content in {"2026-10/bild ä.png": b"an image", "b.txt": b"text"}.items():
            info = tarfile.TarInfo(f"files/{name}")
            info.size = len(content)
            archive.addfile(info, io.BytesIO(content))
    return path


def from_outside(path: str) -> str:
    return lab("run", "curl", "-sS", "-m", "20", f"http://{VIP}/{path}")


@pytest.fixture(scope="module", autouse=True)
def _moved(source: Path) -> None:
    converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=vip,drupal")
    for step in ("apache", "drupal", "vip"):
        converge(f"tasks/{step}.py", "--data", f"site_source={source}", "--data", "drupal_install=False")


def brought(files: Path) -> tuple[str, ...]:
    return "tasks/import_site.py", "--data", f"database={DUMP}", "--data", f"files={files}"


def test_existing_site_is_imported_with_its_database_uploads_and_own_settings(files: Path) -> None:
    """One update of the database that its code asks for is made, too, by its own drush."""
    said = converge(*brought(files)).text
    assert "imported: 4 tables, 1 view, 2 triggers" in said
    assert "the table noted has no primary key: USE `drupal`; ALTER TABLE `noted` ADD COLUMN" in said
    whole()
    assert "<title>Welcome! | Moved from elsewhere</title>" in page()
    assert "Stand-in for Drupal 5.0.0" in page()
    assert from_outside("sites/default/files/2026-10/bild%20%C3%A4.png") == "an image"
    settings = on(
        "nodoha", f"cat {DOCROOT}/sites/default/settings.php; stat -c %a:%G {DOCROOT}/sites/default/settings.php"
    )
    assert settings.startswith(SETTINGS.strip())
    assert "include $app_root . '/' . $site_path . '/settings.webha.php';" in settings
    assert settings.endswith("640:www-data")
    asked = (
        "SELECT value FROM drupal.state WHERE name IN ('drush', 'said', 'schema') ORDER BY name; "
        "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema='drupal' AND engine<>'InnoDB'"
    )
    assert set(everywhere(f'mariadb -N -B -e "{asked}"').values()) == {
        "1\nCOLLATE utf8mb4_0900_ai_ci ENGINE=MyISAM\n1\n0"
    }
    left = on(
        "nodoha", "mariadb -N -B -e \"SHOW GRANTS FOR 'www-data'@localhost; SELECT @@log_bin_trust_function_creators\""
    )
    assert "drupal" not in left
    assert left.endswith("\n0")


def as_the_site(name: str, statement: str) -> str:
    """Ask as the site's own account, which the nodes' settings have the password of."""
    words = f'mariadb --socket=/run/mysqld/mysqld.sock -u drupal -N -B drupal -e "{statement}"'
    return on(name, f"MYSQL_PWD={(ROOT / 'secrets/drupal_db_password').read_text().strip()} {words}")


def test_site_database_user_can_use_imported_triggers_and_views() -> None:
    as_the_site("nodoha", "INSERT INTO orders (title) VALUES ('chair')")
    assert as_the_site("nodoha2", "SET wsrep_sync_wait=1; SELECT * FROM titles; SELECT * FROM noted") == "chair\nchair"


def test_importing_the_same_site_again_changes_nothing(files: Path, source: Path) -> None:
    assert converge(*brought(files)).converged
    for step in ("apache", "drupal", "vip"):
        again = converge(f"tasks/{step}.py", "--data", f"site_source={source}")
        assert again.converged, again.changed


def test_drush_task_runs_the_sites_own_drush_and_reports_its_failure() -> None:
    said = converge("tasks/drush.py", "--data", "run=status 'two words'").text
    assert "--uri=http://www.gonzalonazareno.com/ status two words" in said
    assert "fail" in refused("tasks/drush.py", "--data", "run=fail")


def test_imported_site_can_be_updated_to_a_new_release_under_load(tmp_path: Path) -> None:
    with Client() as client:
        converge(
            "tasks/site.py", "--data", f"site_source={write(tmp_path / 'next.tar', '5.1.0', schema=1, docroot='web')}"
        )
    assert client.failed <= client.asked // 50
    assert "Stand-in for Drupal 5.1.0" in page()


def test_drupal_site_export_writes_private_archives_of_code_database_and_uploads(tmp_path: Path) -> None:
    out = tmp_path / "out"
    converge("tasks/export_site.py", "--data", f"to={out}")
    assert sorted(one.name for one in out.iterdir()) == ["code.tar.gz", "database.sql.gz", "files.tar.gz"]
    assert {oct(one.stat().st_mode & 0o777) for one in out.iterdir()} == {"0o600"}
    with tarfile.open(out / "code.tar.gz") as archive:
        names = archive.getnames()
    assert {"site/web/index.php", "site/vendor/autoload.php", "site/web/sites/default/settings.php"} <= set(names)
    assert not any("settings.webha.php" in one or "/files" in one for one in names)
    with tarfile.open(out / "files.tar.gz") as archive:
        assert {"files/2026-10/bild ä.png", "files/b.txt"} <= set(archive.getnames())
    assert everywhere("ls -d /var/tmp/webha-* 2>/dev/null || :") == dict.fromkeys(ADDRESSES, "")
