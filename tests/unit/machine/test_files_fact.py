"""The fact Files on real files."""

import subprocess
from hashlib import sha256

import pytest

from webha.ground.fact import UnreadableFactError
from webha.ground.manifest import MANAGED_HEADER
from webha.machine.facts import Files


def read_files(*paths):
    result = subprocess.run(["sh", "-c", Files().command(tuple(map(str, paths)))], capture_output=True, check=True)
    return list(Files().process(result.stdout.decode().splitlines()).values())


def test_each_file_gets_its_own_mode_checksum_and_header_whatever_its_name(tmp_path):
    texts = {
        "a": f"# {MANAGED_HEADER}",
        "*": "",
        "a b\\c'": f"\n\0{MANAGED_HEADER}",
        "a.conf": "\n" * 11 + MANAGED_HEADER,
    }
    for number, (name, text) in enumerate(texts.items()):
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o600 + number)
    absent, *states = read_files(tmp_path / "absent", *(tmp_path / name for name in texts))
    assert not absent.exists
    assert [state.mode for state in states] == ["600", "601", "602", "603"]
    assert [state.sha256 for state in states] == [sha256(text.encode()).hexdigest() for text in texts.values()]
    assert [state.ours for state in states] == [True, False, True, False]
    assert read_files() == []
    with pytest.raises(UnreadableFactError, match="is not a file"):
        read_files(tmp_path / "a", tmp_path)
