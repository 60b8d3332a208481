"""tasks/patch.py with the real WordPress's updater, against a stand-in for the publishers."""

import base64
import io
import tarfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab.nodes import DOCROOT, VIP, converge, erase_site, find_active_node, lab, on, pyinfra
from tests.lab.publisher import REDIRECTING_PLUGIN, URL, publish_plugin, run_publisher
from tests.lab.test_wordpress import APP, run_site_steps
from webha.patch.packages import hash_files
from webha_node.site.mode import MODE_FILE, QUIET_AS_COPY
from webha_node.site.webroot import get_document_root
from webha_node.web.apache import CACHE_BYPASS_COOKIE

pytestmark = [pytest.mark.needs("cluster"), pytest.mark.spoils]
ACTIVATE_PLUGINS = """<?php
add_filter('option_active_plugins', fn () => array_map('plugin_basename', glob(WP_PLUGIN_DIR . '/shop*/*.php')));
"""


@pytest.fixture(scope="module")
def published() -> Iterator[Path]:
    with run_publisher() as folder:
        yield folder


@pytest.fixture(scope="module")
def source(tmp_path_factory) -> Path:
    """Return a folder with Debian's WordPress, which the cluster serves from it."""
    erase_site()
    run_site_steps()
    folder = tmp_path_factory.mktemp("source")
    code_dir = f"$(dirname $(realpath {get_document_root()}/index.php))"
    packed = on(find_active_node(), f"cd {code_dir} && find . -type f | tar -czT - | base64")
    with tarfile.open(fileobj=io.BytesIO(base64.b64decode(packed))) as archive:
        archive.extractall(folder)  # noqa: S202 (only files, from the lab)
    (folder / "wp-content/mu-plugins").mkdir(exist_ok=True)
    (folder / "wp-content/mu-plugins/publishers.php").write_text(REDIRECTING_PLUGIN)
    (folder / "wp-content/mu-plugins/activate.php").write_text(ACTIVATE_PLUGINS)
    converge("tasks/site.py", *APP, "--data", f"site_source={folder}")
    return folder


def run_patch(source: Path, option: str):
    settings = (f"site_source={source}", f"wordpress_downloads={URL}", 'site_check_paths=["/?checkout"]', option)
    return pyinfra("tasks/patch.py", "-y", *APP, *(f"--data={setting}" for setting in settings))


def test_plugin_is_added_and_updated_once_and_a_version_that_breaks_a_page_is_undone(source, published):
    def fetch_checkout() -> str:
        return lab("run", "curl", "-s", "-b", CACHE_BYPASS_COOKIE, f"http://{VIP}/?checkout").strip()

    for version, option in (("1.0", "add_plugin=shop"), ("2.0", "only=shop")):
        publish_plugin(published, "shop", version, f"isset($_GET['checkout']) && exit('{version}');")
        run = run_patch(source, option)
        assert (run.code, fetch_checkout()) == (0, version), run.text
        assert version in (source / "wp-content/plugins/shop/shop.php").read_text()
    files = hash_files(source)
    assert "There is nothing to update." in run_patch(source, "only=shop").text
    assert "the site has no plugin or theme shpo" in run_patch(source, "skip=shpo").text

    migration = "$GLOBALS['wpdb']->query('CREATE TABLE IF NOT EXISTS carts (id INT PRIMARY KEY)');"
    publish_plugin(published, "shop", "3.0", f"if (isset($_GET['checkout'])) {{ {migration} missing_function(); }}")
    run = run_patch(source, "only=shop")
    assert (run.code, "changes to carts" in run.text) == (1, True), run.text
    assert (fetch_checkout(), hash_files(source)) == ("2.0", files)


def test_site_that_is_quiet_as_a_copy_is_told_to_go_live_first(source):
    on(find_active_node(), f'sed -i \'s/"quiet": ""/"quiet": "{QUIET_AS_COPY}"/\' {DOCROOT}/{MODE_FILE}')
    run = run_patch(source, "skip=shop")
    assert (run.code != 0, "once the original has stopped, run tasks/live.py" in run.text) == (True, True), run.text
    converge("tasks/live.py", *APP)
    assert run_patch(source, "skip=shop").code == 0
