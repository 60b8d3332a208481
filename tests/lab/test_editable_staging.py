"""Code is changed in a staging site's wp-admin and promoted, and deleted posts come back through that site.

``WEBHA_LAB_FOLDER`` may name the folder of a running cluster. Its first site must be WordPress from a folder, with the
editable staging site "test". The tests change that source. Otherwise ``WEBHA_WP_CLI`` must name wp-cli's phar file.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
from collections.abc import Iterator
from hashlib import sha256
from pathlib import Path

import pytest

from lab import access, network
from lab.layout import GATEWAY, NODES
from tests import publishers
from tests.faults.cluster_folder import ClusterFolder
from tests.lab import nodes
from tests.lab.browser import needs_chromium
from tests.lab.hosted_sites import HOSTS, read_status, run_php
from tests.lab.publisher import REDIRECTING_PLUGIN, URL, publish_plugin, run_publisher
from tests.lab.test_power_cuts import FOLDER
from tests.lab.test_wordpress import run_site_steps
from webha.patch.packages import hash_files
from webha.settings.folder import create_project_folder
from webha_node.site import layout
from webha_node.site.webroot import get_document_root
from webha_node.system.sites import get_site_root

pytestmark = [needs_chromium, pytest.mark.long, pytest.mark.very_long]
pytestmark += [] if FOLDER else [pytest.mark.needs("cluster"), pytest.mark.spoils]
WP_CLI = os.environ.get("WEBHA_WP_CLI", "")
pytestmark += [pytest.mark.skipif(not (FOLDER or WP_CLI), reason="needs wp-cli's phar file in WEBHA_WP_CLI")]
STAGING = {"staging_of": "main", "server_name": HOSTS["test"], "staging_editable": True}
ROOTS = {name: get_site_root(nodes.DOCROOT, name) for name in ("main", "test")}
PLUGINS = "wp-content/plugins"
PIXEL = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg=="


class Cluster:
    """The live site, its editable staging site, and the live site's source."""

    def __init__(self, folder: Path) -> None:
        self.folder = ClusterFolder(folder, Path(os.environ.get("WEBHA_LAB_CHECKOUT", nodes.ROOT)))
        self.source = Path(self.folder.settings["site_source"])

    def run(self, *arguments: str, code: int = 0) -> str:
        command = self.folder.start(*arguments, "--data", f"wordpress_downloads={URL}")
        assert command.finish() == code, command.output[-3000:]
        return command.output

    def use_wp_admin(self, *actions: str, host: str = HOSTS["test"]) -> str:
        """Return the text of the page after the last action."""
        words = (sys.executable, "-m", "tests.lab.wp_admin", host, str(self.folder.path / "secrets"), *actions)
        process = subprocess.run(
            network.build_hub_command(*words), cwd=nodes.ROOT, capture_output=True, text=True, check=False
        )
        assert process.returncode == 0, process.stdout[-1500:] + process.stderr[-1500:]
        return str(json.loads(process.stdout.splitlines()[-1])["text"])

    def start_again(self) -> None:
        self.run("update", "--downgrade")
        self.run("copy", "main", "test", "--discard", "--no-before")

    def add_plugin(self, name: str, version: str, code: str = "") -> None:
        for path, text in publishers.build_plugin(name, version, code).items():
            (self.source / PLUGINS / path).parent.mkdir(exist_ok=True)
            (self.source / PLUGINS / path).write_text(text)


def run_wordpress(site: str, code: str) -> str:
    # A save on the staging site leaves PHP's cached paths alone, because its own pages run in the working copy.
    load = "clearstatcache(true); require dirname(realpath($_SERVER['DOCUMENT_ROOT'] . '/index.php')) . '/wp-load.php';"
    return run_php(site, f"{load} require_once ABSPATH . 'wp-admin/includes/admin.php'; {code}")


def find_code_files(site: str, action: str) -> str:
    """Return the command that runs one of find's actions for the files of a site's release."""
    return f"cd $(readlink {ROOTS[site]}/.webha-current) && find . -path ./.sites -prune -o -type f {action}"


def hash_served_code(site: str) -> dict[str, str]:
    lines = nodes.on(nodes.find_active_node(), find_code_files(site, "-exec sha256sum {} +")).splitlines()
    return {line[68:]: line[:64] for line in lines}


def write_plugin_zip(folder: Path, name: str, version: str, code: str = "", **files: str) -> Path:
    extra = {f"{name}/{path}": text for path, text in files.items()}
    return publishers.write_zip(folder / f"{name}-{version}.zip", publishers.build_plugin(name, version, code) | extra)


def create_folder(folder: Path, source: Path) -> Path:
    """Copy the checkout's cluster folder, and add the staging site to its settings."""
    create_project_folder(folder)
    shutil.copy(nodes.ROOT / "inventory.py", folder)
    shutil.copytree(nodes.ROOT / "secrets", folder / "secrets")
    settings = {
        "app": "wordpress",
        "site_source": str(source),
        "further_sites": {"test": STAGING},
        "update_checks": False,
        "wp_cli_phar": WP_CLI,
        "wp_cli_checksum": f"sha256:{sha256(Path(WP_CLI).read_bytes()).hexdigest()}",
    }
    assignments = "".join(f"{key} = {value!r}\n" for key, value in settings.items())
    (folder / "group_data/all.py").write_text((nodes.ROOT / "group_data/all.py").read_text() + assignments)
    return folder


@pytest.fixture(scope="module")
def published() -> Iterator[Path]:
    with run_publisher() as folder:
        yield folder


@pytest.fixture(scope="module")
def cluster(
    published: Path,  # noqa: ARG001 (needed before)
    tmp_path_factory: pytest.TempPathFactory,
    request: pytest.FixtureRequest,
) -> Iterator[Cluster]:
    machines = None if FOLDER else request.getfixturevalue("machines")
    if FOLDER:
        cluster = Cluster(Path(FOLDER))
    else:
        nodes.erase_site()
        run_site_steps()
        source = tmp_path_factory.mktemp("source")
        pack = find_code_files("main", "-print0 | tar --null --hard-dereference -T - -c")
        packed = subprocess.run(access.build_ssh_command(NODES[0], pack), capture_output=True, check=True).stdout
        subprocess.run(["tar", "-xC", source], input=packed, check=True)
        cluster = Cluster(create_folder(tmp_path_factory.mktemp("cluster"), source))
        cluster.run("deploy")
    # The site may reach the stand-in only because its address is that of wordpress.org.
    nodes.everywhere(f"echo {GATEWAY} api.wordpress.org >> /etc/hosts; systemctl start webha-staging@test")
    (cluster.source / "wp-content/mu-plugins").mkdir(exist_ok=True)
    (cluster.source / "wp-content/mu-plugins/publishers.php").write_text(REDIRECTING_PLUGIN)
    yield cluster
    if machines:
        machines.state = None  # no other module expects a second site


def test_changes_from_wp_admin_survive_a_power_cut_and_exactly_those_go_live(
    cluster: Cluster, published: Path, tmp_path: Path
) -> None:
    for name in ("outdated", "unwanted"):
        cluster.add_plugin(name, "1.0")
    cluster.start_again()
    before, version = hash_served_code("main"), run_wordpress("main", "echo $wp_version;")
    publish_plugin(published, "outdated", "2.0")
    publish_plugin(published, "listed", "1.0")
    publishers.write_zip(published / "theme/plain.1.0.zip", publishers.build_theme("plain", "1.0"))
    translation = {"es_ES.l10n.php": "<?php return ['messages' => []];", "es_ES.mo": "", "es_ES.po": ""}
    publishers.write_zip(published / f"translation/core/{version}/es_ES.zip", translation)
    paid = write_plugin_zip(
        tmp_path, "paid", "3.1", **{"style.css": "p {}", ".git/config": "[core]", ".gitignore": "*"}
    )

    cluster.use_wp_admin(
        *("install_plugin=listed", "activate_plugin=listed/", f"upload_plugin={paid}", "update_plugin=outdated/"),
        *("delete_plugin=unwanted/", "install_theme=plain", "choose_language=es_ES"),
    )
    active = nodes.find_active_node()
    nodes.lab("cut", active)
    others = [name for name in nodes.ADDRESSES if name != active]
    try:
        curl = f"curl -sf -K /etc/webha/sites/test/login.curlrc --connect-to ::{nodes.VIP}: http://{HOSTS['test']}"
        style = f"{curl}/{PLUGINS}/paid/style.css || :"
        nodes.wait_until(lambda: nodes.on(others[0], style) == "p {}", 180, "the staging site is served again")
        assert "paid" in cluster.use_wp_admin("view=plugins.php")
        assert "was changed in the wp-admin of test" in cluster.run("copy", "main", "test", code=3)
        output = cluster.run("promote", "test", "main")
    finally:
        nodes.lab("boot", active)
        nodes.wait_after_boot(300)

    for line in (
        "plugin listed 1.0, new (as on wordpress.org)",
        "plugin outdated 1.0 → 2.0 (as on wordpress.org)",
        "plugin paid 3.1, new (wordpress.org does not publish this version)",
        "plugin unwanted 1.0, removed",
        "theme plain 1.0, new (as on wordpress.org)",
        "translations into es_ES, new (as on wordpress.org)",
        "Active on test, but not on main, where you can activate them: plugin listed.",
    ):
        assert line in output
    after = hash_served_code("main")
    assert after == hash_served_code("test") == hash_files(cluster.source)
    assert {path.removeprefix("wp-content/") for path, _ in before.items() ^ after.items()} == {
        *(f"plugins/{name}/{name}.php" for name in ("listed", "outdated", "paid", "unwanted")),
        *("plugins/paid/style.css", "themes/plain/index.php", "themes/plain/style.css"),
        *(f"languages/{name}" for name in translation),
    }
    assert "runs on" not in cluster.run("update")
    assert hash_served_code("main") == after
    assert "There is nothing to promote" in cluster.run("promote", "test", "main")
    cluster.run("copy", "main", "test", "--no-before")


def test_promoted_plugin_with_a_fatal_error_is_undone(cluster: Cluster, tmp_path: Path) -> None:
    cluster.add_plugin("fragile", "1.0")
    cluster.start_again()
    run_wordpress("main", "activate_plugin('fragile/fragile.php');")
    files = hash_files(cluster.source)
    cluster.use_wp_admin(f"replace_plugin={write_plugin_zip(tmp_path, 'fragile', '2.0', 'unknown_function();')}")
    assert "unknown_function" in cluster.run("promote", "test", "main", code=1)
    assert (read_status("main", "?fresh"), hash_served_code("main"), hash_files(cluster.source)) == (200, files, files)
    assert "was changed in the wp-admin of test: fragile" in cluster.run("update", "--site", "test", code=3)


def test_plugin_that_changed_on_both_sites_needs_a_decision(cluster: Cluster, published: Path, tmp_path: Path) -> None:
    cluster.add_plugin("shared", "1.0")
    cluster.start_again()
    publish_plugin(published, "shared", "2.0")
    cluster.use_wp_admin(f"replace_plugin={write_plugin_zip(tmp_path, 'shared', '2.0', '// edited')}")
    cluster.add_plugin("shared", "1.1")
    assert "plugin shared 1.0 → 1.1" in cluster.run("update", "--dry")
    cluster.run("update")
    assert "shared has changed on both sites" in cluster.run("promote", "test", "main", code=3)
    output = cluster.run("promote", "test", "main", "--overwrite", "shared")
    assert "plugin shared 1.1 → 2.0 (DIFFERS from wordpress.org's in shared.php)" in output
    assert "// edited" in (cluster.source / PLUGINS / "shared/shared.php").read_text()


def test_unfinished_or_forbidden_change_is_dropped_whole(cluster: Cluster, tmp_path: Path) -> None:
    # This ends PHP after it has put the plugin's files in place, and before they are saved.
    (cluster.source / "wp-content/mu-plugins/crash.php").write_text(
        "<?php add_action('all', fn ($hook) => $hook === 'upgrader_post_install' "
        "&& is_dir(WP_PLUGIN_DIR . '/half') && exit);"
    )
    cluster.start_again()
    before, listing = hash_served_code("test"), f"ls {layout.get_working_copy(ROOTS['test'])}/{PLUGINS}"
    odd = write_plugin_zip(tmp_path, "odd", "1.0", **{"invisible\u200c.php": "<?php"})
    assert "could not be saved, and is undone" in cluster.use_wp_admin(f"upload_plugin={odd}")
    assert "installed successfully" not in cluster.use_wp_admin(
        f"upload_plugin={write_plugin_zip(tmp_path, 'half', '1.0')}"
    )
    nodes.wait_until(
        lambda: {"odd", "half"}.isdisjoint(nodes.on(nodes.find_active_node(), listing).split()), 30, "they are dropped"
    )
    assert hash_served_code("test") == before
    (cluster.source / "wp-content/mu-plugins/crash.php").unlink()


def test_only_the_staging_site_writes_its_code_and_it_reaches_nothing_of_the_live_site(cluster: Cluster) -> None:
    live_code, config = get_document_root(ROOTS["main"]), f"{ROOTS['main']}/.webha-site/wp-config.php"
    probe = f"""echo json_encode([
        is_writable('{layout.get_working_copy(ROOTS["test"])}/index.php'), is_writable('{live_code}/{PLUGINS}'),
        is_readable('{live_code}/index.php'), is_readable('{config}'), is_writable('/run/webha/editor@test.sock'),
        (bool) @fsockopen('{nodes.ADDRESSES["nodoha2"]}', 22, timeout: 2),
    ]);"""
    assert json.loads(run_php("test", probe)) == [True, False, False, False, True, False]
    assert json.loads(run_php("main", probe))[:5] == [False, False, True, True, False]
    assert (
        run_wordpress("test", "echo implode(' ', $wpdb->get_col('SHOW DATABASES'));") == "information_schema site_test"
    )
    dashboard = cluster.use_wp_admin("view=plugins.php", host=nodes.VIP)
    assert f"on the staging site: {HOSTS['test']}" in dashboard
    assert "Delete" not in dashboard


def test_deleted_page_and_its_image_come_back_from_a_restore_point(cluster: Cluster, tmp_path: Path) -> None:
    cluster.start_again()
    host = cluster.folder.settings["server_name"]
    created = run_wordpress(
        "main",
        f"""$file = wp_upload_bits('año 1.png', null, base64_decode('{PIXEL}'));
        $image = wp_insert_attachment(['post_title' => 'Logo', 'post_mime_type' => 'image/png'], $file['file']);
        $page = wp_insert_post(['post_title' => 'Prices', 'post_status' => 'publish', 'tags_input' => ['offers'],
            'meta_input' => ['_thumbnail_id' => $image, 'links' => ['//{host}/a']]]);
        delete_post_meta($page, '_pingme'); delete_post_meta($page, '_encloseme'); // as cron would do at any time
        wp_insert_comment(['comment_post_ID' => $page, 'comment_content' => "It's 5 €"]);
        echo "$page $image";""",
    )
    page, image = created.split()
    describe = (
        f"echo json_encode([get_post({page}), get_post_meta({page}), wp_get_post_tags({page}), "
        f"get_comments(['post_id' => {page}]), get_post({image}), @md5_file(get_attached_file({image}))]);"
    )
    original = run_wordpress("main", describe)
    cluster.run("backup", "--site", "main")
    later = run_wordpress(
        "main",
        f"wp_delete_post({page}, true); wp_delete_attachment({image}, true); "
        "echo wp_insert_post(['post_title' => 'Later', 'post_status' => 'publish']);",
    )

    cluster.run("copy", "main", "test", "--point", "latest", "--no-before")
    assert re.search(rf"{page} post, publish: Prices", cluster.run("undelete", "test", "main"))
    cluster.run("undelete", "test", "main", "--post", page)
    assert run_wordpress("main", describe) == original
    assert run_wordpress("main", f"echo get_the_title({later});") == "Later"
    assert "lacks nothing" in cluster.run("undelete", "test", "main", "--post", page)

    cluster.run("export", "--point", "latest", "--to", str(tmp_path / "export"))
    with tarfile.open(tmp_path / "export/files.tar.gz") as archive:
        assert any(name.endswith("ano-1.png") for name in archive.getnames())
    with tarfile.open(tmp_path / "export/code.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")
    assert hash_files(tmp_path / "site") == hash_files(cluster.source)


def test_undeleted_posts_fit_into_a_site_that_has_changed_meanwhile(cluster: Cluster) -> None:
    upload = (
        "$file = wp_upload_bits('mark.png', null, base64_decode('{}') . '{}');"
        "$image = wp_insert_attachment(['post_title' => 'Mark', 'post_mime_type' => 'image/png'], $file['file']);"
    )
    created = run_wordpress(
        "main",
        f"""{upload.format(PIXEL, "old")}
        $author = wp_create_user('writer', wp_generate_password());
        $top = wp_insert_term('News', 'category')['term_id'];
        $local = wp_insert_term('Local', 'category', ['parent' => $top])['term_id'];
        add_term_meta($local, 'colour', 'red');
        $post = wp_insert_post(['post_title' => 'Soon', 'post_status' => 'future', 'post_author' => $author,
            'post_date' => date('Y-m-d H:i:s', time() + 300000), 'post_category' => [$local],
            'post_content' => '<img src="' . $file['url'] . '">']);
        stick_post($post);
        $page = ['post_title' => 'Old', 'post_status' => 'publish', 'post_type' => 'page'];
        wp_trash_post($trashed = wp_insert_post($page + ['post_parent' => wp_insert_post($page)]));
        echo "$post $trashed $image $author $top $local";""",
    )
    post, trashed, image, author, top, local = created.split()
    cluster.start_again()
    newer = run_wordpress(
        "main",
        f"""foreach ([{post}, {trashed}, get_post({trashed})->post_parent] as $id) wp_delete_post($id, true);
        wp_delete_attachment({image}, true); wp_delete_user({author}); wp_delete_category({local});
        wp_update_term({top}, 'category', ['name' => 'Press', 'slug' => 'press']);
        {upload.format(PIXEL, "new")} echo $image;""",
    )
    assert "its author is gone" in cluster.run("undelete", "test", "main", "--post", f"{post},{trashed}")
    state = run_wordpress(
        "main",
        f"""$category = get_the_category({post})[0];
        $read = fn ($id) => substr(file_get_contents(get_attached_file($id)), -3);
        echo json_encode([$read({image}), $read({newer}), get_post_status({trashed}),
            get_post({trashed})->post_parent, is_sticky({post}),
            str_contains(get_post({post})->post_content, wp_make_link_relative(wp_get_attachment_url({image}))),
            (bool) wp_next_scheduled('publish_future_post', [{post}]),
            user_can(get_post({post})->post_author, 'edit_users'),
            get_category_parents($category), get_term_meta($category->term_id, 'colour')]);""",
    )
    assert json.loads(state) == ["old", "new", "draft", 0, True, True, True, True, "Press/Local/", ["red"]]


def test_undeleted_page_gets_back_the_subpages_that_nobody_has_moved(cluster: Cluster) -> None:
    created = run_wordpress(
        "main",
        """$add = fn ($parent) => wp_insert_post(['post_title' => 'Page', 'post_status' => 'publish',
            'post_type' => 'page', 'post_parent' => $parent]);
        echo implode(' ', [$top = $add(0), $page = $add($top), $add($page), $add($page), $add(0)]);""",
    )
    top, page, left, moved, other = created.split()
    cluster.start_again()
    run_wordpress("main", f"wp_delete_post({page}, true); wp_update_post(['ID' => {moved}, 'post_parent' => {other}]);")
    cluster.run("undelete", "test", "main", "--post", page)
    parents = run_wordpress(
        "main", f"echo implode(' ', array_map('wp_get_post_parent_id', [{page}, {left}, {moved}]));"
    )
    assert parents.split() == [top, page, other]


def test_wordpress_itself_is_updated_in_wp_admin_and_promoted(
    cluster: Cluster, published: Path, tmp_path: Path
) -> None:
    cluster.start_again()
    core = shutil.copytree(cluster.source, tmp_path / "wordpress", ignore=shutil.ignore_patterns("wp-content"))
    text = re.sub(r"(wp_version = ')[^']+", r"\g<1>99.1", (core / "wp-includes/version.php").read_text())
    schema = int(re.findall(r"wp_db_version = (\d+)", text)[0]) + 1
    (core / "wp-includes/version.php").write_text(re.sub(r"(?<=wp_db_version = )\d+", str(schema), text))
    (core / "readme.html").touch()
    shutil.make_archive(str(published / "release/wordpress-99.1"), "zip", tmp_path, "wordpress")
    cluster.use_wp_admin("update_core=99.1")
    assert "→ 99.1 (as on wordpress.org)" in cluster.run("promote", "test", "main")
    for site in ROOTS:
        assert run_wordpress(site, "echo $wp_version, ' ', get_option('db_version');") == f"99.1 {schema}"
    assert "WordPress 99.1" in cluster.use_wp_admin("view=index.php")
