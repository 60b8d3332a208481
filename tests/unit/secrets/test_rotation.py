"""The content of secrets/ at each stage of a rotation, and after an interrupted one."""

from datetime import UTC, datetime
from functools import cache
from pathlib import Path
from types import SimpleNamespace

import pytest

from webha.ground.inventory import Node
from webha.run.current import Run
from webha.secrets import certificates, credentials, keys, rotation
from webha.secrets.decisions import find_foreign_ca_problems
from webha.settings.schema import Settings, find_invalid_value_problems

NODES = tuple(Node(name, f"10.0.0.{number}", f"{name}.example.org") for number, name in enumerate(("a", "b", "c"), 1))
SETTINGS = SimpleNamespace(
    cluster_name="hacloud",
    galera_tls=True,
    shared_sites=[],
    gluster_tls=True,
    https="self-signed",
    certificate_names=["www.example.org", "10.0.0.250"],
    sites=Settings({}).sites,
)


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("WEBHA_DRUPAL_DB_PASSWORD", raising=False)
    rotation.generate_missing_secrets(NODES, SETTINGS)
    return tmp_path / "secrets"


def get_issuer(pair: str) -> str:
    return certificates.parse_pem_certificates(pair)[0].issuer


def check_node_certificates(folder: Path) -> list[bool]:
    """Return, for each node, whether its certificate is current and from the folder's CA."""
    ca_pair, now = (folder / "ca.pem").read_text(), datetime.now(UTC)
    reasons = [
        certificates.describe_renewal_reason(
            (folder / f"node-{node.name}.pem").read_text(),
            ca_pair,
            [node.name, node.fqdn, node.address],
            now,
            client=True,
        )
        for node in NODES
    ]
    return [reason == "" for reason in reasons]


def test_ca_rotation_first_trusts_the_new_ca_then_reissues_certificates_then_drops_the_old_ca(folder: Path) -> None:
    old_ca = certificates.extract_ca_certificate((folder / "ca.pem").read_text())
    first_stage, second_stage, third_stage = (stage.folder for stage in rotation.prepare_stages("ca", NODES, SETTINGS))
    new_ca = certificates.extract_ca_certificate((first_stage / "ca-next.pem").read_text())
    assert keys.read_trusted_cas(first_stage) == old_ca + new_ca
    assert keys.read_trusted_cas(second_stage) == new_ca + old_ca
    assert keys.read_trusted_cas(third_stage) == new_ca
    assert (
        check_node_certificates(first_stage)
        == check_node_certificates(second_stage)
        == check_node_certificates(third_stage)
        == [True] * 3
    )
    assert (
        (first_stage / "node-a.pem").read_text()
        == (folder / "node-a.pem").read_text()
        != (second_stage / "node-a.pem").read_text()
    )
    assert (second_stage / "node-a.pem").read_text() == (third_stage / "node-a.pem").read_text()
    assert [stage.steps for stage in rotation.prepare_stages("ca", NODES, SETTINGS)] == [
        ("galera", "gluster"),
        ("galera", "apache", "gluster"),
        ("galera", "gluster"),
    ]
    assert {path.stat().st_mode & 0o777 for path in first_stage.iterdir()} == {0o600}


def test_each_finished_ca_rotation_stage_updates_the_secrets_folder_and_leaves_no_extra_files(folder: Path) -> None:
    stages = rotation.prepare_stages("ca", NODES, SETTINGS)
    last = {path.name: path.read_text() for path in stages[-1].folder.iterdir()}
    for stage in stages:
        expected = keys.read_trusted_cas(stage.folder)
        rotation.move_stage_files(stage.folder, folder)
        assert keys.read_trusted_cas(folder) == expected
    assert {path.name: path.read_text() for path in folder.iterdir()} == last
    assert check_node_certificates(folder) == [True] * 3


@pytest.mark.parametrize("committed", [1, 2])
def test_interrupted_ca_rotation_resumes_with_a_ca_that_the_nodes_already_trust(folder: Path, committed: int) -> None:
    stages = rotation.prepare_stages("ca", NODES, SETTINGS)
    for stage in stages[:committed]:
        rotation.move_stage_files(stage.folder, folder)
    before = keys.read_trusted_cas(folder)
    resumed_stages = rotation.prepare_stages("ca", NODES, SETTINGS)
    assert len(resumed_stages) == (3 if committed == 1 else 1)
    with rotation.use_stage_directory(resumed_stages[0].folder):
        node_keys = keys.get_or_issue_node_certificate(NODES[0], "hacloud")
    trusted_cas = certificates.parse_pem_certificates(before)
    assert find_foreign_ca_problems({"a": trusted_cas}, node_keys.accepted) == []
    if committed == 1:
        assert keys.read_trusted_cas(resumed_stages[0].folder) == before, "the rotation keeps the CA that it began with"


def test_certificate_rotation_reissues_all_certificates_and_keeps_the_ca(folder: Path) -> None:
    (stage,) = rotation.prepare_stages("certificates", NODES, SETTINGS)
    assert (stage.folder / "ca.pem").read_text() == (folder / "ca.pem").read_text()
    for name in ("node-a.pem", "node-b.pem", "node-c.pem", "site.pem"):
        assert (stage.folder / name).read_text() != (folder / name).read_text()
    assert check_node_certificates(stage.folder) == [True] * 3


def test_database_password_rotation_changes_no_other_secret(folder: Path) -> None:
    (stage,) = rotation.prepare_stages("database", NODES, SETTINGS)
    different = [
        path.name
        for path in folder.iterdir()
        if path.is_file() and path.read_text() != (stage.folder / path.name).read_text()
    ]
    assert different == ["drupal_db_password"]
    with rotation.use_stage_directory(stage.folder):
        assert (
            credentials.get_or_create_secret("drupal_db_password")
            == (stage.folder / "drupal_db_password").read_text().strip()
        )
    assert credentials.get_or_create_secret("drupal_db_password") == (folder / "drupal_db_password").read_text().strip()


def test_new_certificates_for_a_rotation_are_generated_once_per_run_and_not_once_per_node(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(rotation, "get_run", cache(Run))
    first = rotation.prepare_stages("certificates", NODES, SETTINGS)
    assert rotation.prepare_stages("certificates", NODES, SETTINGS) is first
    assert folder.exists()


@pytest.mark.parametrize("part", [None, "", "all"])
def test_secret_rotation_is_refused_unless_told_which_kind_of_secret_to_rotate(part: str | None) -> None:
    with pytest.raises(ValueError, match="certificates, ca, corosync, database"):
        rotation.validate_rotation_part(part)


def test_secret_rotation_is_refused_if_the_password_is_an_env_variable_or_no_certificate_is_in_use(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("WEBHA_DRUPAL_DB_PASSWORD", "theirs")
    with pytest.raises(ValueError, match="WEBHA_DRUPAL_DB_PASSWORD"):
        rotation.validate_rotation_part("database")
    without_tls = SimpleNamespace(**{**vars(SETTINGS), "galera_tls": False, "gluster_tls": False, "https": "off"})
    with pytest.raises(ValueError, match="no certificate is in use"):
        rotation.prepare_stages("certificates", NODES, without_tls)


def test_node_that_trusts_a_different_ca_than_the_one_in_the_secrets_folder_is_reported(folder: Path) -> None:
    foreign_cas = certificates.parse_pem_certificates(
        certificates.extract_ca_certificate(certificates.generate_ca("hacloud", datetime.now(UTC)))
    )
    _, problem = find_foreign_ca_problems(
        {"a": foreign_cas, "b": (), "c": None}, keys.get_or_issue_node_certificate(NODES[0], "hacloud").accepted
    )
    assert problem.startswith("a: the nodes trust another CA")
    assert "webha pull" in problem
    assert folder.exists()


@pytest.mark.parametrize("part", rotation.ROTATABLE_PARTS)
def test_option_that_selects_the_secret_to_rotate_accepts_every_rotatable_secret(part):
    assert find_invalid_value_problems({"part": part}) == []


def test_dry_run_with_another_name_keeps_the_sites_certificate(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    stored = (folder / keys.SITE_FILE).read_text()
    monkeypatch.setattr("sys.argv", ["pyinfra", "--dry"])
    planned = keys.build_site_pem("self-signed", "hacloud", ["new.example.org"], None, None)
    assert "new.example.org" in certificates.parse_pem_certificates(planned)[0].names
    assert (folder / keys.SITE_FILE).read_text() == stored
