"""Scripts on a node use Debian's file modes and English messages, whatever the login's umask and locale are."""

import os
import stat
import subprocess
from unittest.mock import Mock

import pytest
from pyinfra.connectors.util import write_stdin

from webha.ground import probe, shell
from webha.ground.base64_stream import BYTES_PER_LINE
from webha.machine.operations import File, build_upload_command, build_write_command

from ..stubs import execute, fake_program


@pytest.fixture(params=[0o022, 0o027, 0o077], ids=oct)
def login_umask(request):
    """Set the login's umask. On a hardened image, root's is 027."""
    previous_umask = os.umask(request.param)
    yield request.param
    os.umask(previous_umask)


def get_mode(path):
    return stat.S_IMODE(path.stat().st_mode)


@pytest.mark.usefixtures("login_umask")
def test_files_created_by_node_scripts_are_world_readable_under_any_login_umask(tmp_path):
    result = execute(shell.build_script('mkdir -p "$1/a/b"; : > "$1/a/b/c"', str(tmp_path)))
    assert (result.returncode, result.stderr) == (0, "")
    assert [get_mode(tmp_path / name) for name in ("a", "a/b", "a/b/c")] == [0o755, 0o755, 0o644]


@pytest.mark.usefixtures("login_umask")
def test_written_file_gets_its_mode_and_new_parent_directories_get_755_under_any_umask(tmp_path):
    owner = f"{os.getuid()}:{os.getgid()}"
    result = execute(build_write_command(File(str(tmp_path / "new/deep/file"), "text\n", "640", owner)))
    assert (result.returncode, result.stderr) == (0, "")
    assert [get_mode(tmp_path / name) for name in ("new", "new/deep", "new/deep/file")] == [0o755, 0o755, 0o640]


SPANISH_ENVIRONMENT = {
    "PATH": os.environ["PATH"],
    "LC_ALL": "es_ES.UTF-8",
    "LANG": "es_ES.UTF-8",
    "LANGUAGE": "es_ES:es",
}
PRINT_LOCALE = 'echo "$LC_ALL ${LANGUAGE-none}"'


@pytest.mark.parametrize(
    "command",
    [
        shell.build_script(PRINT_LOCALE).get_raw_value(),
        shell.build_wait_command(f"{PRINT_LOCALE}; true", 1, "said").get_raw_value(),
        probe.build_script({"it": PRINT_LOCALE}),
        probe.build_parallel_script({"it": PRINT_LOCALE}, 2),
    ],
    ids=["script", "until", "probe", "together"],
)
def test_node_scripts_run_in_the_c_locale_even_if_the_login_is_spanish(command):
    result = subprocess.run(["sh", "-c", command], env=SPANISH_ENVIRONMENT, capture_output=True, text=True, check=True)
    assert "C.UTF-8 none" in result.stdout


@pytest.mark.parametrize(("overtime", "code"), [("touch {}", 0), ("true", 1), ("touch {}; false", 1)])
def test_timed_out_wait_loop_checks_its_condition_once_more_if_its_last_resort_command_succeeds(
    tmp_path, overtime, code
):
    result = execute(
        shell.build_wait_command(f"[ -e {tmp_path}/done ]", 0, "the file", overtime=overtime.format(tmp_path / "done"))
    )
    assert result.returncode == code
    assert ("timed out after 0 s waiting for the file" in result.stderr) == bool(code)


@pytest.mark.parametrize(("probe_seconds", "pause"), [(0, "0.3"), (1, "0.3"), (4, "4.3"), (30, "10.3")])
def test_wait_loop_pauses_longer_after_a_slow_check(probe_seconds, pause):
    clock = (
        'clock_time=0; date() { echo $clock_time; }; sleep() { echo "$1"; clock_time=$((clock_time + ${1%.*})); }; '
        "tries=0; "
    )
    check = f"clock_time=$((clock_time + {probe_seconds})); tries=$((tries + 1)); [ $tries = 3 ]"
    result = execute(shell.build_script(clock + shell.build_wait_loop(check, 100, "the third try")))
    assert (result.returncode, result.stdout.split()) == (0, [pause, pause])


@pytest.mark.parametrize("size", [0, 1, BYTES_PER_LINE, 3 * BYTES_PER_LINE + 7])
def test_uploaded_file_of_any_size_arrives_intact_with_mode_600(tmp_path, size):
    content = os.urandom(size)
    (tmp_path / "local").write_bytes(content)
    remote = tmp_path / "remote.tar"
    (tmp_path / "remote.tar.abcdef").write_text("of a run that was cut off")
    result = execute(build_upload_command(tmp_path / "local", str(remote)))
    assert (result.returncode, result.stderr) == (0, "")
    assert remote.read_bytes() == content
    assert get_mode(remote) == 0o600
    assert {path.name for path in tmp_path.iterdir()} == {"local", "remote.tar"}


def test_upload_reads_the_local_file_only_when_sending_it_and_in_chunks(tmp_path):
    """Uses pyinfra's own function for writing standard input."""
    local = tmp_path / "local"
    local.write_bytes(b"")
    command = build_upload_command(local, "/remote")
    local.write_bytes(b"x" * (2 * BYTES_PER_LINE))
    buffer = Mock()
    write_stdin(command.connector_arguments["_stdin"], buffer)
    assert [len(call.args[0]) for call in buffer.write.call_args_list] == [BYTES_PER_LINE * 4 // 3 + 1] * 2


def test_upload_to_a_full_disk_fails_shows_disk_usage_and_leaves_no_partial_file(tmp_path):
    (tmp_path / "local").write_bytes(os.urandom(4 * BYTES_PER_LINE))
    fake_program(tmp_path / "bin", "base64", "exit 1")
    path = f"{tmp_path / 'bin'}:{os.environ['PATH']}"
    result = execute(build_upload_command(tmp_path / "local", str(tmp_path / "remote.tar")), env={"PATH": path})
    assert result.returncode == 1
    assert "%" in result.stderr  # df's
    assert {path.name for path in tmp_path.iterdir()} == {"local", "bin"}
