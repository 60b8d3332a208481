"""Fingerprints and ASCII armour of OpenPGP public keys (RFC 9580 §5.5.4 and §6)."""

import binascii
import re
from base64 import b64decode, b64encode
from hashlib import sha1, sha256

# Must match the whole file. apt's parsers are more lenient, and must not find another key in surrounding text.
_ARMOUR_PATTERN = re.compile(
    rb"-----BEGIN PGP PUBLIC KEY BLOCK-----\n(?:[A-Za-z]+: [^\r\n]*\n)*\n((?:[A-Za-z0-9+/=]+\n)+)-----END PGP PUBLIC "
    rb"KEY BLOCK-----\n?"
)
_BEGIN_LINE, _END_LINE = (b"-----%s PGP PUBLIC KEY BLOCK-----" % word for word in (b"BEGIN", b"END"))
_UTF8_BOM = b"\xef\xbb\xbf"
# Packet types that occur in public keys, §5
_SIGNATURE_TAG, _KEY_TAG, _USER_ID_TAG, _SUBKEY_TAG, _USER_ATTRIBUTE_TAG = (
    2,
    6,
    13,
    14,
    17,
)
_OLD_FORMAT_LENGTH_BYTES = (1, 2, 4)
_TWO_OCTETS, _PARTIAL, _FOUR_OCTETS = 192, 224, 255  # thresholds for the first length octet in the new format, §4.2.1
_VERSION_4, _VERSION_6 = 4, 6
_MAX_V4_KEY_BYTES = 0xFFFF  # a version 4 fingerprint encodes the key's length in two bytes


def convert_to_armour(file: bytes) -> bytes:
    """Return a key file in the ASCII armour that apt expects in a .asc file.

    Binary keys are encoded. Text saved on Windows loses its byte-order mark and CRLF line ends.
    """
    if file[:1] >= b"\x80" and not file.startswith(_UTF8_BOM):
        text = b64encode(file)
        lines = [text[offset : offset + 64] for offset in range(0, len(text), 64)]
        return b"\n".join([_BEGIN_LINE, b"", *lines, _END_LINE, b""])
    return file.removeprefix(_UTF8_BOM).replace(b"\r\n", b"\n")


def read_fingerprints(file: bytes) -> list[str]:
    """Return the upper-case fingerprints of the primary keys in an ASCII-armoured file.

    Raises ValueError unless the file is exactly one block of public keys, with no surrounding text, second block or
    other packet types.
    """
    armour_match = _ARMOUR_PATTERN.fullmatch(file)
    if armour_match is None:
        raise ValueError("the key file must contain one ASCII-armoured OpenPGP public key block and nothing else")
    packets = _split_packets(_decode_armour(armour_match[1]))
    tags = {tag for tag, _ in packets}
    if (
        not packets
        or packets[0][0] != _KEY_TAG
        or tags - {_SIGNATURE_TAG, _KEY_TAG, _USER_ID_TAG, _SUBKEY_TAG, _USER_ATTRIBUTE_TAG}
    ):
        raise ValueError("the key file contains data other than OpenPGP public keys")
    return [_compute_fingerprint(body) for tag, body in packets if tag == _KEY_TAG]


def _decode_armour(armour_body: bytes) -> bytes:
    *lines, last = armour_body.split()
    try:
        # A line that starts with = is a checksum. It gives no protection, so it is skipped.
        return b64decode(b"".join([*lines, b"" if last.startswith(b"=") else last]), validate=True)
    except binascii.Error as error:
        raise ValueError(
            f"the OpenPGP key file is damaged, its base64 text is invalid ({error}): download it again"
        ) from error


def _split_packets(block: bytes) -> list[tuple[int, bytes]]:
    packets, offset = [], 0
    while offset < len(block):
        first_octet = block[offset]
        if not first_octet & 0x80:
            raise ValueError("the key file contains data other than OpenPGP public keys")
        try:
            tag, length, offset = (
                _parse_new_format_header(block, offset + 1, first_octet)
                if first_octet & 0x40
                else _parse_old_format_header(block, offset + 1, first_octet)
            )
        except IndexError as error:
            raise ValueError("the OpenPGP key file ends in the middle of a key: download it again") from error
        if offset + length > len(block):
            raise ValueError("the OpenPGP key file ends in the middle of a key: download it again")
        packets.append((tag, block[offset : offset + length]))
        offset += length
    return packets


def _parse_new_format_header(block: bytes, offset: int, first_octet: int) -> tuple[int, int, int]:
    tag, length = first_octet & 0x3F, block[offset]
    if length < _TWO_OCTETS:
        return tag, length, offset + 1
    if length < _PARTIAL:
        return tag, ((length - _TWO_OCTETS) << 8) + block[offset + 1] + _TWO_OCTETS, offset + 2
    if length < _FOUR_OCTETS:
        raise ValueError("the key file is not an OpenPGP key: a packet has a partial length")
    return tag, int.from_bytes(block[offset + 1 : offset + 5], "big"), offset + 5


def _parse_old_format_header(block: bytes, offset: int, first_octet: int) -> tuple[int, int, int]:
    length_type = first_octet & 3
    if length_type == len(_OLD_FORMAT_LENGTH_BYTES):
        raise ValueError("the key file is not an OpenPGP key: a packet has no length")
    size = _OLD_FORMAT_LENGTH_BYTES[length_type]
    return first_octet >> 2 & 0xF, int.from_bytes(block[offset : offset + size], "big"), offset + size


def _compute_fingerprint(body: bytes) -> str:
    version = body[0] if body else 0
    if version == _VERSION_4 and len(body) <= _MAX_V4_KEY_BYTES:
        digest = sha1(b"\x99" + len(body).to_bytes(2, "big") + body, usedforsecurity=False)
        return digest.hexdigest().upper()
    if version == _VERSION_6:
        return sha256(b"\x9b" + len(body).to_bytes(4, "big") + body).hexdigest().upper()
    raise ValueError(
        f"the key file contains a key of version {version} and {len(body)} bytes; only versions 4 and 6 are supported"
    )
