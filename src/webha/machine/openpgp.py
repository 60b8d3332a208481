"""Fingerprints and ASCII armour of OpenPGP public keys (RFC 9580 §5.5.4 and §6)."""

import binascii
import re
from base64 import b64decode, b64encode
from hashlib import sha1, sha256

# Must match the whole file. apt's parsers are more lenient, and must not find another key in surrounding text.
_ARMOUR = re.compile(
    rb"-----BEGIN PGP PUBLIC KEY BLOCK-----\n(?:[A-Za-z]+: [^\r\n]*\n)*\n((?:[A-Za-z0-9+/=]+\n)+)-----END PGP PUBLIC KEY BLOCK-----\n?"
)
_BEGIN, _END = (b"-----%s PGP PUBLIC KEY BLOCK-----" % word for word in (b"BEGIN", b"END"))
_MARK = b"\xef\xbb\xbf"
_SIGNATURE, _KEY, _NAME, _SUBKEY, _PICTURE = 2, 6, 13, 14, 17  # packet types that occur in public keys, §5
_OLD_LENGTHS = (1, 2, 4)
_TWO_OCTETS, _PARTIAL, _FOUR_OCTETS = 192, 224, 255  # thresholds for the first length octet in the new format, §4.2.1
_VERSION_4, _VERSION_6 = 4, 6
_LONGEST = 0xFFFF  # a version 4 fingerprint encodes the key's length in two bytes


def armoured(file: bytes) -> bytes:
    """Return a key file in the ASCII armour that apt expects in a .asc file.

    Binary keys are encoded. Text saved on Windows loses its byte-order mark and CRLF line ends.
    """
    if file[:1] >= b"\x80" and not file.startswith(_MARK):
        text = b64encode(file)
        lines = [text[offset : offset + 64] for offset in range(0, len(text), 64)]
        return b"\n".join([_BEGIN, b"", *lines, _END, b""])
    return file.removeprefix(_MARK).replace(b"\r\n", b"\n")


def fingerprints(file: bytes) -> list[str]:
    """Return the upper-case fingerprints of the primary keys in an ASCII-armoured file.

    Raises ValueError unless the file is exactly one block of public keys, with no surrounding text, second block or
    other packet types.
    """
    armour_match = _ARMOUR.fullmatch(file)
    if armour_match is None:
        raise ValueError("it is not one block of an OpenPGP public key in text, and nothing else")
    packets = _packets(_binary(armour_match[1]))
    tags = {tag for tag, _ in packets}
    if not packets or packets[0][0] != _KEY or tags - {_SIGNATURE, _KEY, _NAME, _SUBKEY, _PICTURE}:
        raise ValueError("it holds something else than public keys")
    return [_fingerprint(body) for tag, body in packets if tag == _KEY]


def _binary(armour_body: bytes) -> bytes:
    *lines, last = armour_body.split()
    try:
        # A line that starts with = is a checksum. It gives no protection, so it is skipped.
        return b64decode(b"".join([*lines, b"" if last.startswith(b"=") else last]), validate=True)
    except binascii.Error as error:
        raise ValueError(f"its armour is damaged ({error})") from error


def _packets(block: bytes) -> list[tuple[int, bytes]]:
    packets, offset = [], 0
    while offset < len(block):
        first_octet = block[offset]
        if not first_octet & 0x80:
            raise ValueError("it holds something else than public keys")
        try:
            tag, length, offset = _new(block, offset + 1, first_octet) if first_octet & 0x40 else _old(block, offset + 1, first_octet)
        except IndexError as error:
            raise ValueError("it ends in the middle of a key") from error
        if offset + length > len(block):
            raise ValueError("it ends in the middle of a key")
        packets.append((tag, block[offset : offset + length]))
        offset += length
    return packets


def _new(block: bytes, offset: int, first_octet: int) -> tuple[int, int, int]:
    tag, length = first_octet & 0x3F, block[offset]
    if length < _TWO_OCTETS:
        return tag, length, offset + 1
    if length < _PARTIAL:
        return tag, ((length - _TWO_OCTETS) << 8) + block[offset + 1] + _TWO_OCTETS, offset + 2
    if length < _FOUR_OCTETS:
        raise ValueError("it is no OpenPGP key: no key has a partial length")
    return tag, int.from_bytes(block[offset + 1 : offset + 5], "big"), offset + 5


def _old(block: bytes, offset: int, first_octet: int) -> tuple[int, int, int]:
    length_type = first_octet & 3
    if length_type == len(_OLD_LENGTHS):
        raise ValueError("it is no OpenPGP key: no key is without a length")
    size = _OLD_LENGTHS[length_type]
    return first_octet >> 2 & 0xF, int.from_bytes(block[offset : offset + size], "big"), offset + size


def _fingerprint(body: bytes) -> str:
    version = body[0] if body else 0
    if version == _VERSION_4 and len(body) <= _LONGEST:
        digest = sha1(b"\x99" + len(body).to_bytes(2, "big") + body, usedforsecurity=False)
        return digest.hexdigest().upper()
    if version == _VERSION_6:
        return sha256(b"\x9b" + len(body).to_bytes(4, "big") + body).hexdigest().upper()
    raise ValueError(f"a key of version {version} and {len(body)} bytes is in it, only 4 and 6 are known")
