"""Certificates and keys as authorities, Windows and other web servers hand them out: taken, or named with the
command that helps.
"""

import re
import shlex
import shutil
import subprocess
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
    pkcs7,
    pkcs12,
)

from webha.secrets import certificates, credentials, keys
from webha.secrets.decisions import describe_missing_issuer

NOW = datetime.now(UTC)
NAME = "www.example.org"
PAIR = certificates.issue_certificate(authority := certificates.generate_ca("theirs", NOW), [NAME], NOW)
KEY, MARK, REST = PAIR.partition("-----BEGIN CERTIFICATE-----")
LEAF, ROOT = MARK + REST, certificates.extract_ca_certificate(authority)
CHAIN = x509.load_pem_x509_certificates((LEAF + ROOT).encode())
PRIVATE = load_pem_private_key(KEY.encode(), None)
PFX = pkcs12.serialize_key_and_certificates(b"site", PRIVATE, CHAIN[0], CHAIN[1:], BestAvailableEncryption(b"secret"))  # type: ignore[arg-type]
REQUEST = x509.CertificateSigningRequestBuilder().subject_name(CHAIN[0].subject).sign(PRIVATE, SHA256())  # type: ignore[arg-type]
Taken = Callable[[bytes | str, bytes | str], str]


@pytest.fixture
def taken(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Taken:
    """Return what Apache gets of a certificate's and a key's file, which are named from the home folder."""
    monkeypatch.setenv("HOME", str(tmp_path))

    def read(chain: bytes | str, key: bytes | str) -> str:
        for name, content in (("chain", chain), ("key", key)):
            (tmp_path / name).write_bytes(content.encode() if isinstance(content, str) else content)
        found = keys.build_site_pem("files", "hacloud", [NAME], "~/chain", "~/key")
        assert found is not None
        return found.partition("\n")[2]

    return read


@pytest.mark.parametrize(
    ("chain", "key"),
    [
        (LEAF + ROOT, KEY),
        (ROOT + LEAF, KEY),  # the wrong way round
        (PAIR + ROOT, ROOT + PAIR),  # all in one file
        ((LEAF + ROOT).replace("\n", "\r\n"), KEY.replace("\n", "\r\n")),
        ((LEAF + ROOT).encode("utf-8-sig"), KEY.encode("utf-8-sig")),
        ((LEAF + ROOT).encode("utf-16"), KEY.encode("utf-16")),
        ((LEAF + ROOT).replace("\n", "\n    "), "\n    " + KEY.replace("\n", "\n    ")),  # out of a YAML file
        (pkcs7.serialize_certificates(CHAIN, Encoding.DER), KEY),
        (pkcs7.serialize_certificates(CHAIN, Encoding.PEM), KEY),
        (pkcs7.serialize_certificates(CHAIN, Encoding.PEM).replace(b"PKCS7", b"CERTIFICATE"), KEY),  # from Windows
        (LEAF + ROOT, PRIVATE.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())),
        (LEAF + ROOT, "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n" + KEY),
        (LEAF + ROOT + certificates.extract_ca_certificate(certificates.generate_ca("other", NOW)), KEY),
    ],
)
def test_certificate_and_key_files_in_any_supported_format_give_the_same_pem_bundle(
    taken: Taken, chain: bytes | str, key: bytes | str
) -> None:
    assert taken(chain, key) == KEY + LEAF + ROOT


def test_der_encoded_certificate_is_accepted(taken: Taken) -> None:
    assert taken(CHAIN[0].public_bytes(Encoding.DER), KEY) == KEY + LEAF


@pytest.mark.parametrize(
    ("chain", "key", "words"),
    [
        (REQUEST.public_bytes(Encoding.PEM), KEY, "chain is a certificate request, not a certificate"),
        (REQUEST.public_bytes(Encoding.DER), KEY, "chain is a certificate request, not a certificate"),
        (KEY, LEAF, "key has no private key, but a certificate"),
        (KEY, KEY, "chain is a private key, not a certificate"),
        (
            LEAF,
            PRIVATE.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"x")),
            "key has a password",
        ),
        (LEAF, "-----BEGIN PUBLIC KEY-----\nMA==\n-----END PUBLIC KEY-----\n", "no private key, but a public key"),
        (
            LEAF + certificates.extract_ca_certificate(certificates.generate_ca("other", NOW)),
            KEY,
            "the chain is out of order",
        ),
        (LEAF, certificates.issue_certificate(authority, [NAME], NOW), "the key is not that of its first certificate"),
        (PFX, KEY, r"chain is a PKCS#12 file"),
        (LEAF, PFX, r"key is a PKCS#12 file"),
    ],
)
def test_unusable_certificate_or_key_file_is_refused_with_a_description_of_its_content(
    taken: Taken, chain: bytes | str, key: bytes | str, words: str
) -> None:
    with pytest.raises(ValueError, match=words):
        taken(chain, key)


@pytest.mark.skipif(shutil.which("openssl") is None, reason="no openssl here")
def test_openssl_commands_suggested_in_errors_produce_usable_certificate_and_key_files(
    taken: Taken, tmp_path: Path
) -> None:
    with pytest.raises(ValueError, match="openssl pkcs12") as said:
        taken(PFX, KEY)
    commands = re.findall(r"openssl pkcs12 .*?\.pem", str(said.value))
    assert len(commands) == 2
    for command in commands:
        words = shlex.split(command.replace("~", str(tmp_path)))
        subprocess.run([*words, "-passin", "pass:secret"], cwd=tmp_path, check=True)
    found = taken((tmp_path / "fullchain.pem").read_bytes(), (tmp_path / "privkey.pem").read_bytes())
    assert found == KEY + LEAF + ROOT

    locked = PRIVATE.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"secret"))
    with pytest.raises(ValueError, match="openssl pkey") as said:
        taken(LEAF, locked)
    command = re.findall(r"openssl pkey .*?\.pem", str(said.value))[0].replace("~", str(tmp_path))
    subprocess.run([*shlex.split(command), "-passin", "pass:secret"], cwd=tmp_path, check=True)
    assert taken(LEAF, (tmp_path / "privkey.pem").read_bytes()) == KEY + LEAF


def test_certificate_file_without_the_issuers_certificate_causes_a_warning() -> None:
    said = describe_missing_issuer(certificates.parse_pem_certificates(LEAF))
    assert 'is signed by "theirs: pyinfra-webha\'s authority", which is not in the file' in said
    assert "name fullchain.pem instead of cert.pem" in said
    assert describe_missing_issuer(certificates.parse_pem_certificates(LEAF + ROOT)) == ""
    assert describe_missing_issuer(certificates.parse_pem_certificates(ROOT)) == "", "it signed itself"
    assert describe_missing_issuer([]) == ""


def test_rsa_key_in_the_traditional_openssl_format_is_accepted(taken: Taken) -> None:
    key = rsa.generate_private_key(65537, 2048)
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, NAME)])
    own = (
        x509.CertificateBuilder(
            name, name, key.public_key(), 1, CHAIN[0].not_valid_before_utc, CHAIN[0].not_valid_after_utc
        )
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(NAME)]), critical=False)
        .sign(key, SHA256())
        .public_bytes(Encoding.PEM)
    )
    assert taken(own, key.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption())).endswith(
        own.decode()
    )


def test_certificate_with_transparency_timestamps_counts_as_issued_by_a_public_ca() -> None:
    logs = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.11129.2.4.2"), b"\x04\x02\x00\x00")
    name, start, end = CHAIN[0].subject, CHAIN[0].not_valid_before_utc, CHAIN[0].not_valid_after_utc
    one = x509.CertificateBuilder(name, name, PRIVATE.public_key(), 1, start, end).add_extension(logs, critical=False)  # type: ignore[arg-type]
    assert certificates.parse_pem_certificates(one.sign(PRIVATE, SHA256()).public_bytes(Encoding.PEM).decode())[
        0
    ].public  # type: ignore[arg-type]
    assert not certificates.parse_pem_certificates(LEAF)[0].public


def test_secret_file_in_utf_16_is_refused_with_a_hint_about_powershell(tmp_path: Path) -> None:
    (tmp_path / "backup_s3_id").write_bytes("key\r\n".encode("utf-16"))
    with pytest.raises(ValueError, match=r"backup_s3_id is not written in UTF-8, but as PowerShell"):
        credentials.get_or_create_secret("backup_s3_id", tmp_path)


def test_zip_archive_given_as_the_certificate_is_refused_with_a_hint_to_unpack_it(taken: Taken) -> None:
    with pytest.raises(ValueError, match="is an archive: unpack it"):
        taken(b"PK\x03\x04" + LEAF.encode(), KEY)


def test_the_sites_certificate_is_valid_for_at_most_825_days() -> None:
    seconds = (CHAIN[0].not_valid_after_utc - CHAIN[0].not_valid_before_utc).total_seconds() + 1  # both ends count
    assert seconds == 825 * 86400
