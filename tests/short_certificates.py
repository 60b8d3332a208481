"""Certificates that expire when a test needs them to, because no test may change the clock."""

from datetime import UTC, datetime

from cryptography import x509
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key

from webha.secrets.certificates import split_key_and_certificate


def change_expiry(pair: str, ca_pair: str, expires_at: float) -> str:
    """Return the same key and certificate, signed again with another end."""
    old = x509.load_pem_x509_certificate(pair.encode())
    builder = x509.CertificateBuilder(
        issuer_name=old.issuer,
        subject_name=old.subject,
        public_key=old.public_key(),
        serial_number=x509.random_serial_number(),
        extensions=list(old.extensions),
    )
    builder = builder.not_valid_before(old.not_valid_before_utc).not_valid_after(
        datetime.fromtimestamp(expires_at, UTC)
    )
    signed = builder.sign(load_pem_private_key(ca_pair.encode(), None), SHA256())
    return split_key_and_certificate(pair)[0] + signed.public_bytes(Encoding.PEM).decode()
