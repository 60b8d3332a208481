from base64 import b64decode, b64encode

import pytest

from webha.machine.facts import Files
from webha.machine.openpgp import read_fingerprints
from webha.machine.operations import File
from webha.machine.repository import repository

from ..stubs import execute_operation
from .test_node_operations import ABSENT, build_file_state

KEY = """-----BEGIN PGP PUBLIC KEY BLOCK-----

mDMEawsBeBYJKwYBBAHaRw8BAQdACKr8UxzceAI6bn/9TK7uELPWHugE6jmi+JKc
pho2tmK0FHJlcG8gPGFAZXhhbXBsZS5vcmc+iJAEExYIADgWIQRmpt0uebQqRWai
HnDE5rSyC7SmwwUCawsBeAIbAwULCQgHAgYVCgkICwIEFgIDAQIeAQIXgAAKCRDE
5rSyC7Smw6zzAP9YG29jTCePn9TR0eHZAuQ+uh7Lv5fr0kw+Oh2DtURXYAD/WmPH
1bsElEg5ZoH8DW+1HFlw55Yn4gsx39SISS+JhQc=
=cGNn
-----END PGP PUBLIC KEY BLOCK-----
"""
FINGERPRINT = "66A6DD2E79B42A4566A21E70C4E6B4B20BB4A6C3"  # as printed by gpg
PACKETS = b64decode("".join(line for line in KEY.splitlines()[2:-1] if line[0] != "="))
PATHS = ("/etc/apt/keyrings/mariadb.asc", "/etc/apt/sources.list.d/mariadb.sources")
OTHER_KEY = PACKETS.replace(b"\x40\x08", b"\x40\x09")
SOURCE = f"Types: deb\nURIs: https://x\nSuites: trixie\nComponents: main\nSigned-By: {PATHS[0]}\n"
MANAGED_SOURCE = File(PATHS[1], f"# Written by pyinfra-webha.\n{SOURCE}")
NO_FILES = dict.fromkeys(PATHS, ABSENT)


def add_armour(packets):
    text = b64encode(packets).decode()
    return f"-----BEGIN PGP PUBLIC KEY BLOCK-----\n\n{text}\n-----END PGP PUBLIC KEY BLOCK-----\n"


@pytest.fixture
def apply_repository(tmp_path):
    """Return a function that runs the operation, given the key file's text, the fingerprint and the node's files."""

    def perform_with(key, fingerprint=FINGERPRINT, files=NO_FILES):
        path = tmp_path / "key.asc"
        if key is not None:
            path.write_text(key)
        return execute_operation(
            repository, "mariadb", "https://x", "trixie", str(path), fingerprint, facts={Files: files}
        )

    return perform_with


def test_apt_repository_is_refused_if_its_key_file_is_missing_on_the_control_machine(apply_repository):
    assert "no such key file on the control machine" in apply_repository(None).refused
    outcome = execute_operation(repository, "mariadb", "https://x", "trixie", None, None, facts={Files: NO_FILES})
    assert "no such key file on the control machine" in outcome.refused


@pytest.mark.parametrize(
    "fingerprint", [FINGERPRINT, FINGERPRINT.lower(), "66A6 DD2E 79B4 2A45 66A2  1E70 C4E6 B4B2 0BB4 A6C3"]
)
def test_apt_repository_is_installed_with_its_key_and_apt_update_runs_only_after_a_change(
    apply_repository, fingerprint
):
    outcome = apply_repository(KEY, fingerprint)
    assert [path in text for path, text in zip(PATHS, outcome.texts, strict=False)] == [True, True]
    assert outcome.texts[-1] == "apt-get -q update"
    up_to_date = {PATHS[0]: build_file_state(File(PATHS[0], KEY)), PATHS[1]: build_file_state(MANAGED_SOURCE)}
    assert apply_repository(KEY, fingerprint, up_to_date).idle
    foreign = up_to_date | {PATHS[1]: build_file_state(File(PATHS[1], "Types: deb\n"), ours=False)}
    assert "mariadb.sources exists, but was not written" in apply_repository(KEY, fingerprint, foreign).refused
    assert apply_repository(KEY, fingerprint, None).refused


@pytest.mark.parametrize("raw", [KEY.replace("\n", "\r\n").encode(), KEY.encode("utf-8-sig"), PACKETS])
def test_binary_or_windows_formatted_apt_key_is_installed_as_ascii_armour(tmp_path, monkeypatch, raw):
    (tmp_path / "key.gpg").write_bytes(raw)
    monkeypatch.setenv("HOME", str(tmp_path))
    outcome = execute_operation(
        repository, "mariadb", "https://x", "trixie", "~/key.gpg", FINGERPRINT, facts={Files: NO_FILES}
    )
    sent = b64decode(outcome.stdin.split()[0])
    assert sent.startswith(b"-----BEGIN PGP PUBLIC KEY BLOCK-----\n\n")
    assert read_fingerprints(sent) == [FINGERPRINT]


def test_already_installed_apt_key_needs_no_configured_fingerprint(apply_repository):
    assert apply_repository(
        KEY, None, {PATHS[0]: build_file_state(File(PATHS[0], KEY)), PATHS[1]: build_file_state(MANAGED_SOURCE)}
    ).idle


@pytest.mark.parametrize(
    ("key", "fingerprint", "message"),
    [
        (KEY, None, f"its fingerprint is {FINGERPRINT}: compare it"),
        (KEY, "A" * 40, f"it holds {FINGERPRINT}, but mariadb_repository_fingerprint is {'A' * 40}"),
        (add_armour(PACKETS + OTHER_KEY), FINGERPRINT, f"it holds {FINGERPRINT}, "),
        (add_armour(OTHER_KEY), FINGERPRINT, "but mariadb_repository_fingerprint is"),
        (add_armour(PACKETS[:40]), FINGERPRINT, "the OpenPGP key file ends in the middle of a key"),
        (add_armour(PACKETS[:1]), FINGERPRINT, "the OpenPGP key file ends in the middle of a key"),
        (add_armour(b"\x9b"), FINGERPRINT, "a packet has no length"),
        (KEY.replace("mDME", "mD=E"), FINGERPRINT, "the OpenPGP key file is damaged"),
        ("<html>404</html>", FINGERPRINT, "must contain one ASCII-armoured OpenPGP public key block"),
        (add_armour(b"\x98\x02\x03\x00"), FINGERPRINT, "contains a key of version 3 and 2 bytes"),
        (add_armour(b"\xcd\x02hi"), FINGERPRINT, "data other than OpenPGP public keys"),
        (add_armour(b"hi"), FINGERPRINT, "data other than OpenPGP public keys"),
        (
            add_armour(b"\x9a" + (70000).to_bytes(4, "big") + b"\x04" + bytes(69999)),
            FINGERPRINT,
            "a key of version 4 and 70000 bytes",
        ),
    ],
)
def test_apt_key_that_is_damaged_or_lacks_a_matching_fingerprint_is_refused(
    apply_repository, key, fingerprint, message
):
    outcome = apply_repository(key, fingerprint)
    assert message in outcome.refused
    assert len(outcome.texts) == 1


# Files from which apt's own readers (apt-key's awk on Debian 12, Sequoia on 13) were seen to accept the other key.
SMUGGLED = {
    "a second block": KEY + add_armour(OTHER_KEY),
    "a first line that is longer": add_armour(OTHER_KEY).replace("BLOCK-----", "BLOCK-----x", 1) + KEY,
    "a first line with a space before it": " " + add_armour(OTHER_KEY) + KEY,
    "another word for the block": KEY + add_armour(OTHER_KEY).replace("PUBLIC KEY", "KEY"),
    "a line of spaces for an empty one": add_armour(OTHER_KEY).replace("\n\n", "\n \n") + KEY,
    "a secret key's packet": add_armour(PACKETS + bytes([0xC5]) + OTHER_KEY[1:]),
    "another end of its lines": KEY.replace("\n", "\r"),
}


@pytest.mark.parametrize("key", SMUGGLED.values(), ids=SMUGGLED)
def test_apt_key_file_that_could_hide_a_second_key_is_refused(apply_repository, key):
    assert apply_repository(key).refused


def test_openpgp_parser_reads_every_packet_length_encoding():
    body = PACKETS[2:53]
    assert PACKETS[1] == len(body)
    size = len(body).to_bytes(4, "big")
    for header in (b"\xc6\x33", b"\xc6\xff" + size, b"\x99" + size[2:], b"\x9a" + size):
        assert read_fingerprints(add_armour(header + body).encode()) == [FINGERPRINT]
    long = body + bytes(200)
    forms = (b"\xc6\xc0" + bytes([len(long) - 192]), b"\x99" + len(long).to_bytes(2, "big"))
    assert len({tuple(read_fingerprints(add_armour(header + long).encode())) for header in forms}) == 1
