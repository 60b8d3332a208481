"""The script that installs packages, run with a fake apt-get whose maintainer scripts each test supplies."""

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

from ..stubs import execute, execute_operation, fake_program

APT_GET = """
echo "$*" >> "$TOP/apt"
case $* in *" install "*) sh -ec "$SCRIPTS";; esac
"""


def run_install(root: Path, scripts: str = ":", names: tuple[str, ...] = ("x",)) -> subprocess.CompletedProcess[str]:
    """Run the installation script with all its paths moved into ``root``."""
    programs = root / "bin"
    if not programs.exists():
        fake_program(programs, "apt-get", APT_GET)
        fake_program(programs, "dpkg", '[ ! -e "$TOP/unmet" ]')
        fake_program(programs, "dpkg-query", 'cat "$TOP/status" 2>/dev/null')
        fake_program(programs, "sync", 'echo "$*" >> "$TOP/sync"')
    (root / "lists").mkdir(exist_ok=True)
    text = apt.INSTALL_SCRIPT.replace("/var/lib/apt/lists", f"{root}/lists")
    for path in (apt.INSTALL_LOCK_FILE, INSTALLED_PACKAGES_FILE, POLICY_RC_FILE):
        text = text.replace(path, f"{root}/{Path(path).name}")
    env = {"PATH": f"{programs}:{os.environ['PATH']}", "TOP": str(root), "SCRIPTS": scripts}
    return execute(shell.build_script(text, *names), env=env)


def read_calls(root: Path, program: str) -> list[str]:
    return (root / program).read_text().splitlines() if (root / program).exists() else []


@pytest.mark.parametrize(("file", "ending"), [("unmet", "--reinstall"), ("status", "--reinstall rsync")])
def test_apt_repairs_an_installation_that_was_cut_off_while_unpacking(tmp_path, file, ending):
    (tmp_path / file).write_text("ii  bash\niHR rsync\n")
    assert run_install(tmp_path, names=()).returncode == 0
    (call,) = read_calls(tmp_path, "apt")
    assert call.endswith(f"--no-remove install --no-install-recommends --fix-broken {ending}")


def test_list_of_packages_is_synced_before_the_installation_and_generated_files_after_it(tmp_path):
    assert run_install(tmp_path, 'grep -q /packages$ "$TOP/sync"').returncode == 0
    assert read_calls(tmp_path, "sync")[-1].startswith("-f /etc")


def test_temporary_policy_rc_d_that_blocks_service_starts_is_removed_even_if_apt_fails(tmp_path):
    assert run_install(tmp_path, 'test -x "$TOP/policy-rc.d"; exit 100').returncode == 100
    assert not (tmp_path / "policy-rc.d").exists()


def test_apt_left_running_by_a_killed_deploy_does_not_remove_the_next_runs_policy_rc_d(tmp_path):
    with ThreadPoolExecutor() as pool:
        orphaned = pool.submit(run_install, tmp_path, 'touch "$TOP/begun"; sleep 0.5')
        while not (orphaned.done() or (tmp_path / "begun").exists()):
            time.sleep(0.01)
        following = run_install(tmp_path, 'sleep 1; test -x "$TOP/policy-rc.d"')
    assert (orphaned.result().returncode, following.returncode) == (0, 0)


@pytest.mark.parametrize("has_translations", [False, True])
def test_apt_update_downloads_translations_only_if_the_machine_already_has_some(tmp_path, has_translations):
    (tmp_path / "lists").mkdir()
    if has_translations:
        (tmp_path / "lists/debian_dists_trixie_main_i18n_Translation-es").touch()
    run_install(tmp_path)
    update, _ = read_calls(tmp_path, "apt")
    assert update.endswith(" update")
    assert ("Acquire::Languages=none" not in update) == has_translations


def test_uninstall_uses_the_apt_history_to_recognise_packages_that_the_deploy_installed(tmp_path):
    run_install(tmp_path)
    assert find_managed_packages(
        (), f"Commandline: apt-get {read_calls(tmp_path, 'apt')[-1]}\nInstall: x:amd64 (1)\n"
    ) == {"x"}


@pytest.mark.parametrize(
    ("missing", "transactions"),
    [
        ("apache2 php php-gd php-apcu php-xml", ["php-gd php-xml", "apache2 php php-apcu"]),
        ("libapache2-mod-php8.3 php8.3-intl", ["php8.3-intl", "libapache2-mod-php8.3"]),
        ("php-gd rsync", ["php-gd rsync"]),
        ("php php-apcu", ["php php-apcu"]),
    ],
)
def test_php_extensions_are_installed_in_a_separate_apt_run_before_php_itself(missing, transactions):
    outcome = execute_operation(
        operations.packages, missing.split(), facts={Packages: PackageState(frozenset(), False, False)}
    )
    assert [command.rpartition(" webha ")[2] for command in outcome.texts] == transactions
