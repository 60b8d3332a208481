"""Further sites beside the first one, a staging copy, and their restore points. The tests build on each other."""

import json
import shlex
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import pytest

from tests.faults.restore_points import TARGET
from tests.faults.site import install_page
from tests.lab import nodes
from tests.lab.client import Client
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, Run, everywhere, find_active_node, lab, on, wait_until
from tests.lab.restorepoints import CONFIRM, TARGET_OPTIONS
from tests.lab.states import Machines
from webha_node.site.layout import get_local_dir
from webha_node.system.sites import get_site_root

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
PAGES = Path(__file__).with_name("sites")
HOSTS = {"main": VIP, "shop": "shop.example.org", "test": "test.example.org"}
UPLOADS = {"main": ("sites/default/files",) * 2, "shop": (".webha-site/files", "files")}  # on the volume, and in URLs
ALLOWED, BLOCKED = ADDRESSES["nodoha2"], ADDRESSES["nodoha3"]
OLD_UPLOAD = "sites/default/files/old/file.txt"  # only its owner and its group may read it
SESSION_PAGE = """<?php session_id('member'); session_start();
isset($_GET['begin']) && $_SESSION['word'] = 'kept';
$_SESSION['last'] = microtime();
isset($_SESSION['word']) ? print($_SESSION['word']) : http_response_code(500);"""


class Cluster:
    """The cluster's further sites, and the runs and requests that concern them."""

    def __init__(self, source: Path) -> None:
        self.source = source
        self.sites: dict[str, dict[str, Any]] = {
            "shop": {
                "app": "php",
                "server_name": HOSTS["shop"],
                "site_source": str(source),
                "php_workers": 2,
                "php_settings": {"memory_limit": "77M"},
            },
            "test": {"staging_of": "shop", "server_name": HOSTS["test"], "staging_allow": ["nodoha2"]},
        }

    def list_options(self, **options: str) -> list[str]:
        data = {"further_sites": json.dumps(self.sites), **options}
        return [*TARGET_OPTIONS, *(word for key, value in data.items() for word in ("--data", f"{key}={value}"))]

    def run(self, file: str, *more: str, **options: str) -> Run:
        return nodes.converge(file, *more, *self.list_options(**options))

    def expect_refusal(self, file: str, *more: str, **options: str) -> str:
        return nodes.expect_refusal(file, *more, *self.list_options(**options))


def request(site: str, path: str = "", *options: str) -> tuple[int, str]:
    """Return the status and the body. The staging site gets its password, unless ``options`` say otherwise."""
    if site == "test" and not options:
        options = ("-u", f"staging:{(nodes.ROOT / 'secrets/staging_password_test').read_text().strip()}")
    curl = ("curl", "-s", "-m", "30", "--path-as-is", "--connect-to", f"::{VIP}:", "-w", "\n%{http_code}")
    body, _, status = lab("run", *curl, *options, f"http://{HOSTS[site]}/{path}", check=False).rpartition("\n")
    return int(status), body


def read_site(site: str, **query: str) -> dict[str, Any]:
    status, body = request(site, f"?{urlencode(query)}")
    assert status == 200, body
    return dict(json.loads(body))


def read_words(site: str) -> list[str]:
    """Return the site's words, which its database and its uploads must agree on."""
    page = read_site(site)
    assert page["words"] == [word for word in page["files"] if word not in ("mine", "link")]
    return list(page["words"])


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Add the sites to a cluster that has a restore point, while a visitor requests the first site."""
    source = shutil.copytree(PAGES, tmp_path_factory.mktemp("sites") / "shop")
    (source / "version.txt").write_text("1")
    (source / "elsewhere").mkdir()
    (source / "elsewhere/.htaccess").write_text(
        "RewriteEngine On\nSetEnv PHP_VALUE auto_prepend_file=/etc/hostname\n"
        'RewriteRule ^(.+)\\.php$ - "[H=proxy:unix:/run/php/$1.sock|fcgi://localhost]"\n'
    )
    for socket in ("webha-health", "webha@main"):
        (source / f"elsewhere/{socket}.php").write_text("<?php echo 'ran as ', posix_geteuid();")
    on("nodoha", f"rm -rf {TARGET} {DOCROOT}/.webha-backup; mkdir {TARGET}")
    upload = "umask 027; mkdir old; echo old > old/file.txt"
    on("nodoha", f"cd {DOCROOT}/sites/default/files; runuser -u webha-main -- sh -c '{upload}'")
    install_page(DOCROOT, "session.php", SESSION_PAGE)
    assert request("main", "session.php?begin") == (200, "kept")
    assert request("main", OLD_UPLOAD) == (200, "old\n")
    nodes.converge("tasks/backup.py", *TARGET_OPTIONS)
    result = Cluster(source)
    with Client() as visitor, Client(path="/session.php") as member, Client(path=f"/{OLD_UPLOAD}") as reader:
        result.run("deploy.py")
    assert (visitor.failed, member.statuses, reader.statuses) == (0, {"200"}, {"200"})
    on("nodoha", f"rm {DOCROOT}/session.php")
    yield result
    on("nodoha", f"rm -rf {TARGET}")


def test_each_site_is_served_with_its_own_settings_and_a_second_deploy_changes_nothing(cluster: Cluster) -> None:
    shop = read_site("shop", write="first")
    assert (shop["words"], shop["memory"], shop["databases"]) == (["first"], "77M", ["information_schema", "site_shop"])
    assert on("nodoha", f"stat -c %U:%G {DOCROOT}/sites/default/files/old/file.txt") == "webha-main:webha-main"
    assert set(everywhere("id -Gn www-data").values()) == {"www-data"}
    assert len(set(everywhere("id webha-main webha-shop webha-test").values())) == 1
    rerun = cluster.run("deploy.py")
    assert rerun.converged, rerun.changed


def test_changed_php_unit_is_restarted_on_every_node_without_a_failed_request(cluster: Cluster) -> None:
    read_start = "systemctl show -P InvocationID webha-php@main"
    before, active = everywhere(read_start), find_active_node()
    everywhere("echo '# from an earlier version' >> /etc/systemd/system/webha-php@main.service")
    with Client() as visitor:
        cluster.run("tasks/apache.py")
    assert visitor.failed == 0
    assert find_active_node() != active
    assert not everywhere(read_start).items() & before.items()


@pytest.mark.usefixtures("cluster")
def test_a_site_reaches_nothing_of_another_site() -> None:
    for site, other in (("main", "shop"), ("shop", "main"), ("main", "shop")):  # each leaves traces for the next
        assert_site_is_confined(site, other)


def assert_site_is_confined(site: str, other: str) -> None:
    node, (stored, served) = find_active_node(), UPLOADS[site]
    own, root = f"{get_site_root(DOCROOT, site)}/{stored}", get_site_root(DOCROOT, other)
    page = f"{get_local_dir(get_site_root(DOCROOT, site))}/www/neighbour.php"
    on(node, f"cat > {page} <<'EOF'\n{(PAGES / 'neighbour.php').read_text()}EOF")
    database = "drupal" if other == "main" else "site_shop"
    query = urlencode(
        {"me": site, "own": own, "name": other, "root": root, "local": get_local_dir(root), "database": database}
    )
    try:
        _, body = request(site, f"neighbour.php?{query}")
    finally:
        on(node, f"rm {page}")
    assert json.loads(body) == {"user": f"webha-{site}", "writes": True, "got": []}

    # Drush and wp-cli can create symlinks.
    secret = f"{root}/{UPLOADS[other][0]}/secret.dat"
    on(node, f"runuser -u webha-{other} -- sh -c 'echo secret > {secret}'")
    rule = shlex.quote(f"Require expr \"file('{secret}') =~ /secret/\"")
    script = (
        f"mkdir -p {own}/a {own}/b; ln -sfn {secret} {own}/a/link.txt; ln -sfn {root}/{UPLOADS[other][0]} {own}/a/dir; "
        f"echo Options +FollowSymLinks > {own}/a/.htaccess; echo x > {own}/b/x.txt; echo {rule} > {own}/b/.htaccess"
    )
    on(node, f"runuser -u webha-{site} -- sh -c {shlex.quote(script)}")
    assert request(site, f"{served}/mine.txt") == (200, site)
    assert [request(site, f"{served}/{path}")[0] for path in ("a/link.txt", "a/dir/secret.dat", "b/x.txt")] == [
        403,
        403,
        500,
    ]
    on(node, f"rm -r {own}/a {own}/b")


@pytest.mark.usefixtures("cluster")
def test_a_rewrite_rule_cannot_run_a_script_in_another_pool_and_a_visitor_cannot_cross_sites() -> None:
    for socket in ("webha-health", "webha@main"):
        status, body = request("shop", f"elsewhere/{socket}.php")
        assert (status, "ran as" in body) == (404, False)
    for path in (".webha-further/shop/.webha-site/files/first.txt", "../../site@shop/www/files/first.txt"):
        status, body = request("main", path)
        assert status in (400, 403, 404)
        assert body != "first"


@pytest.mark.usefixtures("cluster")
def test_an_overloaded_site_leaves_the_others_their_workers() -> None:
    flood = (
        f"for i in $(seq 30); do curl -s -o /dev/null -m 20 -H 'Host: {HOSTS['shop']}' 'http://{VIP}/?sleep=4' & done"
    )
    check = (
        f"sleep 1; curl -s -o /dev/null -m 30 -b a=1 -w '%{{http_code}} ' http://{VIP}/; jobs | grep -c Running; wait"
    )
    # Sent from a node, because client_limits would keep any other address from occupying all workers.
    status, waiting = on("nodoha", f"{flood}; {check}").split()
    assert status == "200"
    assert int(waiting) > 0


def test_a_staging_copy_has_the_data_but_needs_a_password_and_reaches_nobody(cluster: Cluster) -> None:
    cluster.run("tasks/copy_site.py", origin="shop", to="test")
    assert read_words("test") == ["first"]
    status, headers = request("test", "files/first.txt", "-I")
    assert (status, "noindex" in headers) == (401, True)
    assert [read_site("test", connect=address)["connects"] for address in (ALLOWED, BLOCKED, "127.0.0.1")] == [
        True,
        False,
        False,
    ]
    assert read_site("shop", connect=BLOCKED)["connects"]
    assert read_site("test", mail="Your order", write="trial")["mailed"]
    assert "mail discarded: Your order" in on(find_active_node(), "journalctl -q -t webha-staging@test")
    assert "webha-cron@test" not in on("nodoha", "systemctl list-timers --all")
    assert read_words("shop") == ["first"]


def test_a_release_tested_on_staging_is_promoted_without_its_data(cluster: Cluster) -> None:
    (cluster.source / "version.txt").write_text("2")
    assert "several sites" in cluster.expect_refusal("tasks/site.py")
    cluster.run("tasks/site.py", site="test")
    assert [read_site(site)["version"] for site in ("shop", "test")] == ["1", "2"]
    cluster.run("tasks/promote.py", origin="test", to="shop")
    assert (read_site("shop")["version"], read_words("shop")) == ("2", ["first"])
    cluster.run("tasks/rollback.py", site="shop")
    assert read_site("shop")["version"] == "1"


def test_overwriting_a_live_site_needs_a_confirmation_and_its_restore_point_undoes_it(cluster: Cluster) -> None:
    assert "confirm=hacloud" in cluster.expect_refusal("tasks/copy_site.py", origin="test", to="shop")
    cluster.run("tasks/copy_site.py", *CONFIRM, origin="test", to="shop")
    assert read_words("shop") == ["first", "trial"]
    assert "several sites" in cluster.expect_refusal("tasks/restore.py", *CONFIRM)
    with Client() as visitor:
        cluster.run("tasks/restore.py", *CONFIRM, site="shop")
    assert (visitor.failed, read_words("shop"), read_words("test")) == (0, ["first"], ["first", "trial"])


def test_a_restore_point_from_before_the_further_sites_restores_only_the_first_site(cluster: Cluster) -> None:
    old_file = f"{DOCROOT}/sites/default/files/old/file.txt"
    on("nodoha", f"rm {old_file}")
    cluster.run("tasks/restore.py", *CONFIRM, site="main", before="False")
    assert on("nodoha", f"stat -c %U {old_file}; stat -c '%a %G' {DOCROOT}/sites") == "webha-main\n550 webha-main"
    assert request("main", OLD_UPLOAD) == (200, "old\n")
    assert (request("main")[0], read_words("shop")) == (200, ["first"])


def test_a_broken_further_site_is_named_by_the_status_and_causes_no_failover(cluster: Cluster) -> None:
    node = find_active_node()
    on(node, "systemctl stop webha-php@shop")
    assert f"{node}: site shop: its PHP-FPM does not run" in cluster.expect_refusal("tasks/status.py")
    wait_until(lambda: "the site shop fails" in on(node, "cat /run/webha-watch/state.json"), 90, "the site's problem")
    assert find_active_node() == node
    cluster.run("tasks/apache.py")
    assert read_words("shop") == ["first"]


def test_the_address_leaves_a_node_on_which_the_first_site_has_no_php(cluster: Cluster) -> None:
    node = find_active_node()
    on(node, "systemctl stop webha-php@main")
    wait_until(lambda: request("main")[0] == 200, 90, "another node to serve")
    assert (find_active_node() != node, read_words("shop")) == (True, ["first"])
    cluster.run("tasks/apache.py")


def test_all_sites_are_restored_onto_bare_machines(cluster: Cluster, suite: str) -> None:
    cluster.run("tasks/backup.py")
    nodes.boot_packaged_nodes(suite)
    cluster.run("tasks/restore.py")
    assert (request("main")[0], read_words("shop"), read_words("test")) == (200, ["first"], ["first", "trial"])
    assert read_site("shop", write="second")["words"] == ["first", "second"]
    rerun = cluster.run("deploy.py")
    assert rerun.converged, rerun.changed


def test_a_removed_site_keeps_its_data_until_it_is_erased(cluster: Cluster) -> None:
    staging = cluster.sites.pop("test")
    assert "still in use" in cluster.expect_refusal("tasks/erase_site.py", *CONFIRM, site="test")
    cluster.run("deploy.py")
    assert set(
        everywhere("find /etc /run /usr/local /var/lib/webha /var/cache -name '*@test*' ! -type s").values()
    ) == {""}
    cluster.sites["test"] = staging
    cluster.run("deploy.py")
    assert read_words("test") == ["first", "trial"]
    del cluster.sites["test"]
    cluster.run("deploy.py")
    assert "confirm=hacloud" in cluster.expect_refusal("tasks/erase_site.py", site="test")
    cluster.run("tasks/erase_site.py", *CONFIRM, site="test")
    assert (
        on("nodoha2", f"ls {DOCROOT}/.webha-further; mariadb -Ne \"SHOW DATABASES LIKE 'site%'\"") == "shop\nsite_shop"
    )
    assert "further_sites = {}" in nodes.expect_refusal("deploy.py")


def test_a_reset_leaves_nothing_of_any_site(cluster: Cluster, machines: Machines) -> None:
    machines.state = None  # no other module can use what this test leaves
    refusal = nodes.expect_refusal("tasks/reset.py", *CONFIRM, "--data", "layer=vip,drupal")
    assert "would also erase" in refusal
    cluster.run("tasks/reset.py", *CONFIRM)
    search = "getent passwd | grep webha; find /etc /run /usr/local /var -name '*webha*@*' -o -path '/etc/webha*'"
    debian_records = ("/var/lib/systemd/timers/stamp-", "/var/lib/apache2/")  # of timers' runs, and of a2ensite
    found = {path for output in everywhere(f"{search}; :").values() for path in output.splitlines()}
    assert {path for path in found if not path.startswith(debian_records)} == set()
