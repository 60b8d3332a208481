"""The secrets are read back from the files that a deploy renders, and a CA can be rotated without its key."""

import shutil
from datetime import UTC, datetime, timedelta
from itertools import pairwise
from pathlib import Path

import pytest

from webha.alerts.channels import render_channels_file
from webha.apache import manifest
from webha.apache.files import load_site_certificate, render_status_password
from webha.apache.mail import render_mail_files
from webha.apache.staging import render_staging_files
from webha.backup.files import build_credential_files
from webha.deployment import fetched_secrets, live_secrets, secret_check, secret_guard
from webha.deployment.record import Record
from webha.deployment.secret_check import State
from webha.fencing.devices import read_devices
from webha.fencing.operations import render_password_script
from webha.gluster.key_files import build_gluster_key_files
from webha.ground.inventory import Node
from webha.machine.operations import File
from webha.secrets import certificates, credentials, keys, rotation
from webha.secrets.mail import read_mail_settings
from webha.settings.schema import Settings
from webha.site.deploy_plan import build_installation_arguments
from webha_node.monitor.alerts.channels import CHANNELS_FILE

from ..converged import ADDRESSES
from .folders import CI

NODES = [Node(name, address, f"{name}.lan") for name, address in ADDRESSES.items()]
AWKWARD = 'it\'s "a" \\ $ecret ñ #1'
DATA = {
    "backup_target": "s3:https://s3.example.org/points",
    "backup_host_key": "ssh-ed25519 AAAA",
    "site_mail_relay": "mail.example.org:587",
    "site_mail_user": "site",
    "alert_mail_user": "alerts",
    "status_page": True,
    "fencing": {name: {"agent": "fence_ipmilan", "ip": address} for name, address in ADDRESSES.items()},
    "further_sites": {
        "my-blog": {"app": "wordpress", "server_name": "blog.example.org"},
        "app": {"app": "php", "server_name": "app.example.org"},
        "test": {"staging_of": "main", "server_name": "test.example.org"},
    },
}
SETTINGS = Settings(DATA)


@pytest.fixture(autouse=True)
def _work_in_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for site in SETTINGS.sites:
        monkeypatch.setenv(f"WEBHA_{site.get_secret_name('drupal_admin_password').upper()}", "unused")
    supplied = ("backup_s3_id", "backup_s3_secret", "site_mail_password", "fence_password", "staging_password_test")
    credentials.write_secret_file("alert_mail_password", f"{AWKWARD} too")
    credentials.write_secret_file("backup_rest_password", f"{AWKWARD}:@/%41")
    credentials.write_secret_file(
        "backup_rest_certificate", "CN=a\n-----BEGIN CERTIFICATE-----\nAA\n-----END CERTIFICATE-----"
    )
    for name in (*supplied, "backup_password", "drupal_db_password_app", "drupal_hash_salt_my_blog"):
        credentials.write_secret_file(name, AWKWARD)


def render_files(settings):
    """Return each node's files that hold a secret. The staging site has a settings.php of its own."""
    files = [
        *build_credential_files(settings.backup_target, settings.backup_host_key),
        *render_mail_files(read_mail_settings(settings), settings),
        *render_staging_files(settings.by_site["test"].site),
        *map(render_password_script, read_devices(settings.fencing, list(ADDRESSES))),
        render_status_password(settings),
        File(str(CHANNELS_FILE), render_channels_file(settings)),
        File(manifest.SITE_CERTIFICATE_PATH, load_site_certificate(settings)),
    ]
    for name, site in settings.by_site.items():
        password = credentials.get_or_create_secret(site.site.get_secret_name("drupal_db_password"))
        files.append(build_installation_arguments(site, NODES, password)["values" if name == "test" else "settings"])
    texts = {}
    for node in NODES:
        own = (
            build_gluster_key_files(keys.get_or_issue_node_certificate(node, "hacloud"), 13)
            if settings.gluster_tls
            else []
        )
        texts[node.name] = {
            file.path.replace(settings.volume_mount, "/gluster"): file.content for file in (*files, *own)
        }
    return texts


def read_live(files, settings=SETTINGS):
    return secret_check.merge_node_secrets(live_secrets.parse_secrets(settings, *node) for node in files.items())


def start_run(live, settings=SETTINGS):
    credentials.DEPLOYED.clear()
    differences = secret_check.compare_secrets(live, settings, lambda *_: False)
    secret_guard.use_live_secrets(live, differences, ("*",), "hacloud")
    return {difference.name: difference.state for difference in differences}


@pytest.mark.parametrize("pulls", [True, False])
@pytest.mark.parametrize(
    "more",
    [
        {},
        {"backup_target": "rest:https://a@example.org:8000/a/"},
        {"backup_target": "sftp://a@example.org//points", "galera_tls": False, "gluster_tls": False},
        {"https": "files", "https_certificate": "secrets/https.pem", "https_key": "secrets/https.pem"},
    ],
)
def test_folder_that_has_lost_its_secrets_renders_the_same_files_as_before(more, pulls):
    settings, now = Settings(DATA | more), datetime.now(UTC)
    own_pair = certificates.issue_certificate(certificates.generate_ca("owner", now), settings.all_dns_names, now)
    credentials.write_secret_file("https.pem", own_pair)
    deployed = render_files(settings)
    live = read_live(deployed, settings)
    assert start_run(live, settings) == {}
    shutil.rmtree("secrets")
    credentials.DEPLOYED.clear()
    if pulls:
        fetched_secrets.store_secrets(live, settings)
        assert start_run(live, settings) == {}
        assert Path("secrets/fence_password").read_text() == f"{AWKWARD}\n"
    else:
        secret_guard.use_live_secrets(
            live, secret_check.compare_secrets(live, settings, lambda *_: False), (), "hacloud"
        )
    assert render_files(settings) == deployed
    assert not Path("secrets/ca.pem").exists()


def test_password_that_the_user_has_chosen_is_deployed_but_another_generated_one_is_outdated():
    live = read_live(render_files(SETTINGS))
    changed = ("site_mail_password", "status_page_password", "staging_password_test", "drupal_hash_salt")
    for name in changed:
        credentials.write_secret_file(name, "my new password")
    credentials.write_secret_file("drupal_db_password", "x" * 43)
    states = start_run(live)
    assert states.pop("drupal_db_password") == State.OUTDATED
    assert list(states.values()) == [State.NEW] * len(changed)
    after = read_live(render_files(SETTINGS))
    assert {name for name in live if live[name] != after[name]} == {*states, "staging_password_test.htpasswd"}


def test_certificate_that_another_folder_has_renewed_is_taken_over():
    deployed = render_files(SETTINGS)
    earlier = datetime.now(UTC) - timedelta(hours=1)
    old_pair = certificates.issue_certificate(Path("secrets/ca.pem").read_text(), SETTINGS.certificate_names, earlier)
    credentials.write_secret_file("site.pem", old_pair)
    Path("secrets/node-nodoha2.pem").unlink()
    assert start_run(read_live(deployed)) == {}
    assert render_files(SETTINGS) == deployed


def test_pull_keeps_the_files_that_it_replaces():
    live = read_live(render_files(SETTINGS))
    old_ca = certificates.generate_ca("hacloud", datetime.now(UTC))
    credentials.write_secret_file("ca.pem", old_ca)
    fetched_secrets.store_secrets(live, SETTINGS)
    assert [path.read_text() for path in Path("secrets").rglob("ca.pem")] == [old_ca]
    assert start_run(live) == {}
    with pytest.raises(ValueError, match="does not have the key of the cluster's CA"):
        keys.build_site_pem("self-signed", "hacloud", ["new.example.org"], None, None)
    new_node = keys.get_or_issue_node_certificate(Node("web4", "10.0.0.4", "web4.lan"), "hacloud")
    assert certificates.is_issued_by_any(new_node.pair, live["ca.crt"])


@pytest.mark.parametrize("interrupted_stage", [None, 0, 1, 2])
def test_nodes_trust_each_other_at_every_stage_of_a_rotation_without_the_cas_key(interrupted_stage):
    states = [read_live(render_files(SETTINGS))]
    Path("secrets/ca.pem").unlink()
    for last in dict.fromkeys((interrupted_stage, None)):
        assert start_run(states[-1]) == {}
        for number, stage in enumerate(rotation.prepare_stages("ca", NODES, SETTINGS)):
            with rotation.use_stage_directory(stage.folder):
                states.append(read_live(render_files(SETTINGS)))
            if number == last:
                break
            rotation.move_stage_files(stage.folder, keys.SECRETS_DIR)
    for before, after in pairwise(states):
        assert certificates.is_issued_by_any(before["node-nodoha.pem"], after["ca.crt"])
        assert certificates.is_issued_by_any(after["node-nodoha.pem"], before["ca.crt"])
    assert not certificates.is_issued_by_any(states[0]["node-nodoha.pem"], states[-1]["ca.crt"])
    assert start_run(states[-1]) == {}
    assert read_live(render_files(SETTINGS)) == states[-1]


def test_recovery_without_secrets_creates_a_new_ca_and_no_other_password():
    live = read_live({"nodoha": render_files(SETTINGS)["nodoha"]})
    shutil.rmtree("secrets")
    start_run(live)
    (stage,) = rotation.prepare_stages(rotation.REVOKE_CA, NODES, SETTINGS)
    assert {path.suffix for path in stage.folder.iterdir()} == {".pem", ".crt"}
    assert not certificates.is_issued_by_any((stage.folder / "node-nodoha.pem").read_text(), live["ca.crt"])


def test_pull_fetches_a_replaced_password_but_keeps_one_that_awaits_its_deploy():
    live = read_live(render_files(SETTINGS))
    record = Record().add_history({"site_mail_password": "former"}, live, CI)
    credentials.write_secret_file("site_mail_password", "former")
    credentials.write_secret_file("staging_password_test", "next")
    assert (
        "the next deploy applies them: staging_password_test"
        in fetched_secrets.store_secrets(live, SETTINGS, record)[1]
    )
    assert start_run(live) == {"staging_password_test": State.NEW}


def test_replaced_password_does_not_return_with_a_staging_site_that_is_added_again():
    (problem,) = secret_check.describe_retired_passwords({}, SETTINGS, lambda _, value: value == AWKWARD)
    assert "secrets/staging_password_test" in problem
