"""Detecting processes that run replaced code, and a newer installed kernel."""

import shutil
import subprocess
from pathlib import Path

import pytest

from webha_node.upkeep import outdated


@pytest.mark.parametrize(
    ("running", "installed", "newest"),
    [
        ("6.12.43+deb13-amd64", ["6.12.43+deb13-amd64", "6.12.48+deb13-amd64"], "6.12.48+deb13-amd64"),
        ("6.1.0-9-amd64", ["6.1.0-10-amd64", "6.1.0-9-amd64"], "6.1.0-10-amd64"),
        ("6.1.0-28-cloud-amd64", ["6.1.0-31-amd64", "6.1.0-28-cloud-amd64"], "6.1.0-28-cloud-amd64"),
        ("6.12.48+deb13-amd64", ["6.12.48+deb13+1-amd64"], "6.12.48+deb13+1-amd64"),
        ("6.12.48+deb13-amd64", [], "6.12.48+deb13-amd64"),
    ],
)
def test_newest_installed_kernel_is_chosen_from_the_running_kernels_flavour(running, installed, newest):
    assert outdated.find_newest_kernel(running, [f"vmlinuz-{version}" for version in installed]) == newest


def test_running_process_whose_executable_was_replaced_is_detected_as_outdated(tmp_path, monkeypatch):
    """A real process whose file an upgrade replaces, as dpkg does: by rename."""
    program = tmp_path / "cat"
    shutil.copy(shutil.which("cat"), program)
    monkeypatch.setattr(outdated, "_REPLACED_CODE_PATTERN", outdated.compile_replaced_code_pattern(str(tmp_path)))
    with subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:
        process.stdin.write(b"runs\n")  # Popen returns before the kernel has mapped the program
        assert process.stdout.readline() == b"runs\n"
        maps = Path(f"/proc/{process.pid}/maps")
        assert str(program) in maps.read_text()
        assert not outdated.has_replaced_code(maps.read_text())
        shutil.copy(program, tmp_path / "new")
        (tmp_path / "new").rename(program)
        assert outdated.has_replaced_code(maps.read_text())


def test_systemd_service_of_a_process_is_parsed_from_its_cgroup():
    assert outdated.parse_cgroup_unit("0::/system.slice/mariadb.service\n") == "mariadb.service"
    assert (
        outdated.parse_cgroup_unit("12:cpu:/\n1:name=systemd:/system.slice/glusterd.service/x\n") == "glusterd.service"
    )
    assert outdated.parse_cgroup_unit("0::/user.slice/user-0.slice/session-3.scope\n") == ""
