"""Debian's WordPress and DokuWiki behave on the cluster as they do on a single server."""

import json
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from shlex import quote

import pytest

from lab import access, reference
from lab.layout import NODES
from tests.faults.site import install_page
from tests.lab.nodes import (
    ADDRESSES,
    AS_SITE,
    DOCROOT,
    ROOT,
    VIP,
    converge,
    erase_site,
    everywhere,
    find_active_node,
    lab,
    on,
    pyinfra,
    wait_for_healthy_cluster,
    wait_until,
)
from tests.lab.states import Machines
from webha.settings.schema import Settings

pytestmark = [pytest.mark.needs("cluster"), pytest.mark.spoils, pytest.mark.any_release]
WEBROOT = "/var/lib/webha/site/www"
WORDPRESS = ("--data", "app=wordpress")
# Makes a project of Debian's package, which spreads DokuWiki over /usr, /var and /etc. $1 is the password's hash.
PACK_DOKUWIKI = r"""set -e; cd "$(mktemp -d -p /var/tmp)"; apt-get -q download dokuwiki >&2; dpkg-deb -x ./*.deb .
mv usr/share/dokuwiki site; find site etc -type l -delete; rm site/inc/preload.php
mv var/lib/dokuwiki/lib/* site/lib; mv var/lib/dokuwiki/data site; mv etc/dokuwiki site/conf; cd site
sed -E 's/^#(Rewrite(Engine|Cond|Rule))/\1/; /HTTPS|https:/d' .htaccess.dist > .htaccess
for folder in conf data inc; do echo 'Require all denied' > $folder/.htaccess; done
echo '<?php $conf = ["savedir" => "./data", "useacl" => 1, "superuser" => "admin", "userewrite" => 1, "useslash" => 1,
  "remote" => 1, "remoteuser" => "admin", "updatecheck" => 0] + $conf;' > conf/local.php
echo '* @ALL 1' > conf/acl.auth.php; echo "admin:$1:Admin:admin@example.org:admin" > conf/users.auth.php
echo salt > data/meta/_htcookiesalt; tar -C .. -c site; rm -rf "$(dirname "$PWD")"
"""


def deploy_site(*data: str) -> None:
    erase_site()
    for step in ("apache", "drupal", "backups", "vip"):
        converge(f"tasks/{step}.py", *data)
    wait_for_healthy_cluster()


def compare_with_reference(application: str, *options: str) -> None:
    lab("reference", timeout=900)
    try:
        command = (sys.executable, "-m", "tests.differential", application, Settings.server_name, *options)
        print(lab("run", *command, timeout=900))
    finally:
        lab("cut", reference.SERVER.name)


def run_in_wordpress(code: str) -> str:
    """Run PHP code in WordPress on the active node, as a plugin would."""
    script = f"<?php require realpath('{WEBROOT}/wp-load.php'); {code}"
    return on(find_active_node(), f"printf %s {quote(script)} | {AS_SITE} php")


def fetch(path: str, *options: str) -> str:
    return lab("run", "curl", "-si", "-m", "60", *options, f"http://{VIP}/{path}")


def check_shared_temporary_files() -> None:
    active, drop_in = find_active_node(), "/run/systemd/system/webha-cron.service.d"
    page = "<?php echo @file_get_contents('/var/tmp/result'); file_put_contents('/tmp/job', 'queued');"
    install_page(DOCROOT, "temporary.php", page)
    try:
        fetch("temporary.php", "-d", "")
        job = r"[Service]\nExecStartPost=/bin/cp /tmp/job /var/tmp/result\n"
        on(active, f"mkdir -p {drop_in}; printf '{job}' > {drop_in}/test.conf; systemctl daemon-reload")
        on(active, "systemctl start webha-cron; systemctl start webha-cron")  # the first may join a running job
        assert fetch("temporary.php", "-d", "").strip().endswith("queued")
        assert on(active, "runuser -u nobody -- find /tmp /var -path '*tmp/job' 2>/dev/null || :") == ""
    finally:
        on(active, f"rm -rf {drop_in} {DOCROOT}/temporary.php; systemctl daemon-reload")


def read_layer(tmp_path: Path, layer: str, *data: str) -> dict[str, list[str]]:
    pyinfra("tasks/status.py", *WORDPRESS, *data, "--data", "recheck=True", "--data", f"report={tmp_path / 'report'}")
    return json.loads((tmp_path / "report").read_text())["layers"][layer]


def run_sql(statements: str) -> str:
    return on(find_active_node(), f"mariadb -NB drupal -e {quote(statements)}")


@pytest.fixture(scope="module", autouse=True)
def _discard_cluster(machines: Machines) -> Iterator[None]:
    """Keep later tests from reusing these nodes, whose extra PHP packages a reset with other settings leaves alone."""
    yield
    machines.state = None


@pytest.fixture(scope="class")
def _wordpress() -> Iterator[None]:
    deploy_site(*WORDPRESS)
    yield
    on("nodoha", "mariadb -e 'DROP DATABASE IF EXISTS civicrm'")


@pytest.mark.usefixtures("_wordpress")
class TestWordPress:
    @pytest.mark.core
    def test_wordpress_on_the_cluster_differs_from_a_single_server_only_as_documented(self) -> None:
        compare_with_reference("wordpress")

    @pytest.mark.core
    def test_requests_and_cron_share_temporary_files_that_other_users_cannot_see(self) -> None:
        check_shared_temporary_files()

    @pytest.mark.core
    def test_php_that_a_page_starts_has_the_sites_settings(self) -> None:
        install_page(
            DOCROOT, "child.php", """<?php passthru('/usr/bin/php -r "echo ini_get(\\"sendmail_path\\");"');"""
        )
        answer = fetch("child.php", "-d", "")
        on("nodoha", f"rm {DOCROOT}/child.php")
        assert "/etc/webha/sites/main/sendmail -t" in answer

    def test_wordpress_pages_are_cached_until_the_page_cache_option_is_turned_off(self) -> None:
        wait_until(lambda: "X-Cache: HIT" in fetch("?on"), 30, "a new site's page is cached")
        run_in_wordpress("update_option('webha_page_cache', '0');")
        time.sleep(1)
        assert "X-Cache: HIT" not in "".join(fetch("?on") for _ in range(4))

    def test_wordpress_plugin_files_reach_all_nodes_and_plugin_backups_are_not_served(self) -> None:
        run_in_wordpress(
            "foreach (['cache', 'updraft', 'wflogs'] as $to) file_put_contents(WP_CONTENT_DIR . \"/$to/a.gz\", 'x');"
        )
        assert set(everywhere(f"cat {WEBROOT}/wp-content/*/a.gz").values()) == {"xxx"}
        assert [fetch(f"wp-content/{name}/a.gz").split()[1] for name in ("cache", "updraft")] == ["200", "403"]

    def test_folder_removed_from_writable_folders_leaves_the_web_root_but_keeps_its_data(self) -> None:
        run_in_wordpress("file_put_contents(WP_CONTENT_DIR . '/wflogs/secret.txt', 'x');")
        converge("tasks/apache.py", *WORDPRESS, "--data", 'writable_folders={"wp-content/wflogs": null}')
        assert set(everywhere(f"ls {WEBROOT}/wp-content/wflogs 2>/dev/null | wc -l").values()) == {"0"}
        for step in ("apache", "drupal"):
            converge(f"tasks/{step}.py", *WORDPRESS)
        assert set(everywhere(f"cat {WEBROOT}/wp-content/wflogs/secret.txt").values()) == {"x"}

    def test_upload_folder_with_htaccess_rewrite_rules_is_denied_and_noted_in_status(self, tmp_path: Path) -> None:
        folder = f"{WEBROOT}/wp-content/uploads/members"
        on(
            find_active_node(),
            f"mkdir {folder}; echo x > {folder}/a.pdf; echo 'RewriteRule .* /index.php' > {folder}/.htaccess",
        )
        assert fetch("wp-content/uploads/members/a.pdf").split()[1] == "403"
        layer = read_layer(tmp_path, "drupal")
        assert (layer["problems"], "wp-content/uploads/members" in layer["notes"][0]) == ([], True)
        on(find_active_node(), f"echo 'Header set A b' > {folder}/.htaccess")
        assert fetch("wp-content/uploads/members/a.pdf").split()[1] == "200"
        assert on(find_active_node(), "grep -c AH02295 /var/log/apache2/error.log || :") == "0"

    def test_wordpress_loopback_request_to_its_own_url_succeeds(self) -> None:
        response = "wp_remote_get(home_url('/'), ['timeout' => 60])"
        assert run_in_wordpress(f"echo wp_remote_retrieve_response_code({response});") == "200"

    def test_wordpress_cron_defaults_to_every_minute_and_returns_to_that_without_a_setting(self) -> None:
        interval = "sed -n 's/^OnUnitInactiveSec=//p' /etc/systemd/system/webha-cron.timer"
        assert on("nodoha", interval) == "1min"
        converge("tasks/drupal.py", *WORDPRESS, "--data", "site_cron_minutes=15")
        assert on("nodoha", interval) == "15min"
        converge("tasks/drupal.py", *WORDPRESS)
        assert on("nodoha", interval) == "1min"

    def test_wordpress_autoptimize_plugin_is_configured_to_write_static_files(self) -> None:
        assert run_in_wordpress("echo get_option('autoptimize_cache_nogzip');") == "on"

    def test_php_imagick_extension_is_available_to_wordpress(self) -> None:
        assert run_in_wordpress("echo class_exists('Imagick');") == "1"

    def test_wordpress_plugin_can_create_a_trigger_and_its_myisam_table_is_replicated(self) -> None:
        statements = (
            "CREATE TABLE wp_old (a INT PRIMARY KEY) ENGINE=MyISAM ROW_FORMAT=FIXED",
            "CREATE TRIGGER doubled BEFORE INSERT ON wp_old FOR EACH ROW SET NEW.a = NEW.a * 2",
            "INSERT INTO wp_old VALUES (21)",
        )
        assert run_in_wordpress("".join(f"$wpdb->query('{sql}'); echo $wpdb->last_error;" for sql in statements)) == ""
        rows = everywhere("mariadb -NBe 'SET wsrep_sync_wait=1; SELECT a FROM drupal.wp_old'")
        assert rows == dict.fromkeys(ADDRESSES, "42")

    def test_status_reports_a_table_that_differs_between_nodes_until_repaired(self, tmp_path: Path) -> None:
        run_sql("CREATE TABLE split (a INT PRIMARY KEY)")
        run_sql("SET wsrep_on = OFF, sql_log_bin = 0; INSERT INTO split VALUES (1), (2), (3)")
        # A table that has just changed is compared only if nothing is written meanwhile.
        (problem,) = next(filter(None, (read_layer(tmp_path, "drupal")["problems"] for _ in range(10))))
        command = problem.partition("where NODE has the right rows: ")[2]
        assert command, problem
        dump = quote(str(tmp_path / "table.sql"))
        lab("run", "sh", "-c", command.replace("NODE", find_active_node()).replace("table.sql", dump))
        assert set(everywhere("mariadb -NBe 'SET wsrep_sync_wait=1; SELECT COUNT(*) FROM drupal.split'").values()) == {
            "3"
        }
        assert read_layer(tmp_path, "drupal")["problems"] == []

    def test_status_reports_a_long_running_alter_table(self) -> None:
        run_sql("CREATE TABLE wide (a INT PRIMARY KEY, b TEXT); INSERT INTO wide SELECT seq, seq FROM seq_1_to_3000")
        slow = "ALTER TABLE wide ADD c CHAR(64) AS (SHA2(REPEAT(b, 300000), 256)) STORED"
        with subprocess.Popen(access.build_ssh_command(NODES[0], f"mariadb drupal -e {quote(slow)}")):
            time.sleep(2)
            status = pyinfra("tasks/status.py", *WORDPRESS).text
        run_sql("DROP TABLE wide")
        assert '"ALTER TABLE wide ADD …" has been running' in status

    def test_backup_warns_of_an_unsaved_second_database_and_restore_recovers_plugin_files(self, tmp_path: Path) -> None:
        target = ("--data", f"backup_target={on('nodoha', 'mktemp -d -p /srv/share')}")
        run_sql("CREATE DATABASE civicrm")
        on("nodoha", f"cd {WEBROOT}/wp-content; echo old > wflogs/kept; echo old > cache/unkept")
        assert "not civicrm" in converge("tasks/backup.py", *WORDPRESS, *target).text
        assert "not civicrm" in read_layer(tmp_path, "backup", *target)["notes"][-1]
        on("nodoha", f"cd {WEBROOT}/wp-content; echo new > wflogs/kept; echo new > cache/unkept")
        converge("tasks/restore.py", *WORDPRESS, *target, "--data", "part=files", "--data", "confirm=hacloud")
        assert on(find_active_node(), f"cat {WEBROOT}/wp-content/wflogs/kept") == "old"
        assert "unkept" not in on(find_active_node(), f"ls {WEBROOT}/wp-content/cache/")  # emptied, and not restored
        converge("tasks/backups.py", *WORDPRESS)


def test_dokuwiki_on_the_cluster_differs_from_a_single_server_only_as_documented(tmp_path: Path) -> None:
    password = (ROOT / "secrets/drupal_admin_password").read_text().strip()
    digest = subprocess.check_output(["openssl", "passwd", "-1", "-stdin"], input=password, text=True).strip()
    on("nodoha", "apt-get -q update")
    with (tmp_path / "wiki.tar").open("wb") as archive:
        command = access.build_ssh_command(NODES[0], f"sh -c {quote(PACK_DOKUWIKI)} pack {quote(digest)}")
        subprocess.run(command, stdin=subprocess.DEVNULL, stdout=archive, check=True)
    libraries = on(
        "nodoha", r"apt-cache depends dokuwiki | sed -nE 's/^ *Depends: ((php|libphp|libjs)-.*)/\1/p'"
    ).split()
    settings = {
        "app": "php",
        "site_source": tmp_path / "wiki.tar",
        "writable_folders": json.dumps({"data": "private", "conf": "private"}),
        "apache_packages": json.dumps([*Settings.apache_packages, *libraries]),
    }
    deploy_site(*(word for name, value in settings.items() for word in ("--data", f"{name}={value}")))
    compare_with_reference("dokuwiki", "--long")
    assert "with an image" in lab("run", sys.executable, "-m", "tests.lab.journeys", "dokuwiki", timeout=300)
    assert set(everywhere(f"cat {DOCROOT}/.webha-site/.webha-writable/data/pages/compared.txt").values()) == {"Año"}
