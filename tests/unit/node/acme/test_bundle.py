"""Bundles, and their exchange between a node's disk and the volume."""

import os
from datetime import UTC, datetime

import pytest

from tests.unit.stubs import fake_program
from webha.secrets import certificates
from webha_node.acme import bundle, program
from webha_node.acme.bundle import format_bundle, parse_bundle

CA = "https://ca.example.org/dir"


def issue_key_and_chain():
    now = datetime.now(UTC)
    pem = certificates.issue_certificate(certificates.generate_ca("test", now), ["www.example.org"], now)
    return certificates.split_key_and_certificate(pem)


@pytest.fixture
def manager(tmp_path, monkeypatch):
    (tmp_path / ".webha-release").touch()
    monkeypatch.setattr(program, "LOCAL_BUNDLE_PATH", tmp_path / "local/site.pem")
    monkeypatch.setattr(program.CertificateManager, "_reload_apache_if_outdated", lambda *_: None)
    return program.CertificateManager(program.Values("192.0.2.250", str(tmp_path), "www.example.org", "", CA))


def test_certificate_bundle_that_is_truncated_or_has_a_mismatched_key_is_rejected():
    (key, chain), (other_key, _) = issue_key_and_chain(), issue_key_and_chain()
    assert parse_bundle(format_bundle(key, chain, CA, 7)).names == {"www.example.org"}
    for text in (format_bundle(key, chain + chain[:100], CA, 7), format_bundle(other_key, chain, CA, 7), key + chain):
        with pytest.raises(ValueError, match="incomplete or do not belong together"):
            parse_bundle(text)


@pytest.mark.parametrize("outdated", ["older", "damaged", "missing"])
@pytest.mark.parametrize("newer_is_local", [True, False], ids=["restored-volume", "replaced-node"])
def test_newer_certificate_bundle_replaces_the_outdated_copy_on_the_node_or_the_volume(
    manager, outdated, newer_is_local
):
    paths = [manager.shared_dir / "site.pem", program.LOCAL_BUNDLE_PATH]
    source, target = reversed(paths) if newer_is_local else paths
    newer = format_bundle(*issue_key_and_chain(), CA, 2000)
    source.parent.mkdir()
    source.write_text(newer)
    if outdated != "missing":
        target.parent.mkdir()
        target.write_text(format_bundle(*issue_key_and_chain(), CA, 1000) if outdated == "older" else newer[:300])
    assert manager.run_once().summary.startswith("certificate for www.example.org until")
    assert (target.read_text(), target.stat().st_mode & 0o777) == (newer, 0o600)


@pytest.mark.parametrize("openssl", ["exec sleep 60", "kill -9 $$"], ids=["hangs", "is-killed"])
def test_newer_certificate_bundle_is_kept_when_openssl_does_not_finish(manager, tmp_path, openssl):
    older, newer = (format_bundle(*issue_key_and_chain(), CA, ordered_at) for ordered_at in (1000, 2000))
    shared_path = manager.shared_dir / "site.pem"
    shared_path.parent.mkdir()
    shared_path.write_text(older)
    manager.run_once()
    shared_path.write_text(newer)
    fake_program(tmp_path / "bin", "openssl", openssl)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", str(tmp_path / "bin"), prepend=os.pathsep)
        patch.setattr(bundle, "OPENSSL_TIMEOUT_SECONDS", 1)
        report = manager.run_once()
    assert shared_path.read_text() == newer
    assert report.problem.startswith("cannot check the certificate: ")
    assert manager.run_once().problem == ""
    assert program.LOCAL_BUNDLE_PATH.read_text() == newer
