"""Detecting a node's Debian release and reading its secret files, despite a login banner."""

import subprocess
from types import SimpleNamespace

import pytest
from pyinfra.api.exceptions import FactProcessError, PyinfraError

from webha.ground import probe
from webha.run import context, remote
from webha.run.distribution import Distribution, OsRelease

BANNER = ["Authorised users only", "---", f"{probe.END_MARKER} nothing 0"]


def frame_answer(question, lines, status=0):
    return [f"{probe.BEGIN_MARKER} {question}", *lines, "", f"{probe.END_MARKER} {question} {status}"]


@pytest.mark.parametrize(
    ("output", "system"),
    [
        ("debian 13 trixie", OsRelease("debian", 13, "trixie")),
        ("debian - forky", OsRelease("debian", None, "forky")),
        ("ubuntu 24.04 noble", OsRelease("ubuntu", None, "noble")),
        ("alpine - ", OsRelease("alpine", None, "")),
    ],
)
def test_os_detection_reads_name_version_and_codename_despite_a_login_banner(output, system):
    assert Distribution().process([*BANNER, *frame_answer("distribution", [output])]) == system


@pytest.mark.parametrize("lines", [BANNER, frame_answer("distribution", ["cannot open /etc/os-release"], 2)])
def test_os_detection_fails_if_the_node_does_not_return_its_os_release_file(lines):
    with pytest.raises(FactProcessError):
        Distribution().process(lines)


def test_os_detection_command_returns_a_distribution_name_when_run_on_the_local_machine():
    result = subprocess.run(["sh", "-c", Distribution().command()], capture_output=True, text=True, check=True)
    assert Distribution().process(result.stdout.splitlines()).name


@pytest.fixture
def use_system(monkeypatch):
    def set_system(system):
        monkeypatch.setattr(context, "host", SimpleNamespace(name="nodoha2", get_fact=lambda _fact: system))

    return set_system


def test_debian_12_is_accepted_but_debian_11_ubuntu_and_unknown_systems_are_refused(use_system):
    use_system(OsRelease("debian", 12, "bookworm"))
    assert (context.get_debian_release(), context.get_debian_codename()) == (12, "bookworm")
    for system, message in (
        (OsRelease("debian", 11, "bullseye"), "nodoha2 runs debian 11, not Debian 12 or 13"),
        (OsRelease("ubuntu", None, "noble"), "nodoha2 runs ubuntu, not"),
        (None, "nodoha2 runs an unknown system, not"),
    ):
        use_system(system)
        with pytest.raises(PyinfraError, match=message):
            context.get_debian_release()


def test_os_release_without_version_codename_is_an_error_naming_the_node(use_system):
    use_system(OsRelease("debian", None, ""))
    with pytest.raises(PyinfraError, match="nodoha2: /etc/os-release has no VERSION_CODENAME"):
        context.get_debian_codename()


class TestReadSecretFile:
    @pytest.fixture
    def read_secret(self, monkeypatch):
        def run(lines, errors=""):
            output = SimpleNamespace(stdout_lines=lines, stderr=errors)
            node = SimpleNamespace(run_shell_command=lambda *_command, **_arguments: (not errors, output))
            monkeypatch.setattr(remote, "inventory", SimpleNamespace(get_host=lambda _name: node))
            monkeypatch.setattr(remote, "pop_global_arguments", lambda *_: ({}, None))
            monkeypatch.setattr(remote, "get_operation_privileges", dict)
            monkeypatch.setattr(remote, "state", None)
            return remote.read_secret_file("nodoha", "/etc/corosync/authkey")

        return run

    def test_secret_file_is_read_from_a_node_without_the_login_banner(self, read_secret):
        assert read_secret([*BANNER, *frame_answer("secret", ["c2VjcmV0"]), "bye"]) == "c2VjcmV0"

    @pytest.mark.parametrize(
        "lines", [BANNER, frame_answer("secret", []), frame_answer("secret", ["base64: Permission denied"], 1)]
    )
    def test_unreadable_secret_file_is_an_error_naming_the_node_and_the_path(self, read_secret, lines):
        with pytest.raises(PyinfraError, match="nodoha: /etc/corosync/authkey cannot be read"):
            read_secret(lines)
