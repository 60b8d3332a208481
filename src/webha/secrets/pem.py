"""Read the owner's certificate and key files as PEM."""

import codecs
import re
from contextlib import suppress
from pathlib import Path
from shlex import quote

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import load_pem_private_key, pkcs7

from webha.secrets.certificates import encode_certificates, is_signed_by

_PRIVATE_KEY_BLOCK = re.compile(rb"-----BEGIN ((?:[A-Z]+ )?PRIVATE KEY)-----[ -~\n]*?-----END \1-----\n")
_PARSE_ERRORS = (ValueError, TypeError, UnsupportedAlgorithm)
_CERTIFICATE_LOADERS = (
    x509.load_pem_x509_certificates,
    # Windows labels a PKCS#7 block as a certificate.
    lambda text: pkcs7.load_pem_pkcs7_certificates(text.replace(b"CERTIFICATE-----", b"PKCS7-----")),
    lambda raw: [x509.load_der_x509_certificate(raw)],
    pkcs7.load_der_pkcs7_certificates,
)


def read_certificate_file(path: str) -> str:
    """Return the certificates in a PEM, DER or PKCS#7 file as PEM. Raises ValueError, with a remedy."""
    content = _read_file(path, "https_certificate")
    for load in _CERTIFICATE_LOADERS:
        with suppress(*_PARSE_ERRORS):
            return encode_certificates(load(content))
    raise ValueError(
        f"{path} has no certificate in PEM, DER or PKCS#7 format: set https_certificate to the file that the CA "
        f"issued, not to the key or the request. Convert a .pfx file with openssl pkcs12 -in {_quote(path)} -nokeys "
        "-out fullchain.pem"
    )


def read_key_file(path: str) -> str:
    """Return the private key in a PEM file. Raises ValueError, with a remedy."""
    match = _PRIVATE_KEY_BLOCK.search(_read_file(path, "https_key"))
    if match is None or b"ENCRYPTED" in match[0]:
        raise ValueError(
            f"{path} (https_key) is not a private key in PEM format without a password, which Apache needs to start "
            f"unattended. Convert a key, or a .pfx file, with openssl pkey -in {_quote(path)} -out privkey.pem"
        )
    return match[0].decode()


def sort_certificate_chain(chain: str, key_pem: str) -> str:
    """Sort a chain so that it starts with the key's certificate and each is signed by the next.

    Return the chain unchanged if the order cannot be determined.
    """
    try:
        public_key = load_pem_private_key(key_pem.encode(), None).public_key()
        unsorted = list(dict.fromkeys(x509.load_pem_x509_certificates(chain.encode())))
    except _PARSE_ERRORS:
        return chain
    ordered = [certificate for certificate in unsorted if certificate.public_key() == public_key][:1]
    while ordered:
        signers = [signer for signer in unsorted if signer not in ordered and is_signed_by(ordered[-1], signer)]
        if not signers:
            break
        ordered.append(signers[0])
    is_issuer_missing = len(ordered) == 1 and len(unsorted) > 1  # none of the others signed it; validation reports that
    return chain if not ordered or is_issuer_missing else encode_certificates(ordered)


def _read_file(path: str, setting: str) -> bytes:
    """Return a file's content. PEM text loses the white space that an editor has added around its lines."""
    try:
        raw = Path(path).expanduser().read_bytes()
    except OSError as error:
        raise ValueError(f"{path}: cannot be read on this machine ({error}): correct {setting}") from error
    if raw.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        raise ValueError(f"{path} is in UTF-16: convert it with iconv -f UTF-16 -t UTF-8 {_quote(path)} > NEW")
    return b"".join(line.strip() + b"\n" for line in raw.splitlines()) if b"-----BEGIN " in raw else raw


def _quote(path: str) -> str:
    return quote(str(Path(path).expanduser()))
