"""A cluster's life with only the ``webha`` command, installed outside the checkout from a wheel or a git URL."""

import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from lab import access
from tests.faults.restore_points import TARGET
from tests.lab import standin
from tests.lab.nodes import ADDRESSES, DOCROOT, ROOT, VIP, disable_update_checks, lab, on, page, run_on_hub, wait_until
from tests.lab.states import Machines

pytestmark = [pytest.mark.needs("bare"), pytest.mark.any_release, pytest.mark.long]
SCREEN_LINES, SCREEN_COLUMNS = 24, 80
UPLOAD = f"{DOCROOT}/sites/default/files/note.txt"


@dataclass
class Installation:
    """The package in a virtual environment of its own, and the folder in which its command runs."""

    program: Path
    folder: Path

    def run(self, *arguments: str, exit_code: int = 0) -> str:
        environment = {key: value for key, value in access.build_environment().items() if key != "PYTHONPATH"}
        result = run_on_hub((str(self.program), *arguments), self.folder, environment)
        print(f"$ webha {' '.join(arguments)}\n{result.stdout}")
        assert result.returncode == exit_code, result.stdout
        assert "Traceback" not in result.stdout
        return result.stdout


def install_package(source: str, directory: Path) -> Installation:
    requirement = f"git+file://{ROOT}"
    if source == "wheel":
        subprocess.run([sys.executable, "-m", "pip", "wheel", "-q", "--no-deps", "-w", directory, ROOT], check=True)
        (requirement,) = map(os.fspath, directory.glob("*.whl"))
    subprocess.run([sys.executable, "-m", "venv", directory / "venv"], check=True)
    subprocess.run([directory / "venv/bin/pip", "install", "-q", requirement], check=True)
    (directory / "cluster").mkdir()
    return Installation(directory / "venv/bin/webha", directory / "cluster")


def create_project(source: str, directory: Path) -> Installation:
    webha = install_package(source, directory)
    nodes = [word for name, address in ADDRESSES.items() for word in ("--node", f"{name}={address}")]
    webha.run("init", ".", *nodes, "--vip", VIP, "--server-name", "www.example.org")
    disable_update_checks(webha.folder)
    return webha


def test_webha_installed_from_a_git_url_plans_a_deploy(tmp_path: Path) -> None:
    assert "Galera" in create_project("git", tmp_path).run("deploy", "--dry")


def test_installed_webha_command_creates_a_project_and_deploys_updates_backs_up_and_restores_a_site(
    tmp_path: Path, machines: Machines
) -> None:
    machines.state = None  # this cluster has other secrets than the tests' own
    webha = create_project("wheel", tmp_path)
    with (webha.folder / "group_data/all.py").open("a") as settings:
        settings.write(f'site_source = "{standin.write(tmp_path / "first.tar")}"\nbackup_target = "{TARGET}"\n')
    on("nodoha", f"rm -rf {TARGET}; mkdir {TARGET}")

    assert f"http://{VIP}/" in webha.run("deploy", "-y")
    unchanged = webha.run("deploy")
    assert "nothing changed" in unchanged
    assert sum(len(line) // SCREEN_COLUMNS + 1 for line in unchanged.splitlines()) < SCREEN_LINES

    webha.run("update", "-y", "--site-source", str(standin.write(tmp_path / "second.tar", "1.1.0")))
    assert "Stand-in for Drupal 1.1.0" in page()
    on("nodoha", f"echo kept > {UPLOAD}")
    webha.run("backup", "-y")
    on("nodoha", f"rm {UPLOAD}")
    assert "confirm" in webha.run("restore", "-y", exit_code=3)
    webha.run("restore", "-y", "--confirm", "hacloud")
    assert on("nodoha2", f"cat {UPLOAD}") == "kept"
    webha.run("drill")
    assert "vip      healthy" in webha.run("status")

    lab("cut", "nodoha3")
    assert "2 of 3 nodes answer" in webha.run("status", exit_code=1)
    count_lost = "gluster pool list | grep -c Disconnected || :"
    wait_until(lambda: {on(name, count_lost) for name in ("nodoha", "nodoha2")} == {"1"}, 90, "the loss is noticed")
    wait_until(lambda: "<title>" in page(), 60, "the site is served")
    assert "This run left out nodoha3" in webha.run("deploy", "-y")
    on("nodoha", f"rm -rf {TARGET}")
