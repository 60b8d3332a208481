"""A real WordPress that asks the stand-in for updates, with the control machine's review of its downloads.

The code is Debian's package, or the folder in WEBHA_TEST_WORDPRESS.
"""

import json
import os
import re
import shutil
import subprocess
import tarfile
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import mkdtemp
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

import pytest

from tests.publishers import REDIRECTING_PLUGIN, build_plugin, write_zip
from tests.unit.publisher import Publisher, build_wordpress, write_files
from tests.unit.site.archives import prefix_names
from webha.ground import render
from webha.patch import plan
from webha.patch.pending import PendingPatch
from webha.patch.selection import Selection
from webha.patch.sources import FolderSource
from webha.settings.schema import Settings
from webha_node.site import file_list
from webha_node.site.apps import WORDPRESS
from webha_node.site.updates import checks, downloads
from webha_node.site.updates.report import UpdateReport, read_report
from webha_node.site.updates.script import RESULT_PREFIX
from webha_node.system import sql
from webha_node.system.refusal import ChangeError

CODE = Path(os.environ.get("WEBHA_TEST_WORDPRESS", "/usr/share/wordpress"))
_CONFIG = """<?php
define('DB_NAME', 'drupal');
define('DB_USER', 'web');
define('DB_PASSWORD', 'of the site');
define('DB_HOST', 'localhost:@SOCKET@');
define('WP_CONTENT_DIR', getenv('CONTENT'));
define('WP_HOME', getenv('PUBLISHER'));
define('WP_SITEURL', WP_HOME);
define('DISALLOW_FILE_MODS', true);
define('DISABLE_WP_CRON', true);
define('FS_METHOD', 'direct');
$_SERVER['HTTP_HOST'] = '127.0.0.1';
$table_prefix = 'wp_';
@NOTICE@
require_once ABSPATH . 'wp-settings.php';
"""
_INSTALLER = """
define('WP_INSTALLING', true);
function wp_new_blog_notification() {}
$GLOBALS['wp_filter']['pre_http_request'][0][] = ['accepted_args' => 0, 'function' => fn () => new WP_Error('test')];
require 'wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';
wp_install('Test', 'admin', 'admin@example.org', false);
"""


@pytest.fixture(scope="module")
def wordpress(request, tmp_path_factory) -> Path:
    """Return the folder of an installed WordPress without wp-content."""
    extensions = subprocess.check_output(["php", "-m"], text=True).split() if shutil.which("php") else []
    if not ({"curl", "mysqli"} <= set(extensions) and CODE.is_dir()):
        pytest.skip("needs wordpress, php-cli, php-curl and php-mysql")
    request.getfixturevalue("server")
    root = tmp_path_factory.mktemp("wordpress") / "code"
    unused = shutil.ignore_patterns("wp-content", "wp-config.php", ".htaccess", "*.js", "*.crt", "ID3")
    shutil.copytree(CODE, root, ignore=unused, ignore_dangling_symlinks=True)
    notice = render.render("wordpress/update-notice.part", is_staging=True, is_editable=False, editable_hosts=())
    (root / "wp-config.php").write_text(_CONFIG.replace("@SOCKET@", sql.SOCKET_PATH).replace("@NOTICE@", notice))
    (root / "publishers.php").write_text(render.render("wordpress/publishers.php.j2", core="", prefix=RESULT_PREFIX))
    environment = os.environ | {"CONTENT": str(root.parent), "PUBLISHER": "https://127.0.0.1"}
    subprocess.run(["php", "-r", _INSTALLER], cwd=root, env=environment, check=True)
    return root


@dataclass
class Outcome:
    applied: list[str] = field(default_factory=list)
    notes: str = ""
    failure: str = ""  # the error with which the run ends after it has applied the rest


class Site:
    """A site whose source is ``folder``. WordPress runs with that folder's wp-content."""

    def __init__(self, root: Path, folder: Path, publisher: Publisher) -> None:
        self.root, self.folder, self.publisher = root, folder, publisher
        self.version = re.search(WORDPRESS.version, (root / WORDPRESS.sign).read_text())[1]
        self.branch_release = f"{'.'.join(self.version.split('.')[:2])}.99"
        write_files(folder, build_wordpress(self.version))
        redirect = REDIRECTING_PLUGIN.replace("/etc/ssl/certs/ca-certificates.crt", str(publisher.folder / "ca.crt"))
        self.add_code("redirect", redirect.removeprefix("<?php"))

    def add_code(self, name: str, code: str) -> None:
        text = f"<?php {code.replace('@URL@', self.publisher.url)}"
        write_files(self.folder, {f"wp-content/mu-plugins/{name}.php": text})

    def install_plugin(self, name: str, header: str = "") -> None:
        write_files(self.folder / "wp-content/plugins", build_plugin(name, "1.0", header=header))

    def publish(self, project: str, files: dict[str, str], **fields: object) -> None:
        """Publish version 2.0 of a project such as plugin/forms. The API's answers also get ``fields``."""
        write_zip(self.publisher.folder / f"{project}.2.0.zip", files)
        write_files(self.publisher.folder, {f"{project}.json": json.dumps(fields)})

    def offer_plugin(self, name: str, header: str = "", **fields: object) -> None:
        self.install_plugin(name)
        self.publish(f"plugin/{name}", build_plugin(name, "2.0", header=header), **fields)

    def offer_core(self, version: str, code: str = "", **fields: object) -> None:
        files = build_wordpress(version)
        files[WORDPRESS.sign] += code
        write_zip(self.publisher.folder / f"release/wordpress-{version}.zip", prefix_names("wordpress/", files))
        write_files(self.publisher.folder, {f"release/{version}.json": json.dumps(fields)})

    def limit_requests(self, path: str, count: int = 99) -> None:
        write_files(self.publisher.folder, {f"{path}.busy": str(count)})

    def run_script(self, *_arguments: object, **request: object) -> dict[str, Any]:
        environment = os.environ | {"CONTENT": str(self.folder / "wp-content"), "PUBLISHER": self.publisher.url}
        text = json.dumps({"root": str(self.root), **request})
        command = ["php", str(self.root / "publishers.php")]
        process = subprocess.run(command, input=text, env=environment, text=True, capture_output=True, check=False)
        assert RESULT_PREFIX in process.stdout, process.stdout + process.stderr
        assert "publishers.php on line" not in process.stderr
        result = json.loads(process.stdout.rpartition(RESULT_PREFIX)[2])
        if "error" in result:
            raise ChangeError(result["error"])
        return result

    def check(self) -> UpdateReport:
        with patch.object(checks, "run_script", self.run_script):
            checks.check_for_updates(SimpleNamespace(root=self.folder.parent))
        return read_report(self.folder.parent)

    def fetch_from_node(self, _node: str, _root: str, request: Any, _advice: str = "") -> Path:
        work = Path(mkdtemp(dir=self.folder.parent))
        result = self.run_script(action="download", folder=str(work), **request.selection)
        (work / downloads.RESULT_FILE).write_text(json.dumps(result))
        (work / downloads.LIST_FILE).write_bytes(file_list.encode_list(file_list.scan_directory(self.folder, {})))
        with tarfile.open(work / downloads.PACKAGES_FILE, "w:gz") as archive:
            archive.add(work / "packages", ".")
        return work

    def plan_patch(self, **options: object) -> Outcome:
        data = Settings({"app": "wordpress", "wordpress_downloads": self.publisher.url})
        pending, notes, failures = PendingPatch(Path(mkdtemp(dir=self.folder.parent), "patch")), [], []
        with (
            patch.object(plan, "fetch_from_node", self.fetch_from_node),
            patch.object(plan, "add_final_note", notes.append),
            patch.object(plan, "fail_after_run", failures.append),
        ):
            source = FolderSource(self.folder, data, self.version)
            plan.download_updates(Selection.parse(options), "web1", source, pending)
        return Outcome(list(map(str, pending.packages)), "\n".join(notes), "".join(failures))
