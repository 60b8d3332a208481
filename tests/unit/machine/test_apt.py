"""The script that installs packages, with an apt whose packages' scripts do what a test says."""

import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from webha.ground import shell
from webha.machine import apt, operations
from webha.machine.facts import INSTALLED_PACKAGES_FILE, POLICY_RC_FILE, Packages, PackageState
from webha.reset.decisions import find_managed_packages

from ..stubs import execute, fake_program, perform

APT_GET = """
echo "$*" >> "$TOP/apt"
case $* in *" install "*) sh -ec "$SCRIPTS";; esac
"""


def installed(top: Path, scripts: str = ":", names: tuple[str, ...] = ("x",)) -> subprocess.CompletedProcess[str]:
    """Run it below ``top``."""
    programs = top / "bin"
    if not programs.exists():
        fake_program(programs, "apt-get", APT_GET)
        fake_program(programs, "dpkg", ":")
    (top / "lists").mkdir(exist_ok=True)
    text = apt.INSTALL_SCRIPT.replace("/var/lib/apt/lists", f"{top}/lists")
    for path in (apt.INSTALL_LOCK_FILE, INSTALLED_PACKAGES_FILE, POLICY_RC_FILE):
        text = text.replace(path, f"{top}/{Path(path).name}")
    env = {"PATH": f"{programs}:{os.environ['PATH']}", "TOP": str(top), "SCRIPTS": scripts}
    return execute(shell.build_script(text, *names), env=env)


def heard(top: Path, program: str) -> list[str]:
    return (top / program).read_text().splitlines() if (top / program).exists() else []


def test_failed_package_installation_removes_the_policy_rc_d_start_block(tmp_path):
    assert installed(tmp_path, 'test -x "$TOP/policy-rc.d"; exit 100').returncode == 100
    assert not (tmp_path / "policy-rc.d").exists()


def test_apt_left_running_by_a_killed_deploy_does_not_remove_the_next_runs_policy_rc_d(tmp_path):
    with ThreadPoolExecutor() as beside:
        left = beside.submit(installed, tmp_path, 'touch "$TOP/begun"; sleep 0.5')
        while not (left.done() or (tmp_path / "begun").exists()):
            time.sleep(0.01)
        following = installed(tmp_path, 'sleep 1; test -x "$TOP/policy-rc.d"')
    assert (left.result().returncode, following.returncode) == (0, 0)


@pytest.mark.parametrize("there", [False, True])
def test_apt_update_downloads_translations_only_if_the_machine_already_has_some(tmp_path, there):
    (tmp_path / "lists").mkdir()
    if there:
        (tmp_path / "lists/debian_dists_trixie_main_i18n_Translation-es").touch()
    installed(tmp_path)
    update, _ = heard(tmp_path, "apt")
    assert update.endswith(" update")
    assert ("Acquire::Languages=none" not in update) == there


def test_reset_recognises_packages_installed_by_the_deploy_in_the_apt_history(tmp_path):
    installed(tmp_path)
    assert find_managed_packages((), f"Commandline: apt-get {heard(tmp_path, 'apt')[-1]}\nInstall: x:amd64 (1)\n") == {
        "x"
    }


@pytest.mark.parametrize(
    ("missing", "transactions"),
    [
        ("apache2 php php-gd php-apcu php-xml", ["php-gd php-xml", "apache2 php php-apcu"]),
        ("libapache2-mod-php8.3 php8.3-intl", ["php8.3-intl", "libapache2-mod-php8.3"]),
        ("php-gd rsync", ["php-gd rsync"]),
        ("php php-apcu", ["php php-apcu"]),
    ],
)
def test_php_extensions_are_installed_in_an_apt_run_before_php_itself(missing, transactions):
    done = perform(operations.packages, missing.split(), facts={Packages: PackageState(frozenset(), False, False)})
    assert [one.rpartition(" webha ")[2] for one in done.texts] == transactions
