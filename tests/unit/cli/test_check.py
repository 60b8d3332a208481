"""``webha check``, and the refusals that an owner meets before any machine exists."""

import gzip
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from webha.run.user_files import describe_file_problem

from ..site import archives
from ..site.source.test_old_host import CONFIG, SITE, write_folder

SCHEMA = "CREATE TABLE `wp_options` (id INT KEY);\nCREATE TABLE `wp_posts` (id INT KEY);\n"
ROWS = "INSERT INTO `wp_posts` VALUES (1);\n"
BACKUP = {
    **archives.prefix_names("home/public_html/", SITE | {"wp-config.php": f"{CONFIG}define('API_KEY', 'secret');"}),
    "home/public_html/wp-content/uploads/2026/a.jpg": "image",
    "home/mail/1": "a letter",
    "mysql/shop.sql": SCHEMA + ROWS,
}
OLD_DRUPAL_SETTINGS = """<?php
$settings['redis.connection']['host'] = 'cache1';
$settings['cache']['default'] = 'cache.backend.redis';
$settings['hash_salt'] = file_get_contents('/home/old/salt.txt');
$settings['config_sync_directory'] = '../config';
# $settings['file_temp_path'] = '/tmp';
"""


def run_check(folder, *arguments):
    command = [Path(sys.executable).with_name("webha"), "check", *arguments]
    environment = {"HOME": str(folder), "PATH": "/usr/bin:/bin"}
    result = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert "Traceback" not in result.stderr, result.stderr
    return result.returncode, result.stdout + result.stderr


@pytest.mark.parametrize("name", ["backup.tar.gz", "backup"])
def test_check_reports_a_backups_parts_its_needs_and_what_is_left_out(tmp_path, name):
    (archives.write_tar if "." in name else write_folder)(tmp_path / name, BACKUP)
    code, output = run_check(tmp_path, name)
    assert code == 0, output
    for text in (
        "WordPress 6.9",
        "2 tables",
        "file count 1",
        'app = "wordpress"',
        "PHP 8.4",
        "7 GB",
        "home/mail",
        "API_KEY",
    ):
        assert text in output
    assert "secret" not in output


def test_check_reports_every_refusal_in_one_run(tmp_path):
    write_folder(tmp_path / "code", SITE | {"wp-includes/version.php": "<?php $required_php_version = '9.1';"})
    (tmp_path / "site.sql.gz").write_bytes(gzip.compress((SCHEMA + ROWS * 99).encode())[:-20])
    (tmp_path / "uploads").mkdir()
    code, output = run_check(tmp_path, "code", "--database", "site.sql.gz", "--files", "uploads")
    refusals = re.findall(r"^Refused: (.*)", output, re.MULTILINE)
    assert code == 3
    assert len(refusals) == 3, output
    assert "needs PHP 9.1" in refusals[0]
    assert "site.sql.gz" in refusals[1]
    assert "uploads has no files" in refusals[2]


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({"index.php": "<?php", "modules/system/system.module": "<?php"}, "Refused: code is Drupal 7 or older"),
        (SITE | {"wp-config.php": f"{CONFIG}define('MULTISITE', true);"}, "MULTISITE, which is not supported"),
        (SITE | {"wp-config.php": f"{CONFIG}define('UPLOADS', 'media');"}, "defines UPLOADS, but the cluster keeps"),
        (
            archives.DRUPAL | {"web/sites/default/settings.php": OLD_DRUPAL_SETTINGS},
            "of the old server, in redis.connection, cache, hash_salt. ",
        ),
    ],
)
def test_check_names_what_cannot_work_on_the_cluster_and_does_not_advise_copying_it(tmp_path, files, expected):
    write_folder(tmp_path / "code", files)
    output = run_check(tmp_path, "code")[1]
    assert expected in output
    assert "Put those" not in output


@pytest.mark.skipif(not shutil.which("unzip"), reason="needs unzip")
def test_advised_command_joins_duplicators_dumps_of_single_tables(tmp_path):
    with zipfile.ZipFile(tmp_path / "my site.zip", "w") as archive:
        for name, text in SITE.items():
            archive.writestr(name, text)
        for name, text in (("schema", SCHEMA), ("a_posts-h0", ROWS)):
            archive.writestr(f"dup-installer/dup_descriptors_a/db_dumps/{name}.sql.gz", gzip.compress(text.encode()))
    command = re.search(r"Join them with (.*), and give site\.sql", run_check(tmp_path, "my site.zip")[1])[1]
    subprocess.run(["sh", "-c", command], cwd=tmp_path, check=True, capture_output=True)
    assert (tmp_path / "site.sql").read_text() == SCHEMA + ROWS
    assert run_check(tmp_path, "my site.zip", "--database", "site.sql")[0] == 0


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("hosts.ini", "[nodes]\nweb1 ansible_host=192.0.2.11\n"),
        ("hosts", "[nodes]\nweb1\nweb2\n"),
        ("hosts.yml", "all:\n  hosts:\n    web1:\n"),
        ("inventory.py", "web1 ansible_host=192.0.2.11\n"),
    ],
)
def test_ansible_inventory_is_recognized_and_the_message_names_webha_init(tmp_path, name, text):
    (tmp_path / name).write_text(text)
    assert re.search(r"looks like an Ansible inventory.*webha init", describe_file_problem(tmp_path / name))


def test_python_inventory_may_have_ansibles_variables(tmp_path):
    (tmp_path / "inventory.py").write_text('nodes = [("web1", {"ansible_host": "192.0.2.11"})]\n')
    assert not describe_file_problem(tmp_path / "inventory.py")


def test_code_that_needs_a_newer_php_is_accepted_with_that_version(tmp_path):
    version = "<?php $wp_version = '6.8'; $required_php_version = '8.5';"
    write_folder(tmp_path / "site", SITE | {"wp-includes/version.php": version})
    assert run_check(tmp_path, "site")[0] == 3
    assert run_check(tmp_path, "site", "--php-version", "8.5")[0] == 0


@pytest.mark.parametrize(("folder", "is_wrong"), [("media", False), ("media/2026", True), ("themes", True)])
def test_check_warns_of_a_folder_that_does_not_look_like_uploads(tmp_path, folder, is_wrong):
    write_folder(tmp_path / "old", {"media/2026/01/a.jpg": "image", "themes/shop/style.css": "body {}"})
    code, output = run_check(tmp_path, "--files", f"old/{folder}")
    assert (code, "does not look like the site's uploads" in output) == (0, is_wrong), output
