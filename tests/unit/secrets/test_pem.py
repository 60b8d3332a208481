"""Certificate and key files from CAs, Windows and other web servers: accepted, or refused with a remedy."""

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

from webha.secrets import certificates, keys
from webha.secrets.decisions import describe_missing_issuer

NOW = datetime.now(UTC)
NAME = "www.example.org"
PAIR = certificates.issue_certificate(ca_pair := certificates.generate_ca("theirs", NOW), [NAME], NOW)
KEY, BEGIN_LINE, REST = PAIR.partition("-----BEGIN CERTIFICATE-----")
LEAF, ROOT = BEGIN_LINE + REST, certificates.extract_ca_certificate(ca_pair)
CHAIN = x509.load_pem_x509_certificates((LEAF + ROOT).encode())
PRIVATE_KEY = load_pem_private_key(KEY.encode(), None)
PFX = pkcs12.serialize_key_and_certificates(
    b"site", PRIVATE_KEY, CHAIN[0], CHAIN[1:], BestAvailableEncryption(b"secret")
)  # type: ignore[arg-type]
REQUEST = x509.CertificateSigningRequestBuilder().subject_name(CHAIN[0].subject).sign(PRIVATE_KEY, SHA256())  # type: ignore[arg-type]
BundleLoader = Callable[[bytes | str, bytes | str], str]


@pytest.fixture
def load_bundle(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> BundleLoader:
    """A function that writes a certificate and a key file to the home folder, and returns Apache's PEM bundle."""
    monkeypatch.setenv("HOME", str(tmp_path))

    def read(chain: bytes | str, key: bytes | str) -> str:
        for name, content in (("chain", chain), ("key", key)):
            (tmp_path / name).write_bytes(content.encode() if isinstance(content, str) else content)
        bundle = keys.build_site_pem("files", "hacloud", [NAME], "~/chain", "~/key")
        assert bundle is not None
        return bundle.partition("\n")[2]

    return read


@pytest.mark.parametrize(
    ("chain", "key"),
    [
        (LEAF + ROOT, KEY),
        (ROOT + LEAF, KEY),  # the wrong way round
        (PAIR + ROOT, ROOT + PAIR),  # all in one file
        ((LEAF + ROOT).replace("\n", "\r\n"), KEY.replace("\n", "\r\n")),
        ((LEAF + ROOT).encode("utf-8-sig"), KEY.encode("utf-8-sig")),
        ((LEAF + ROOT).replace("\n", "\n    "), "\n    " + KEY.replace("\n", "\n    ")),  # out of a YAML file
        (pkcs7.serialize_certificates(CHAIN, Encoding.DER), KEY),
        (pkcs7.serialize_certificates(CHAIN, Encoding.PEM), KEY),
        (pkcs7.serialize_certificates(CHAIN, Encoding.PEM).replace(b"PKCS7", b"CERTIFICATE"), KEY),  # from Windows
        (LEAF + ROOT, "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n" + KEY),
        (LEAF + ROOT + certificates.extract_ca_certificate(certificates.generate_ca("other", NOW)), KEY),
    ],
)
def test_certificate_and_key_files_in_any_supported_format_give_the_same_pem_bundle(
    load_bundle: BundleLoader, chain: bytes | str, key: bytes | str
) -> None:
    assert load_bundle(chain, key) == KEY + LEAF + ROOT


def test_der_encoded_certificate_is_accepted(load_bundle: BundleLoader) -> None:
    assert load_bundle(CHAIN[0].public_bytes(Encoding.DER), KEY) == KEY + LEAF


@pytest.mark.parametrize(
    ("chain", "key", "message"),
    [
        (REQUEST.public_bytes(Encoding.PEM), KEY, "chain has no certificate in PEM, DER or PKCS#7 format"),
        (REQUEST.public_bytes(Encoding.DER), KEY, "chain has no certificate in PEM, DER or PKCS#7 format"),
        (KEY, LEAF, "is not a private key in PEM format without a password"),
        (KEY, KEY, "chain has no certificate in PEM, DER or PKCS#7 format"),
        (
            LEAF,
            PRIVATE_KEY.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"x")),
            "is not a private key in PEM format without a password",
        ),
        (
            LEAF,
            "-----BEGIN PUBLIC KEY-----\nMA==\n-----END PUBLIC KEY-----\n",
            "is not a private key in PEM format without a password",
        ),
        (
            LEAF + certificates.extract_ca_certificate(certificates.generate_ca("other", NOW)),
            KEY,
            "the chain is out of order",
        ),
        (
            LEAF,
            certificates.issue_certificate(ca_pair, [NAME], NOW),
            "the private key does not match the first certificate",
        ),
        (LEAF.encode("utf-16"), KEY, "chain is in UTF-16: convert it with iconv"),
        (PFX, KEY, "chain has no certificate in PEM, DER or PKCS#7 format"),
        (LEAF, PFX, "is not a private key in PEM format without a password"),
    ],
)
def test_unusable_certificate_or_key_file_is_refused_with_a_description_of_its_content(
    load_bundle: BundleLoader, chain: bytes | str, key: bytes | str, message: str
) -> None:
    with pytest.raises(ValueError, match=message):
        load_bundle(chain, key)


@pytest.mark.skipif(shutil.which("openssl") is None, reason="no openssl here")
def test_openssl_commands_suggested_in_errors_produce_usable_certificate_and_key_files(
    load_bundle: BundleLoader, tmp_path: Path
) -> None:
    def convert(chain: bytes | str, key: bytes | str) -> bytes:
        with pytest.raises(ValueError, match="openssl") as error:
            load_bundle(chain, key)
        command = shlex.split(re.findall(r"openssl .*\.pem", str(error.value))[0])
        subprocess.run([*command, "-passin", "pass:secret"], cwd=tmp_path, check=True)
        return (tmp_path / command[-1]).read_bytes()

    chain = convert(PFX, KEY)
    for key in (
        PFX,
        PRIVATE_KEY.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"secret")),
        PRIVATE_KEY.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption()),
    ):
        assert load_bundle(chain, convert(chain, key)) == KEY + LEAF + ROOT


def test_certificate_file_without_the_issuers_certificate_causes_a_warning() -> None:
    warning = describe_missing_issuer(certificates.parse_pem_certificates(LEAF))
    assert 'is signed by "theirs: pyinfra-webha\'s authority", which is not in the file' in warning
    assert "name fullchain.pem instead of cert.pem" in warning
    assert describe_missing_issuer(certificates.parse_pem_certificates(LEAF + ROOT)) == ""
    assert describe_missing_issuer(certificates.parse_pem_certificates(ROOT)) == "", "it signed itself"
    assert describe_missing_issuer([]) == ""


def test_rsa_key_in_the_traditional_openssl_format_is_accepted(load_bundle: BundleLoader) -> None:
    key = rsa.generate_private_key(65537, 2048)
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, NAME)])
    certificate = (
        x509.CertificateBuilder(
            name, name, key.public_key(), 1, CHAIN[0].not_valid_before_utc, CHAIN[0].not_valid_after_utc
        )
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(NAME)]), critical=False)
        .sign(key, SHA256())
        .public_bytes(Encoding.PEM)
    )
    assert load_bundle(
        certificate, key.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption())
    ).endswith(certificate.decode())


def test_certificate_with_transparency_timestamps_counts_as_issued_by_a_public_ca() -> None:
    timestamps = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.11129.2.4.2"), b"\x04\x02\x00\x00")
    name, start, end = CHAIN[0].subject, CHAIN[0].not_valid_before_utc, CHAIN[0].not_valid_after_utc
    builder = x509.CertificateBuilder(name, name, PRIVATE_KEY.public_key(), 1, start, end).add_extension(
        timestamps, critical=False
    )  # type: ignore[arg-type]
    assert certificates.parse_pem_certificates(builder.sign(PRIVATE_KEY, SHA256()).public_bytes(Encoding.PEM).decode())[
        0
    ].public  # type: ignore[arg-type]
    assert not certificates.parse_pem_certificates(LEAF)[0].public


def test_the_sites_certificate_is_valid_for_at_most_825_days() -> None:
    seconds = (CHAIN[0].not_valid_after_utc - CHAIN[0].not_valid_before_utc).total_seconds() + 1  # both ends count
    assert seconds == 825 * 86400
