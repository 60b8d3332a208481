"""Debian's WordPress package, which needs no archive: deployed, used, updated, exported and imported."""

import gzip
import json
import re
import shutil
import subprocess
import sys
import tarfile
import urllib.parse
from pathlib import Path

import pytest

from lab.layout import NODES
from tests.lab.browser import needs_chromium
from tests.lab.client import Client
from tests.lab.nodes import (
    ADDRESSES,
    DOCROOT,
    VIP,
    Run,
    converge,
    erase_site,
    everywhere,
    find_active_node,
    lab,
    on,
    page,
    wait_for_healthy_cluster,
)
from webha.settings.schema import Settings

pytestmark = [pytest.mark.needs("cluster"), pytest.mark.spoils, pytest.mark.any_release]
APP = ("--data", "app=wordpress")
SHARED = f"{DOCROOT}/.webha-site"


def run_site_steps(*options: str) -> list[Run]:
    return [converge(f"tasks/{step}.py", *APP, *options) for step in ("apache", "drupal", "vip")]


@pytest.fixture(scope="module", autouse=True)
def _installed() -> None:
    erase_site()
    run_site_steps()


class Visitor:
    """A visitor who keeps cookies, as a browser does."""

    def __init__(self, folder: Path) -> None:
        self._jar = folder / "cookies"

    def fetch(self, path: str, *arguments: str) -> str:
        return lab(
            "run",
            "curl",
            "-sS",
            "-m",
            "30",
            "-L",
            "-b",
            str(self._jar),
            "-c",
            str(self._jar),
            *arguments,
            f"http://{VIP}/{path}",
        )

    def log_in(self) -> None:
        """Log in as the administrator."""
        secret = Path("secrets/drupal_admin_password").read_text().strip()
        self.fetch("wp-login.php")
        form = urllib.parse.urlencode({"log": "admin", "pwd": secret, "wp-submit": "x", "testcookie": "1"})
        assert "wpadminbar" in self.fetch("wp-login.php", "--data", form)
        self.nonce = self.fetch("wp-admin/admin-ajax.php?action=rest-nonce").strip()

    def call_rest_api(self, path: str, *arguments: str) -> dict[str, object]:
        """Call the REST API that WordPress's editor uses."""
        response = json.loads(self.fetch(f"wp-json/wp/v2/{path}", "-H", f"X-WP-Nonce: {self.nonce}", *arguments))
        assert isinstance(response, dict)
        assert "code" not in response, response
        return response


def fetch_status(path: str) -> str:
    return lab("run", "curl", "-s", "-o", "/dev/null", "-m", "20", "-w", "%{http_code}", f"http://{VIP}/{path}")


def test_wordpress_front_page_is_served_and_a_second_deploy_changes_nothing() -> None:
    wait_for_healthy_cluster()
    assert f"<title>{Settings.server_name}</title>" in page()
    assert "generator" not in page()
    for rerun in run_site_steps():
        assert rerun.converged, rerun.changed
    query = "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema='drupal' AND engine<>'InnoDB'"
    assert set(everywhere(f'mariadb -N -B -e "{query}"').values()) == {"0"}


@pytest.fixture(scope="module")
def uploaded_image_url(tmp_path_factory: pytest.TempPathFactory) -> str:
    """Log in, publish a post and upload an image, and return the image's URL."""
    folder = tmp_path_factory.mktemp("person")
    visitor = Visitor(folder)
    visitor.log_in()
    image = folder / "image.png"
    image.write_bytes(
        bytes.fromhex(
            "89504e470d0a1a0a0000000d49484452000000010000000108060000001f15c4890000000d49444154789c6360000002000001000500"
            "0d0a2db40000000049454e44ae426082"
        )
    )
    media = visitor.call_rest_api(
        "media",
        "-H",
        "Content-Disposition: attachment; filename=image.png",
        "-H",
        "Content-Type: image/png",
        "--data-binary",
        f"@{image}",
    )
    visitor.call_rest_api("posts", "--data", "title=Written through the VIP&content=words&status=publish")
    return str(media["source_url"])


def test_wordpress_user_can_log_in_publish_a_post_and_upload_an_image(uploaded_image_url: str) -> None:
    assert uploaded_image_url.startswith(f"http://{VIP}/wp-content/uploads/")
    assert fetch_status(uploaded_image_url.removeprefix(f"http://{VIP}/")) == "200"
    assert "Written through the VIP" in page()
    query = "SELECT COUNT(*) FROM drupal.wp_posts WHERE post_title='Written through the VIP' AND post_status='publish'"
    assert set(everywhere(f'mariadb -N -B -e "SET SESSION wsrep_sync_wait=1; {query}"').values()) == {"1"}


@needs_chromium
def test_page_cache_never_shows_a_wordpress_users_pages_to_other_visitors() -> None:
    lab("run", sys.executable, "-m", "tests.lab.browser", "wordpress")


@pytest.mark.parametrize(
    "path",
    [
        "wp-config.php",
        ".webha-site/wp-config.php",
        "wp-content/uploads/x.php",
        "wp-admin/install.php",
        "wp-admin/includes/admin.php",
        "wp-includes/version.php",
        "wp-content/plugins/akismet/akismet.php",
        "readme.html",
    ],
)
def test_private_wordpress_files_return_403(path: str) -> None:
    on("nodoha", f"echo '<?php echo 1;' > {SHARED}/uploads/x.php")
    assert fetch_status(path) == "403"


def test_htaccess_deny_rule_in_a_wordpress_uploads_subfolder_is_enforced() -> None:
    on(
        "nodoha",
        (
            f"mkdir -p {SHARED}/uploads/kept; echo 'deny from all' > {SHARED}/uploads/kept/.htaccess; "
            f"echo x > {SHARED}/uploads/kept/a.txt; echo y > {SHARED}/uploads/b.txt"
        ),
    )
    assert (fetch_status("wp-content/uploads/kept/a.txt"), fetch_status("wp-content/uploads/b.txt")) == ("403", "200")


def test_wordpress_rejects_requests_with_an_unknown_host_header() -> None:
    curl = ("curl", "-s", "-o", "/dev/null", "-m", "20", "-w", "%{http_code}", "-H")
    assert lab("run", *curl, "Host: evil.example", f"http://{VIP}/") == "400"
    assert lab("run", *curl, "Host: www.gonzalonazareno.com", f"http://{VIP}/") == "200"


def test_wordpress_cron_succeeds_on_the_active_node() -> None:
    name = find_active_node()
    on(name, "systemctl start webha-cron.service")
    assert on(name, "systemctl show -p Result --value webha-cron.service") == "success"


@pytest.fixture(scope="module")
def newer_release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """An archive of the same WordPress with a higher version and a higher database version."""
    path = tmp_path_factory.mktemp("wordpress") / "newer.tar.gz"
    on(
        "nodoha",
        (
            "rm -rf /var/tmp/newer; mkdir /var/tmp/newer; cd /var/tmp/newer; cp -a $(dirname $(readlink -f "
            f"{DOCROOT}/index.php)) wordpress; find wordpress -type l -delete; v=wordpress/wp-includes/version.php; "
            "n=$(sed -n 's/^.wp_db_version = \\([0-9]*\\);/\\1/p' $v); sed -i \"s/^.wp_version = .*/\\$wp_version = "
            "'99.1';/; s/^.wp_db_version = .*/\\$wp_db_version = $((n + 1));/\" $v; "
            "tar -czf /root/newer.tar.gz wordpress; cd /; rm -rf /var/tmp/newer"
        ),
    )
    path.write_bytes((NODES[0].root / "root/newer.tar.gz").read_bytes())
    on("nodoha", "rm /root/newer.tar.gz")
    return path


def read_running_release() -> str:
    """Return the ID of the release that is recorded on the volume."""
    return on("nodoha", f'sed -n \'s/.*"id": "\\([^"]*\\)".*/\\1/p\' {DOCROOT}/.webha-release')


def read_versions() -> tuple[str, str]:
    """Return the versions of the code and of the database."""
    code_version = on("nodoha", f"sed -n \"s/^.wp_version = '\\(.*\\)';/\\1/p\" {DOCROOT}/wp-includes/version.php")
    return code_version, on(
        "nodoha", "mariadb -N -B -e \"SELECT option_value FROM drupal.wp_options WHERE option_name='db_version'\""
    )


@pytest.mark.long  # test_site does that with Drupal
@pytest.mark.usefixtures("uploaded_image_url")
def test_wordpress_update_and_rollback_change_both_code_and_database(newer_release: Path) -> None:
    before = read_versions()
    with Client() as client:
        converge("tasks/site.py", *APP, "--data", f"site_source={newer_release}")
    assert read_versions() == ("99.1", str(int(before[1]) + 1))
    assert set(everywhere(f"readlink -f {DOCROOT}/index.php | cut -d/ -f6").values()) == {read_running_release()}
    # The site is in maintenance mode for a few seconds of a run that takes half a minute.
    assert client.failed <= client.sent // 4
    assert converge("tasks/site.py", *APP, "--data", f"site_source={newer_release}").converged
    assert "Written through the VIP" in page()
    converge("tasks/rollback.py", *APP, "--data", "confirm=hacloud")
    assert read_versions() == before
    assert "Written through the VIP" in page()
    assert set(everywhere(f"readlink -f {DOCROOT}/index.php | cut -d/ -f6").values()) == {read_running_release()}
    assert read_running_release().startswith(before[0])


@pytest.mark.usefixtures("uploaded_image_url")
def test_wordpress_export_contains_code_and_uploads_but_not_wp_config(tmp_path: Path) -> None:
    export_dir = tmp_path / "out"
    converge("tasks/export_site.py", *APP, "--data", f"to={export_dir}")
    with tarfile.open(export_dir / "files.tar.gz") as archive:
        assert any(re.search(r"image\.png$", name) for name in archive.getnames())
    with tarfile.open(export_dir / "code.tar.gz") as archive:
        names = archive.getnames()
    assert "site/wp-settings.php" in names
    assert not [name for name in names if name.endswith("wp-config.php") or "/uploads" in name]
    assert everywhere("find /var/tmp -path '/var/tmp/webha-*' ! -name 'webha-upload.*'") == dict.fromkeys(ADDRESSES, "")


@pytest.mark.long
def test_wordpress_is_imported_from_a_hosting_providers_account_backup(tmp_path: Path, uploaded_image_url: str) -> None:
    export_dir, account = tmp_path / "out", tmp_path / "backup-1.2.2026_user"
    converge("tasks/export_site.py", *APP, "--data", f"to={export_dir}")
    site = account / "homedir/public_html"
    for archive, folder in (("code", site), ("files", site / "wp-content/uploads")):
        folder.mkdir(parents=True)
        subprocess.run(
            ["tar", "-xf", export_dir / f"{archive}.tar.gz", "-C", folder, "--strip-components=1"], check=True
        )
    for name in ("homedir/mail/cur/1", "homedir/.ssh/id_rsa", "homedir/public_html/wp-config.php", "mysql.sql"):
        (account / name).parent.mkdir(parents=True, exist_ok=True)
        (account / name).write_text("of-the-hoster")
    (account / "mysql").mkdir()
    (account / "mysql/user_wp.sql").write_bytes(gzip.decompress((export_dir / "database.sql.gz").read_bytes()))
    backup = shutil.make_archive(str(account), "gztar", tmp_path, account.name)

    erase_site()
    _, deploy, _ = run_site_steps("--data", f"site_source={backup}", "--data", "site_install=False")
    assert f"{account.name}/homedir/mail" in deploy.text.partition("not used for that: ")[2]
    converge("tasks/import_site.py", *APP, "--data", f"database={backup}", "--data", f"files={backup}")
    wait_for_healthy_cluster()
    assert "Written through the VIP" in page()
    assert fetch_status(uploaded_image_url.removeprefix(f"http://{VIP}/")) == "200"
    Visitor(tmp_path).log_in()
    assert on("nodoha", f"grep -rl of-the-hoster /var/lib/webha/site/*/ {SHARED}/ || :") == ""


@pytest.mark.long
def test_plain_php_app_shows_a_placeholder_page_until_a_custom_site_is_deployed(tmp_path: Path) -> None:
    """``app = "php"`` first serves a placeholder page, and then the site that tasks/site.py deploys."""
    erase_site()
    php_app = ("--data", "app=php")
    for step in ("apache", "drupal", "vip"):
        converge(f"tasks/{step}.py", *php_app)
    wait_for_healthy_cluster()
    assert "Your own site goes here" in page()
    for step in ("apache", "drupal", "vip"):
        rerun = converge(f"tasks/{step}.py", *php_app)
        assert rerun.converged, rerun.changed
    site = tmp_path / "site"
    (site / "public").mkdir(parents=True)
    (site / "public/cron.php").write_text("<?php file_put_contents(__DIR__ . '/files/cron', 'ran');")
    (site / "public/index.php").write_text(
        "<?php $w = require __DIR__ . '/webha.php'; $db = new mysqli($w['host'], $w['username'], $w['password'], "
        "$w['database'], 0, $w['unix_socket']); file_put_contents(__DIR__ . '/files/written', 'x'); echo 'mine ', "
        "$db->query('SELECT 42')->fetch_row()[0], ' ', file_get_contents(__DIR__ . '/files/written');"
    )
    converge("tasks/site.py", *php_app, "--data", f"site_source={site}")
    assert page() == "mine 42 x"
    on("nodoha", f"echo '<?php echo 1;' > {SHARED}/files/x.php; echo text > {SHARED}/files/a.txt")
    assert [fetch_status(path) for path in ("webha.php", "cron.php", "files/x.php", "files/a.txt")] == [
        "403",
        "403",
        "403",
        "200",
    ]
    on(find_active_node(), "systemctl start webha-cron.service")
    assert fetch_status("files/cron") == "200"
    converge("tasks/rollback.py", *php_app)
    assert "Your own site goes here" in page()
