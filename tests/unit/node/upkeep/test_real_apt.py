"""Interrupted upgrades and unreachable mirrors, with the real apt and dpkg in a temporary root."""

import os
import shutil
import socket
import subprocess
import sys
from hashlib import sha256
from pathlib import Path

import pytest

from webha_node.upkeep import apt_hook, packages
from webha_node.upkeep.values import UpkeepError

pytestmark = pytest.mark.skipif(shutil.which("apt-get") is None or os.geteuid() != 0, reason="needs apt and root")


@pytest.fixture
def root(tmp_path, monkeypatch):
    """An empty system that apt and dpkg use instead of this machine's."""
    folders = (
        "etc/apt/apt.conf.d",
        "etc/apt/preferences.d",
        "var/lib/dpkg",
        "var/lib/apt/lists",
        "var/log/apt",
        "repo",
    )
    for folder in (*folders, "var/cache/apt/archives"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "var/lib/dpkg/status").touch()
    (tmp_path / "etc/apt/sources.list").write_text(f"deb [trusted=yes] copy:{tmp_path}/repo ./\n")
    (tmp_path / "repo/Packages").touch()
    (tmp_path / "apt.conf").write_text(
        f'Dir "{tmp_path}"; Dir::State::status "{tmp_path}/var/lib/dpkg/status"; APT::Sandbox::User "root";\n'
        'Acquire::Retries::Delay "false"; Acquire::http::Proxy "DIRECT";\n'
    )
    (tmp_path / ".dpkg.cfg").write_text(f"log {tmp_path}/dpkg.log\n")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("APT_CONFIG", str(tmp_path / "apt.conf"))
    monkeypatch.setenv("DPKG_ROOT", str(tmp_path))
    monkeypatch.setenv("DPKG_ADMINDIR", str(tmp_path / "var/lib/dpkg"))
    monkeypatch.setattr(packages, "POLICY_RC_D", tmp_path / "policy-rc.d")
    monkeypatch.setattr(packages, "sync_file_system", lambda _: None)
    return tmp_path


def publish_package(root: Path, name: str, depends: str = "", version: str = "1") -> Path:
    """Build an empty package and add it to the repository."""
    control = f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: none\nDescription: none\n"
    control += f"Depends: {depends}\n" if depends else ""
    (root / name / "DEBIAN").mkdir(mode=0o755, parents=True, exist_ok=True)
    (root / name / "DEBIAN/control").write_text(control)
    deb = root / f"repo/{name}_{version}.deb"
    subprocess.run(["dpkg-deb", "--build", root / name, deb], check=True, capture_output=True)
    digest = subprocess.run(["sha256sum", deb], check=True, capture_output=True, text=True).stdout.split()[0]
    with (root / "repo/Packages").open("a") as index:
        index.write(f"{control}Filename: {deb.name}\nSize: {deb.stat().st_size}\nSHA256: {digest}\n\n")
    return deb


@pytest.mark.parametrize("depends", ["", "library"])
def test_unpacked_but_unconfigured_package_is_listed_as_pending_and_configured_by_the_upgrade(root, depends):
    publish_package(root, "library")
    kernel = publish_package(root, "kernel", depends)
    subprocess.run(["dpkg", "--unpack", kernel], check=True, capture_output=True)
    packages.refresh_lists()
    assert packages.list_pending_upgrades() == ["kernel", *depends.split()]
    packages.install_upgrades()
    assert packages.list_pending_upgrades() == []
    assert not packages.has_unfinished_install()


@pytest.mark.parametrize("is_split", [False, True])
def test_upgrade_to_mariadb_12_3_installs_the_package_with_galeras_scripts(root, monkeypatch, is_split):
    monkeypatch.setattr(packages, "GALERA_SCRIPT", root / "galera_new_cluster", raising=False)
    publish_package(root, "mariadb-server", version="11.4")
    packages.refresh_lists()
    packages.install_package("mariadb-server")
    publish_package(root, "mariadb-server", version="12.3" if is_split else "11.8")
    if is_split:
        publish_package(root, "mariadb-server-galera", "mariadb-server")
    else:
        (root / "galera_new_cluster").touch()
    packages.refresh_lists()
    packages.install_upgrades()
    assert packages.is_installed("mariadb-server-galera") == is_split


def test_apt_list_refresh_finds_a_package_published_just_after_the_previous_refresh(root):
    publish_package(root, "library")
    packages.refresh_lists()
    publish_package(root, "kernel")
    packages.refresh_lists()
    assert packages.list_pending_upgrades(("install", "kernel")) == ["kernel"]


def test_apt_list_refresh_fails_if_a_mirror_is_unreachable(root):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))  # bound by this test, and not listening
        (root / "etc/apt/sources.list").write_text(
            f"deb http://127.0.0.1:{closed.getsockname()[1]}/debian stable main\n"
        )
        with pytest.raises(UpkeepError, match=r"'apt-get update' failed.*127\.0\.0\.1"):
            packages.refresh_lists()


def test_failed_repository_does_not_hold_up_debians_updates_and_its_php_counts_as_foreign(root):
    publish_package(root, "php8.2-cli")
    size, digest = (root / "repo/Packages").stat().st_size, sha256((root / "repo/Packages").read_bytes()).hexdigest()
    (root / "repo/Release").write_text(
        f"Origin: Debian\nDate: Thu, 01 Jan 2026 00:00:00 UTC\nSHA256:\n {digest} {size} Packages\n"
    )
    assert packages.refresh_lists() == []
    packages.install_package("php8.2-cli")
    subprocess.run(["dpkg", "--install", publish_package(root, "php8.4-cli")], check=True, capture_output=True)
    assert packages.list_foreign_php_packages() == ["php8.4-cli"]
    (root / "repo/Packages").write_bytes((root / "repo/Packages").read_bytes()[:size])
    (root / "other").mkdir()
    (root / "other/InRelease").write_text("-----BEGIN PGP SIGNED MESSAGE-----\n")
    with (root / "etc/apt/sources.list").open("a") as sources:
        sources.write(f"deb copy:{root}/other ./\n")
    assert packages.refresh_lists() == [f"copy:{root}/other"]


def test_apt_hook_finds_the_unattended_upgrade_process_and_not_its_short_lived_fork(root):
    """Like libapt: the process forks to run its hook, and the fork keeps the name."""
    hook = (
        f"{sys.executable} -c 'import os; from webha_node.upkeep import apt_hook as invoked; "
        "print(invoked.find_unattended_upgrade_ancestor(os.getppid()))'"
    )
    program = root / apt_hook.UPGRADER_PROCESS_NAME
    program.write_text(
        f"#!{sys.executable}\nimport os, sys\nprint(os.getpid(), flush=True)\n"
        "if os.fork() == 0:\n    os.system(sys.argv[1])\n    os._exit(0)\nos.wait()\n"
    )
    program.chmod(0o755)
    upgrade, found = subprocess.run([program, hook], check=True, capture_output=True, text=True).stdout.split()
    assert found == upgrade


def test_cleanup_removes_downloads_and_unused_kernels_but_no_other_package(root, monkeypatch):
    manual, running, old, newest = (f"linux-image-6.1.0-{number}-amd64" for number in range(1, 5))
    for name in (manual, running, old, newest, "library"):
        publish_package(root, name)
    publish_package(root, "linux-image-amd64", newest)
    packages.refresh_lists()
    for name in (manual, running, old, "library", "linux-image-amd64"):
        packages.install_package(name)
    subprocess.run(["apt-mark", "auto", running, old, "library"], check=True, capture_output=True)
    monkeypatch.setattr(packages.platform, "release", lambda: running.removeprefix("linux-image-"))
    assert list(root.glob("var/cache/apt/archives/*.deb"))
    packages.remove_unused_files()
    assert not list(root.glob("var/cache/apt/archives/*.deb"))
    assert [name for name in (manual, running, old, newest, "library") if not packages.is_installed(name)] == [old]
