"""Writing an immutable file fails with a clear message, and leaves neither a change nor a temporary file."""

import os

import pytest

from webha.machine.operations import File, build_write_command

from ..stubs import execute, fake_program


@pytest.mark.parametrize(
    ("attributes", "is_immutable"),
    [("----i---------e-------", True), ("--------------e-------", False), ("", False)],
)
def test_writing_an_immutable_file_fails_with_the_chattr_command_that_fixes_it(tmp_path, attributes, is_immutable):
    target = tmp_path / "etc/immutable-hosts"
    target.parent.mkdir()
    target.write_text("theirs\n")
    fake_program(tmp_path / "bin", "mv", "echo 'mv: Operation not permitted' >&2; exit 1")
    fake_program(tmp_path / "bin", "lsattr", f'[ -n "{attributes}" ] || exit 1; echo "{attributes} {target}"')
    path = f"{tmp_path / 'bin'}:{os.environ['PATH']}"
    file = File(str(target), "ours\n", owner=f"{os.getuid()}:{os.getgid()}")
    process = execute(build_write_command(file), env={"PATH": path})
    assert process.returncode == 1
    assert (f"refused: {target} is immutable: chattr -i {target}" in process.stderr) is is_immutable
    assert [entry.name for entry in target.parent.iterdir()] == [target.name]
    assert target.read_text() == "theirs\n"
