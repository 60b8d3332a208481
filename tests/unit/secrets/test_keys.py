"""The keys and certificates that are stored on the control machine, and their permissions."""

import os
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from webha.secrets import certificates, keys

NAMES = ["www.example.org", "10.0.0.250", "172.22.206.1"]


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    return tmp_path


def build_self_signed_pem(names: list[str] = NAMES) -> str:
    pem = keys.build_site_pem("self-signed", "hacloud", names, None, None)
    assert pem is not None
    return pem


def test_no_certificate_or_secrets_folder_is_created_if_https_is_off(folder: Path) -> None:
    assert keys.build_site_pem("off", "hacloud", NAMES, None, None) is None
    assert not (folder / "secrets").exists()


def test_self_signed_site_certificate_is_generated_once_and_readable_only_by_its_owner(folder: Path) -> None:
    old_umask = os.umask(0)
    try:
        first = build_self_signed_pem()
    finally:
        os.umask(old_umask)
    assert build_self_signed_pem() == first
    assert first.startswith("# Written by pyinfra-webha")
    modes = {file.name: file.stat().st_mode & 0o777 for file in (folder / "secrets").iterdir()}
    assert modes == {"ca.pem": 0o600, "ca.crt": 0o600, "site.pem": 0o600}
    assert (folder / "secrets").stat().st_mode & 0o777 == 0o700
    assert "PRIVATE KEY" not in (folder / "secrets/ca.crt").read_text()
    assert (
        certificates.describe_renewal_reason(first, (folder / "secrets/ca.pem").read_text(), NAMES, datetime.now(UTC))
        == ""
    )


def test_site_certificate_is_reissued_by_the_same_ca_for_new_names_or_near_expiry(folder: Path) -> None:
    first, ca_pair = build_self_signed_pem(), (folder / "secrets/ca.pem").read_text()
    second = build_self_signed_pem(["www.example.com"])
    assert second != first
    assert certificates.parse_pem_certificates(second)[0].names == {"www.example.com"}
    old = certificates.issue_certificate(ca_pair, NAMES, datetime.now(UTC) - timedelta(days=800))
    (folder / "secrets/site.pem").write_text(old)
    assert old not in build_self_signed_pem()
    assert (folder / "secrets/site.pem").stat().st_mode & 0o777 == 0o600
    assert (folder / "secrets/ca.pem").read_text() == ca_pair


@pytest.mark.parametrize(("file", "content"), [("ca.pem", "no key"), ("ca.pem", ""), ("site.pem", "")])
def test_corrupt_or_empty_pem_file_in_secrets_raises_an_error_that_names_the_file(
    folder: Path, file: str, content: str
) -> None:
    build_self_signed_pem()
    (folder / "secrets" / file).write_text(content)
    with pytest.raises(ValueError, match=f"secrets/{file}"):
        build_self_signed_pem()


def test_exported_ca_certificate_omits_the_private_key_even_if_the_key_comes_last_in_ca_pem(folder: Path) -> None:
    build_self_signed_pem()
    key, begin, certificate = (folder / "secrets/ca.pem").read_text().partition("-----BEGIN CERTIFICATE-----")
    (folder / "secrets/ca.pem").write_text(begin + certificate + key)
    (folder / "secrets/ca.crt").unlink()
    build_self_signed_pem()
    assert (folder / "secrets/ca.crt").read_text() == begin + certificate


def test_site_certificate_signed_by_another_ca_causes_an_error_and_is_not_overwritten(folder: Path) -> None:
    build_self_signed_pem()
    foreign_pair = certificates.issue_certificate(
        certificates.generate_ca("theirs", datetime.now(UTC)), NAMES, datetime.now(UTC)
    )
    (folder / "secrets/site.pem").write_text(foreign_pair)
    with pytest.raises(ValueError, match=r"secrets/site.pem is signed by .*theirs.*https = 'files'"):
        build_self_signed_pem()
    assert (folder / "secrets/site.pem").read_text() == foreign_pair


def test_user_key_and_certificate_files_are_combined_with_the_key_first(folder: Path) -> None:
    pair = certificates.issue_certificate(
        certificates.generate_ca("theirs", datetime.now(UTC)), NAMES, datetime.now(UTC)
    )
    key, begin, chain = pair.partition("-----BEGIN CERTIFICATE-----")
    (folder / "key.pem").write_text(key)
    (folder / "chain.pem").write_text(f"some words\n{begin}{chain}")
    pem = keys.build_site_pem("files", "hacloud", NAMES, "chain.pem", "key.pem")
    assert pem is not None
    assert pem.partition("\n")[2] == pair
    assert not (folder / "secrets").exists()


@pytest.mark.parametrize(
    ("chain", "key", "message"),
    [
        (None, "key.pem", "https_certificate and https_key name the files"),
        ("nowhere.pem", "nowhere.pem", "nowhere.pem: cannot be read on this machine"),
        (
            "bad.pem",
            "bad.pem",
            "bad.pem .https_key. is not a private key in PEM format",
        ),
    ],
)
def test_unset_missing_or_invalid_https_certificate_file_is_refused(
    folder: Path, chain: str | None, key: str, message: str
) -> None:
    (folder / "bad.pem").write_text("bad")
    with pytest.raises(ValueError, match=message):
        keys.build_site_pem("files", "hacloud", NAMES, chain, key)


def test_hsts_is_refused_with_a_self_signed_certificate() -> None:
    assert keys.validate_hsts("files", 300) == 300
    assert keys.validate_hsts("self-signed", None) is None
    with pytest.raises(ValueError, match="Use https_hsts only with https = 'acme' or 'files'"):
        keys.validate_hsts("self-signed", 300)
