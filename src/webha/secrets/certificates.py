"""Parsing of X.509 certificates, and creation of the cluster's CA and the certificates it issues.

A "pair" is one PEM text that holds a private key, then its certificate, then any intermediate certificates.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes, PublicKeyTypes
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
    load_pem_private_key,
)
from cryptography.x509.oid import ExtendedKeyUsageOID, ExtensionOID, NameOID

from webha.ground.conversions import JsonSerializable

CA_LIFETIME_YEARS = 10  # lifetime of the CA's own certificate
# For the site's certificate: the longest lifetime that Apple's systems accept from a user-trusted CA. It includes the
# first and the last second.
CERTIFICATE_LIFETIME_DAYS = 825
RENEW_BEFORE_DAYS = 90  # a run renews a certificate that expires within this many days
_BACKDATE = timedelta(days=1)  # allows for clock skew
_CURVE = ec.SECP256R1
_TRANSPARENCY_EXTENSION = ExtensionOID.PRECERT_SIGNED_CERTIFICATE_TIMESTAMPS


class ExpiredCaError(ValueError):
    """The error of a CA that can no longer sign."""


@dataclass(frozen=True)
class Certificate(JsonSerializable):
    """The fields of an X.509 certificate that this project uses."""

    names: frozenset[str]  # host names (in lower case) and IP addresses that it is valid for
    begins: float  # start of validity, in seconds since the epoch
    ends: float  # end of validity, in seconds since the epoch
    serial: int  # distinguishes it from other certificates of the same issuer
    subject: str
    issuer: str
    key: str  # the public key, as hex-encoded DER
    # True if a public CA issued it, as shown by its Certificate Transparency timestamps (RFC 6962, 3.3). The root of a
    # public CA never signs a site's certificate directly.
    public: bool = False

    @property
    def host_name_patterns(self) -> tuple[str, ...]:
        """Regular expressions that match the certificate's host names; IP addresses are left out."""
        host_names = (
            name
            for name in sorted(self.names)
            if re.fullmatch(r"(\*\.)?[a-z0-9._-]+", name) and not _is_ip_address(name)
        )
        return tuple(re.escape(name).replace(r"\*", "[a-z0-9_-]+") for name in host_names)

    def is_valid_for_host(self, name: str) -> bool:
        """Return True if the certificate is valid for the host ``name``.

        A ``*`` in the certificate matches exactly one label (RFC 6125, 6.4.3).
        """
        host_name = name.lower()
        return host_name in self.names or (
            not _is_ip_address(host_name) and f"*.{host_name.partition('.')[2]}" in self.names
        )


def _is_ip_address(text: str) -> bool:
    try:
        ip_address(text)
    except ValueError:
        return False
    return True


def parse_pem_certificates(pem: str) -> list[Certificate]:
    """Return the certificates in a PEM text, in the order in which they appear.

    Raise ValueError if there is none, or if one cannot be parsed.
    """
    try:
        return [_convert_x509_certificate(certificate) for certificate in x509.load_pem_x509_certificates(pem.encode())]
    except (UnsupportedAlgorithm, x509.DuplicateExtension) as error:
        raise ValueError(str(error)) from error


def _convert_x509_certificate(certificate: x509.Certificate) -> Certificate:
    """Convert a ``cryptography`` certificate to a :class:`Certificate`.

    As in a browser, the common name does not count as a host name, even if there are no alternative names.
    """
    try:
        alternative_names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        names = {
            *(name.lower() for name in alternative_names.get_values_for_type(x509.DNSName)),
            *map(str, alternative_names.get_values_for_type(x509.IPAddress)),
        }
    except x509.ExtensionNotFound:
        names = set()
    return Certificate(
        names=frozenset(names),
        begins=certificate.not_valid_before_utc.timestamp(),
        ends=certificate.not_valid_after_utc.timestamp(),
        serial=certificate.serial_number,
        subject=_format_x509_name(certificate.subject),
        issuer=_format_x509_name(certificate.issuer),
        public=any(extension.oid == _TRANSPARENCY_EXTENSION for extension in certificate.extensions),
        key=encode_public_key(certificate.public_key()),
    )


def _format_x509_name(name: x509.Name) -> str:
    common = name.get_attributes_for_oid(NameOID.COMMON_NAME)
    return str(common[0].value) if common else name.rfc4514_string()


def make_ca_name(cluster: str) -> str:
    return make_common_name(f"{cluster}: pyinfra-webha's authority")


def generate_ca(cluster: str, now: datetime) -> str:
    """Generate a CA named after the cluster, and return its key and certificate as one PEM text."""
    key = ec.generate_private_key(_CURVE())
    name = _make_x509_name(make_ca_name(cluster))
    signed = (
        _make_certificate_builder(name, name, key, now, timedelta(days=365 * CA_LIFETIME_YEARS))
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_make_key_usage(is_ca=True), critical=True)
        .sign(key, hashes.SHA256())
    )
    return encode_private_key(key) + encode_certificates([signed])


def issue_certificate(ca_pair: str, names: Iterable[str], now: datetime, *, client: bool = False) -> str:
    """Generate a key and a certificate signed by the CA, and return both as one PEM text.

    ``names`` are the host names and IP addresses; the first one becomes the common name. ``client`` also allows client
    authentication, which the nodes need. The site's certificate lacks it, so that its key gives no access to the
    database or the volume. A node's certificate lasts as long as the CA.

    Raise ValueError if the CA cannot sign: its key is not an elliptic curve key or does not match its certificate, or
    the CA has expired.
    """
    name_list = list(names)
    ca_key, ca_certificate = _load_key_and_certificate(ca_pair)
    lifetime = ca_certificate.not_valid_after_utc - now
    if lifetime <= timedelta(0):
        raise ExpiredCaError(f"the cluster's CA expired on {ca_certificate.not_valid_after_utc:%Y-%m-%d}")
    if not client:
        lifetime = min(lifetime, timedelta(days=CERTIFICATE_LIFETIME_DAYS) - _BACKDATE - timedelta(seconds=1))
    key = ec.generate_private_key(_CURVE())
    signed = (
        _make_certificate_builder(_make_x509_name(name_list[0]), ca_certificate.subject, key, now, lifetime)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_make_key_usage(is_ca=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage(_list_extended_key_usages(client=client)), critical=False)
        .add_extension(
            x509.SubjectAlternativeName([_make_alternative_name(name) for name in name_list]), critical=False
        )
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(ca_key.public_key()), critical=False)
        .sign(ca_key, hashes.SHA256())
    )
    return encode_private_key(key) + encode_certificates([signed])


def describe_renewal_reason(
    pair: str, ca_pair: str, names: Iterable[str], now: datetime, *, client: bool = False
) -> str:
    """Return the reason why a certificate must be reissued, or an empty string if there is none.

    The reasons are: another CA issued it, it is for other names or purposes, or it is about to expire.
    """
    try:
        _, certificate = _load_key_and_certificate(pair)
        _, ca_certificate = _load_key_and_certificate(ca_pair)
        certificate.verify_directly_issued_by(ca_certificate)
    except ValueError, TypeError, InvalidSignature:
        return "it is not of this authority"
    parsed = parse_pem_certificates(pair)[0]
    if parsed.names != {name.lower() for name in names}:
        return "it is for other names"
    usages = certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    if set(usages) != set(_list_extended_key_usages(client=client)):
        return "it is for another purpose"
    seconds_left = parsed.ends - now.timestamp()
    if seconds_left > 0 and not is_ending_before_ca(pair, ca_pair):
        return ""  # a new one would end on the same day
    return "it ends soon" if seconds_left < RENEW_BEFORE_DAYS * 86400 else ""


def is_ending_before_ca(pair: str, ca_pair: str) -> bool:
    return parse_pem_certificates(pair)[0].ends < parse_pem_certificates(ca_pair)[0].ends


def extract_ca_certificate(ca_pair: str) -> str:
    """Return the CA's certificate as PEM, without its private key.

    Raise ValueError if the key is not an elliptic curve key or does not match the certificate.
    """
    return split_key_and_certificate(ca_pair)[1]


def make_common_name(host: str) -> str:
    """Return the common name for a host's certificate, cut to the 64 characters that X.520 allows."""
    return host[:64]


def split_key_and_certificate(pair: str) -> tuple[str, str]:
    """Split ``pair`` into two PEM texts: the private key and the certificate."""
    key, certificate = _load_key_and_certificate(pair)
    return encode_private_key(key), encode_certificates([certificate])


def _list_extended_key_usages(*, client: bool) -> list[x509.ObjectIdentifier]:
    return [ExtendedKeyUsageOID.SERVER_AUTH, *([ExtendedKeyUsageOID.CLIENT_AUTH] if client else [])]


def _load_key_and_certificate(pair: str) -> tuple[ec.EllipticCurvePrivateKey, x509.Certificate]:
    key = load_pem_private_key(pair.encode(), None)
    certificate = x509.load_pem_x509_certificate(pair.encode())
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise ValueError("the private key is not an elliptic curve key")  # noqa: TRY004 (bad user input)
    if key.public_key() != certificate.public_key():
        raise ValueError("the private key does not match the certificate")
    return key, certificate


def _make_certificate_builder(
    subject: x509.Name, issuer: x509.Name, key: ec.EllipticCurvePrivateKey, now: datetime, lifetime: timedelta
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now.astimezone(UTC) - _BACKDATE)
        .not_valid_after(now.astimezone(UTC) + lifetime)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )


def _make_x509_name(text: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, make_common_name(text))])


def _make_alternative_name(text: str) -> x509.GeneralName:
    return x509.IPAddress(ip_address(text)) if _is_ip_address(text) else x509.DNSName(text.lower())


def _make_key_usage(*, is_ca: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not is_ca, key_cert_sign=is_ca, crl_sign=is_ca, content_commitment=False,
        key_encipherment=False,
        data_encipherment=False, key_agreement=False, encipher_only=False, decipher_only=False,
    )  # fmt: skip


def encode_certificates(chain: Iterable[x509.Certificate]) -> str:
    return "".join(certificate.public_bytes(Encoding.PEM).decode() for certificate in chain)


def encode_private_key(key: PrivateKeyTypes) -> str:
    """Return a private key as unencrypted PKCS#8 PEM, which all programs in the stack can read."""
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()


def is_signed_by(certificate: x509.Certificate, issuer: x509.Certificate) -> bool:
    """Return True if ``certificate`` was signed directly by ``issuer``."""
    try:
        certificate.verify_directly_issued_by(issuer)
    except ValueError, TypeError, InvalidSignature, UnsupportedAlgorithm:
        return False
    return True


def is_issued_by_any(pem: str, ca_pems: str) -> bool:
    """Return True if one of the CAs in ``ca_pems`` has signed the first certificate in ``pem``."""
    try:
        certificate = x509.load_pem_x509_certificate(pem.encode())
        return any(is_signed_by(certificate, ca) for ca in x509.load_pem_x509_certificates(ca_pems.encode()))
    except ValueError:
        return False


def encode_public_key(key: PublicKeyTypes) -> str:
    """Return a public key as hex-encoded DER, the form in which keys are compared."""
    return key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo).hex()
