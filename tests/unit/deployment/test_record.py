"""The record's files hold no secrets, survive damage, and are written and read by the real scripts."""

import subprocess
from dataclasses import replace

import pytest

from webha.deployment import node_files, record
from webha.deployment.redaction import hide_secrets
from webha.deployment.values import CONTROL_KEYS, has_key
from webha.ground.manifest import NODE_ARCHIVE
from webha.ground.version import get_package_version
from webha.programs.archive import build_zipapp
from webha_node.backup.record import DEPLOYMENT_DIR, DEPLOYMENT_FILE_NAME

from .folders import CI, LAPTOP, SHOP, build_record


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("alert_url", "https://ntfy.example.org/s3cret"),
        ("alert_alive_url", "https://example.org?id='s3cret'"),
        ("site_source", "https://s3cret@git.example.org/site.git"),
        ("mariadb_repository", "https://me:s3cret'/s3cret@example.org/debian?a='s3cret"),
        ("drupal_archive", "https://example.org/site.tar?X-Amz-Signature=s3cret"),
        ("mariadb_repository", "https://me:s3cret@example.org/debian"),
        ("mariadb_repository", "https://example.org/repo/s3cret0123456789abcdef/debian"),
        ("site_build", """COMPOSER_AUTH='{"a": "s3cret"}' composer install"""),
        ("site_build", "curl -u me:s3cret -H 'Authorization: Bearer s3cret' example.org"),
        ("site_after_commands", ["wp cdn purge --api-key=s3cret", "notify --token s3cret"]),
        ("php_settings", {"newrelic.license": "s3cret", "session.save_path": "tcp://cache:6379?auth=s3cret"}),
        ("fencing", {"nodoha": {"agent": "fence_aws", "secret_key": "s3cret", "community": "s3cret"}}),
        ("further_sites", {"a": {"server_name": "a.org", "site_source": "https://s3cret@example.org/a.git"}}),
    ],
)
def test_secret_in_a_setting_stays_out_of_the_record_and_the_restore_points(key, value):
    deployed = build_record((LAPTOP, {key: value}))
    texts = record.format_files(deployed)
    is_needed_on_nodes = not has_key(key, (*CONTROL_KEYS, "further_sites"))
    assert [name for name in texts if "s3cret" in texts[name]] == [record.PRIVATE_FILE_NAME] * is_needed_on_nodes
    assert record.parse_files(texts) == deployed
    assert "s3cret" not in str(record.format_files(deployed.change_values({}, CI)))


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("site_source", "ssh://git@git.example.org:2222/team/site.git"),
        ("site_source", "git@git.example.org:team/site.git"),
        ("site_build", "composer install --no-dev --classmap-authoritative && npm ci"),
        ("site_build", "composer --classmap-authoritative install"),
        ("site_build", 'NPM_TOKEN="$CI_TOKEN" npm ci'),
        ("site_ref", "0123456789abcdef0123456789abcdef01234567"),
        ("backup_target", "sftp://webha@backup.example.org//srv/points"),
        ("gluster_options", {"auth.allow": "10.0.0.*"}),
    ],
)
def test_value_without_a_secret_is_recorded_in_full(key, value):
    assert hide_secrets(key, value) == value


def test_record_names_who_last_changed_each_setting():
    deployed = build_record((LAPTOP, {"metrics": True, "site_keep": 5}), (CI, {"metrics": True, "site_keep": 2}))
    assert (deployed.authors["metrics"], deployed.authors["site_keep"]) == (LAPTOP, CI)
    assert "site_keep" not in deployed.values


@pytest.mark.parametrize(
    "text", ["", "[]", '{"serial": "x"}', '{"serial": 9, "version": "", "values": []}', "[" * 9999]
)
def test_damaged_or_older_copy_gives_way_to_the_newest(text):
    newest = replace(build_record((LAPTOP, {})), serial=3)
    damaged = record.parse_files(record.format_files(newest) | {DEPLOYMENT_FILE_NAME: text})
    assert record.select_newest([damaged, replace(newest, serial=2), newest]) is newest


def test_scripts_write_the_record_for_root_only_and_read_it_back_with_the_programs_version(tmp_path):
    def run(script, stdin=""):
        script = script.replace(DEPLOYMENT_DIR, str(tmp_path)).replace(NODE_ARCHIVE, f"{tmp_path}/node.pyz")
        command = ["sh", "-c", script.replace("$(id -u)", "0")]
        return subprocess.run(command, input=stdin, capture_output=True, text=True, check=True).stdout

    assert node_files.parse_deployment(run(node_files.DEPLOYMENT_QUERY)) == node_files.NodeDeployment(None, "", "")
    deployed = build_record((LAPTOP, {"further_sites": SHOP, "site_title": "Año 'nuevo'"}))
    run(node_files.WRITE_SCRIPT, node_files.encode_record(deployed))
    assert {path.name: path.stat().st_mode & 0o777 for path in tmp_path.iterdir()} == dict.fromkeys(
        record.FILE_NAMES, 0o600
    )
    (tmp_path / "node.pyz").write_bytes(build_zipapp())
    answer = node_files.parse_deployment(run(node_files.DEPLOYMENT_QUERY))
    assert (answer.record, answer.version) == (deployed, get_package_version())
