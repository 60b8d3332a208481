"""Conversion of user-supplied certificate and key files to PEM.

If a file cannot be used, the error says what it holds instead and, where one helps, which openssl command converts it.
"""

import re
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    load_der_private_key,
    load_pem_private_key,
    pkcs7,
    pkcs12,
)

from webha.secrets.certificates import encode_private_key, is_signed_by

_PEM_BLOCK = re.compile(r"-----BEGIN ([A-Z0-9 ]+)-----.*?-----END \1-----", re.DOTALL)
_CERTIFICATE_LABELS = ("CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE")
_PARSE_ERRORS = (ValueError, TypeError, UnsupportedAlgorithm)


def read_certificate_file(path: str) -> str:
    """Return the certificates in a PEM, DER or PKCS#7 file as PEM.

    Raise ValueError, with a remedy, if the file holds a certificate request, only a key, or PKCS#12 data. Unrecognised
    content is returned as text.
    """
    raw = _read_file_bytes(path)
    blocks = _split_pem_blocks(raw)
    labels = {label for label, _ in blocks}
    if certificate_blocks := [text for label, text in blocks if label in _CERTIFICATE_LABELS]:
        return "".join(map(_unwrap_pkcs7, certificate_blocks))
    if "PKCS7" in labels:
        return _encode_certificates(
            pkcs7.load_pem_pkcs7_certificates("".join(text for label, text in blocks if label == "PKCS7").encode())
        )
    if any(label.endswith("CERTIFICATE REQUEST") for label in labels) or _parse_or_none(x509.load_der_x509_csr, raw):
        raise ValueError(
            f"{path} is a certificate request, not a certificate: set https_certificate to the file that the CA issued"
        )
    if any(label.endswith("PRIVATE KEY") for label in labels):
        raise ValueError(
            f"{path} is a private key, not a certificate: check whether https_certificate and https_key are swapped"
        )
    for load in (lambda data: [x509.load_der_x509_certificate(data)], pkcs7.load_der_pkcs7_certificates):
        if not blocks and (loaded := _parse_or_none(load, raw)):
            return _encode_certificates(loaded)
    _reject_pkcs12_file(path, raw)
    return _decode_text(raw)


def read_key_file(path: str) -> str:
    """Return the private keys in a PEM or DER file as PEM.

    Raise ValueError, with a remedy, if the file holds an encrypted PEM key, only other PEM blocks, or PKCS#12 data.
    Unrecognised content is returned as text.
    """
    raw = _read_file_bytes(path)
    blocks = _split_pem_blocks(raw)
    if key_blocks := [text for label, text in blocks if label.endswith("PRIVATE KEY")]:
        encrypted = next((text for text in key_blocks if "ENCRYPTED" in text), None)
        if encrypted is not None:
            raise ValueError(
                f"{path} has a password, but Apache starts unattended: "
                f"remove the password with openssl pkey -in {path} -out privkey.pem"
            )
        return "".join(key_blocks)
    if blocks:
        raise ValueError(
            f"{path} has no private key, only a PEM block of type '{blocks[0][0].lower()}': set https_key to the "
            "private key's file"
        )
    if private_key := _parse_or_none(lambda data: load_der_private_key(data, None), raw):
        return encode_private_key(private_key)
    _reject_pkcs12_file(path, raw)
    return _decode_text(raw)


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
    while ordered and (
        signer := next(
            (
                certificate
                for certificate in unsorted
                if certificate not in ordered and is_signed_by(ordered[-1], certificate)
            ),
            None,
        )
    ):
        ordered.append(signer)
    is_issuer_missing = len(ordered) == 1 and len(unsorted) > 1  # none of the others signed it; validation reports that
    return chain if not ordered or is_issuer_missing else _encode_certificates(ordered)


def _unwrap_pkcs7(block: str) -> str:
    """Return the certificates of a PKCS#7 block that is labelled CERTIFICATE, as by Windows; else the block itself."""
    chain = _parse_or_none(pkcs7.load_pem_pkcs7_certificates, block.replace("CERTIFICATE-----", "PKCS7-----").encode())
    return _encode_certificates(chain) if chain else block


def _read_file_bytes(path: str) -> bytes:
    try:
        raw = Path(path).expanduser().read_bytes()
    except OSError as error:
        raise ValueError(
            f"{path}: cannot be read on this machine ({error}): correct https_certificate or https_key"
        ) from error
    if raw.startswith((b"PK\x03\x04", b"\x1f\x8b")):
        raise ValueError(
            f"{path} is an archive, not a PEM file: unpack it, and name the file in it (cat cert.pem chain.pem > "
            "fullchain.pem)"
        )
    return raw


def _decode_text(raw: bytes) -> str:
    """Decode a file's content as UTF-8, or as UTF-16 if it has that byte-order mark, as on Windows."""
    encoding = "utf-16" if raw.startswith((b"\xff\xfe", b"\xfe\xff")) else "utf-8-sig"
    return raw.decode(encoding, "replace")


def _split_pem_blocks(raw: bytes) -> list[tuple[str, str]]:
    """Return the label and text of each PEM block.

    Whitespace that a mail program or an editor added around the lines is removed.
    """
    text = "\n".join(line.strip() for line in _decode_text(raw).splitlines())
    return [(match[1], f"{match[0]}\n") for match in _PEM_BLOCK.finditer(text)]


def _parse_or_none(load: Callable[[bytes], Any], raw: bytes) -> Any:
    try:
        return load(raw)
    except _PARSE_ERRORS:
        return None


def _encode_certificates(chain: Iterable[x509.Certificate]) -> str:
    return "".join(certificate.public_bytes(Encoding.PEM).decode() for certificate in chain)


def _reject_pkcs12_file(path: str, raw: bytes) -> None:
    try:
        pkcs12.load_pkcs12(raw, None)
    except ValueError as error:
        if "password" not in str(error).lower():
            return
    except _PARSE_ERRORS:
        return
    raise ValueError(
        f"{path} is a PKCS#12 file (.pfx, .p12) with certificate and key together: openssl pkcs12 -in {path} -nokeys "
        f"-out fullchain.pem and openssl pkcs12 -in {path} -nocerts -nodes -out privkey.pem make the two files"
    )
