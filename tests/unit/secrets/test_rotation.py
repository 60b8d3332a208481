"""What lies in secrets/ while keys are made anew, stage by stage, and after a run that was cut off."""

from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import pytest

from webha.ground.inventory import Node
from webha.secrets import certificates, credentials, keys, rotation
from webha.secrets.decisions import find_foreign_ca_problems
from webha.settings.schema import find_invalid_value_problems

NODES = tuple(Node(name, f"10.0.0.{number}", f"{name}.example.org") for number, name in enumerate(("a", "b", "c"), 1))
DATA = SimpleNamespace(
    cluster_name="hacloud",
    galera_tls=True,
    gluster_tls=True,
    https="self-signed",
    certificate_names=["www.example.org", "10.0.0.250"],
)


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(rotation, "_stages_by_part", {})
    monkeypatch.delenv("WEBHA_DRUPAL_DB_PASSWORD", raising=False)
    rotation.generate_missing_secrets(NODES, DATA)
    return tmp_path / "secrets"


def signer(pair: str) -> str:
    return certificates.parse_pem_certificates(pair)[0].issuer


def by(folder: Path) -> list[bool]:
    """Whether each node's certificate and the site's is of the authority that signs."""
    authority, now = (folder / "ca.pem").read_text(), datetime.now(UTC)
    found = [
        certificates.describe_renewal_reason(
            (folder / f"node-{one.name}.pem").read_text(),
            authority,
            [one.name, one.fqdn, one.address],
            now,
            client=True,
        )
        for one in NODES
    ]
    return [said == "" for said in found]


def test_ca_rotation_trusts_the_new_ca_before_it_signs_and_drops_the_old_ca_last(folder: Path) -> None:
    first = certificates.extract_ca_certificate((folder / "ca.pem").read_text())
    one, two, three = (stage.folder for stage in rotation.prepare_stages("ca", NODES, DATA))
    following = certificates.extract_ca_certificate((one / "ca-next.pem").read_text())
    assert keys.read_trusted_cas(one) == first + following
    assert keys.read_trusted_cas(two) == following + first
    assert keys.read_trusted_cas(three) == following
    assert by(one) == by(two) == by(three) == [True] * 3
    assert (one / "node-a.pem").read_text() == (folder / "node-a.pem").read_text() != (two / "node-a.pem").read_text()
    assert (two / "node-a.pem").read_text() == (three / "node-a.pem").read_text()
    assert [stage.steps for stage in rotation.prepare_stages("ca", NODES, DATA)] == [
        ("galera", "gluster"),
        ("galera", "apache", "gluster"),
        ("galera", "gluster"),
    ]
    assert {path.stat().st_mode & 0o777 for path in one.iterdir()} == {0o600}


def test_each_committed_ca_rotation_stage_replaces_the_secrets_and_leaves_no_extra_files(folder: Path) -> None:
    made = rotation.prepare_stages("ca", NODES, DATA)
    last = {path.name: path.read_text() for path in made[-1].folder.iterdir()}
    for stage in made:
        wanted = keys.read_trusted_cas(stage.folder)
        rotation.move_stage_files(stage.folder, folder)
        assert keys.read_trusted_cas(folder) == wanted
    assert {path.name: path.read_text() for path in folder.iterdir()} == last
    assert by(folder) == [True] * 3


@pytest.mark.parametrize("done", [1, 2])
def test_interrupted_ca_rotation_is_resumed(folder: Path, monkeypatch: pytest.MonkeyPatch, done: int) -> None:
    made = rotation.prepare_stages("ca", NODES, DATA)
    for stage in made[:done]:
        rotation.move_stage_files(stage.folder, folder)
    before = keys.read_trusted_cas(folder)
    monkeypatch.setattr(rotation, "_stages_by_part", {})
    again = rotation.prepare_stages("ca", NODES, DATA)
    assert len(again) == (3 if done == 1 else 1)
    with rotation.use_stage_directory(again[0].folder):
        known = keys.get_or_issue_node_certificate(NODES[0], "hacloud")
    held = certificates.parse_pem_certificates(before)
    assert find_foreign_ca_problems({"a": held}, known.accepted) == []
    if done == 1:
        assert keys.read_trusted_cas(again[0].folder) == before, "the one that was begun"


def test_certificate_rotation_reissues_all_certificates_and_keeps_the_ca(folder: Path) -> None:
    (stage,) = rotation.prepare_stages("certificates", NODES, DATA)
    assert (stage.folder / "ca.pem").read_text() == (folder / "ca.pem").read_text()
    for name in ("node-a.pem", "node-b.pem", "node-c.pem", "site.pem"):
        assert (stage.folder / name).read_text() != (folder / name).read_text()
    assert by(stage.folder) == [True] * 3


def test_database_password_rotation_changes_no_other_secret(folder: Path) -> None:
    (stage,) = rotation.prepare_stages("database", NODES, DATA)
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


def test_all_nodes_of_a_run_get_the_same_secret_rotation_stages(folder: Path) -> None:
    first = rotation.prepare_stages("certificates", NODES, DATA)
    assert rotation.prepare_stages("certificates", NODES, DATA) is first
    assert folder.exists()


@pytest.mark.parametrize("part", [None, "", "all"])
def test_secret_rotation_requires_a_valid_part_option(part: str | None) -> None:
    with pytest.raises(ValueError, match="certificates, ca, corosync, database"):
        rotation.validate_rotation_part(part)


def test_rotation_is_refused_for_a_password_from_the_environment_or_unused_certificates(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("WEBHA_DRUPAL_DB_PASSWORD", "theirs")
    with pytest.raises(ValueError, match="WEBHA_DRUPAL_DB_PASSWORD"):
        rotation.validate_rotation_part("database")
    nothing = SimpleNamespace(**{**vars(DATA), "galera_tls": False, "gluster_tls": False, "https": "off"})
    with pytest.raises(ValueError, match="no certificate is in use"):
        rotation.prepare_stages("certificates", NODES, nothing)


def test_nodes_that_trust_a_different_ca_than_the_local_secrets_are_reported(folder: Path) -> None:
    theirs = certificates.parse_pem_certificates(
        certificates.extract_ca_certificate(certificates.generate_ca("hacloud", datetime.now(UTC)))
    )
    _, said = find_foreign_ca_problems(
        {"a": theirs, "b": (), "c": None}, keys.get_or_issue_node_certificate(NODES[0], "hacloud").accepted
    )
    assert said.startswith("a: the nodes trust another authority")
    assert "galera_tls=False" in said
    assert folder.exists()


@pytest.mark.parametrize("part", rotation.ROTATABLE_PARTS)
def test_every_rotatable_secret_is_accepted_as_the_part_option(part):
    assert find_invalid_value_problems({"part": part}) == []
