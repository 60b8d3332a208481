"""Clusters, records and folders of 0.7.0 under this version: retired settings, changed defaults and removed modes."""

import json
import re
import subprocess
from hashlib import sha256

import pytest
from click.testing import CliRunner

from webha.cli.commands import cli
from webha.deployment import node_files, rebuild, record
from webha.deployment.decisions import Comparison, describe_removed_mode
from webha.deployment.migrations import migrate_record
from webha.deployment.record import Author
from webha.settings.retired import RETIRED_SETTINGS
from webha.settings.schema import VALIDATORS, find_invalid_value_problems
from webha_node.backup.record import DEPLOYMENT_FILE_NAME, OWNER_FILES_FILE_NAME

NODES = {f"nodes/web{number}/address": f"10.0.0.{number}" for number in (1, 2, 3)}
CI, LAPTOP = {"who": "ci@runner", "folder": "/ci", "time": 1}, Author("owner@laptop", "/cluster", 2)
FROM_INIT = {"failover": "balanced", "client_limits": True, "update_checks": True}


def read_old_record(values, **private):
    """Parse the files as 0.7.0 wrote them."""
    public = {"serial": 3, "version": "0.7.0", "values": NODES | values, "changed_by": dict.fromkeys(values, CI)}
    documents = {DEPLOYMENT_FILE_NAME: public, OWNER_FILES_FILE_NAME: {}, record.PRIVATE_FILE_NAME: private}
    return migrate_record(record.parse_files({name: json.dumps(content) for name, content in documents.items()}))


def compute_old_digest(path, value):
    return sha256(json.dumps([path, value]).encode()).hexdigest()[:12]


def test_cluster_from_webha_init_has_no_changed_settings():
    migrated = read_old_record(FROM_INIT | {"drupal_site_name": "Shop", "php_handler": "fpm"})
    assert Comparison(migrated, NODES | {"site_title": "Shop"}, LAPTOP).list_differences() == []
    assert migrated.authors["site_title"].who == "ci@runner"


def test_deploy_lists_each_default_that_has_changed_for_the_cluster():
    comparison = Comparison(read_old_record({}), NODES, LAPTOP)
    assert [comparison.describe_change(path) for path in comparison.list_deploy_changes()] == [
        "failover: 'document' -> the default",
        "client_limits: False -> the default",
        "update_checks: False -> the default",
    ]


def test_record_is_migrated_only_once_also_if_the_upgrade_is_interrupted():
    migrated = read_old_record(FROM_INIT)
    assert migrate_record(record.parse_files(record.format_files(migrated))) == migrated


def test_rebuilt_folder_keeps_the_former_defaults_and_has_only_todays_names():
    shop = {"further_sites": {}, "further_sites/shop/server_name": "s.example", "further_sites/shop/drupal_admin": "x"}
    old = shop | {"drupal_db": "main", "php_handler": "mod_php", "htaccess": "access", "site_code": "volume"}
    settings = rebuild.plan_folder(read_old_record(old), {}).settings
    assert (settings.failover, settings.client_limits, settings.update_checks) == ("document", False, False)
    assert (settings.site.database, settings.by_site["shop"].site.admin) == ("main", "x")


@pytest.mark.parametrize(
    ("deployed", "history", "folder"),
    [
        ({"drupal_admin": "new"}, {"drupal_admin": compute_old_digest("drupal_admin", "old")}, {"site_admin": "old"}),
        ({"failover": "fast"}, {"failover": "default"}, {"failover": "document"}),
        ({"failover": "fast"}, {"failover": compute_old_digest("failover", "balanced")}, {}),
    ],
    ids=["renamed setting", "former default", "new default"],
)
def test_value_that_another_folder_has_replaced_is_still_recognised_as_outdated(deployed, history, folder):
    migrated = read_old_record(FROM_INIT | deployed, history={path: {digest: CI} for path, digest in history.items()})
    assert len(Comparison(migrated, NODES | folder, LAPTOP).list_outdated()) == 1


def test_partly_applied_return_to_a_former_default_stays_in_effect():
    progress = {"failover": {"values": {}, "steps": ["cluster"], "author": CI, "is_in_effect": True}}
    assert read_old_record(FROM_INIT, progress=progress).include_progress().values["failover"] == "document"


@pytest.mark.parametrize("key", RETIRED_SETTINGS)
def test_retired_setting_is_refused_with_what_to_do(key):
    new_name = RETIRED_SETTINGS[key].new_name
    assert key not in VALIDATORS
    assert not new_name or new_name in VALIDATORS
    for data in ({key: "x"}, {"further_sites": {"shop": {"server_name": "s.example", key: "x"}}}):
        (problem,) = find_invalid_value_problems(data)
        assert f"{key} is now called {new_name}" in problem if new_name else "remove it" in problem


def test_folder_that_has_followed_the_upgrade_steps_needs_no_further_edit():
    assert find_invalid_value_problems({"php_handler": "fpm", "htaccess": "all", "site_code": "local"}) == []


def test_refresh_names_the_lines_with_retired_settings(tmp_path):
    assert CliRunner().invoke(cli, ["init", str(tmp_path)]).exit_code == 0
    (tmp_path / "group_data/all.py").write_text(
        '# drupal_db\ndrupal_site_name = "drupal_root"\nfurther_sites = {\n"a": {"drupal_admin": "x"}}\n'
    )
    lines = CliRunner().invoke(cli, ["refresh", str(tmp_path)]).output.splitlines()
    assert lines[1:] == [
        "group_data/all.py, line 2: drupal_site_name is now called site_title: rename it.",
        "group_data/all.py, line 4: drupal_admin is now called site_admin: rename it.",
    ]


@pytest.mark.parametrize(
    ("handler", "htaccess", "is_switching", "is_refused"),
    [
        ("fpm", "all", False, False),
        ("mod_php", "all", False, True),
        ("fpm", "access", False, True),
        ("fpm", "all", True, True),
    ],
)
def test_node_in_a_removed_mode_is_recognised(tmp_path, handler, htaccess, is_switching, is_refused):
    files = {"etc/apache2/conf-available/webha-server.conf": f"# php_handler = {handler}\n# htaccess = {htaccess}\n"}
    for name, text in (files | ({"var/lib/webha/php-switch": ""} if is_switching else {})).items():
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text(text)
    query = re.sub(r"/(etc|var|usr/local)/", rf"{tmp_path}\g<0>", node_files.DEPLOYMENT_QUERY)
    deployment = node_files.parse_deployment(subprocess.check_output(["sh", "-c", query], text=True))
    assert deployment.has_removed_mode == is_refused


def test_refusal_of_a_removed_mode_names_the_commit_and_the_settings():
    assert describe_removed_mode([]) == ""
    assert re.search(
        r'web1, web2 .*git checkout 52516109.*php_handler = "fpm"', describe_removed_mode(["web1", "web2"])
    )
