"""From Debian 12 to 13: node by node while the site serves, or new machines and a restore point.

The lab's cluster ends with it.
"""

import os
import signal
import time
from pathlib import Path

import pytest

from lab.patience import scale_timeout
from tests.lab.nodes import (
    ADDRESSES,
    Run,
    boot_packaged_nodes,
    converge,
    eventually,
    everywhere,
    lab,
    on,
    page,
    pyinfra,
    start,
    whole,
)
from tests.lab.restorepoints import CONFIRM, DRUPAL, WITH, begin, hashes, only_the_password
from tests.lab.test_upkeep import visited

pytestmark = [pytest.mark.needs("bare"), pytest.mark.spoils, pytest.mark.any_release, pytest.mark.long]

LONG = 7200.0  # seconds: three times all packages of a Debian
TO_13 = ("tasks/upgrade.py", "--data", "release=trixie", "--data", "confirm=hacloud")
VERSIONS = "cut -d. -f1 /etc/debian_version"
DATABASES = "mariadb -N -e \"SHOW STATUS LIKE 'wsrep_cluster_size'\" | cut -f2"
MIRROR_GONE = "/etc/apt/apt.conf.d/99gone"
INSTALLED = "grep -c ' upgrade ' /var/log/dpkg.log || :"
LEFT = (
    "ls /var/lib/webha/upgrade /etc/systemd/system/mariadb.service.d/00-webha-upgrade.conf /usr/sbin/policy-rc.d "
    "2>/dev/null || :; mariadb-upgrade --check-if-upgrade-is-needed > /dev/null && echo 'tables of before' || :; "
    "gluster --mode=script volume get all cluster.op-version | grep -c 110000"
)


@pytest.fixture
def old(archive: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Have a site on Debian 12."""
    boot_packaged_nodes("bookworm")
    monkeypatch.setenv("WEBHA_DRUPAL_ARCHIVE", str(archive))
    converge("deploy.py")
    whole()
    converge("tasks/upgrade.py")


def upgraded(*more: str) -> Run:
    run = pyinfra(*TO_13, "-y", *more, timeout=LONG)
    assert run.code == 0, run.text[-6000:]
    return run


def all_is_of_13(*data: str) -> None:
    """Look at what had to wait for the last node, and that a deploy has little to do, and then nothing."""
    assert set(everywhere(VERSIONS).values()) == {"13"}
    assert set(everywhere(LEFT).values()) == {"1"}
    rerun = pyinfra(*TO_13, "-y", *data)
    assert rerun.converged, rerun.changed
    converge("deploy.py", *data)
    again = pyinfra("deploy.py", "-y", *data)
    assert again.converged, again.changed
    whole()


@pytest.mark.usefixtures("old")
def test_cluster_is_upgraded_from_debian_12_to_13_while_serving_the_site() -> None:
    with visited(0.01):  # writes wait while a node catches up that was away for long
        run = upgraded()
        whole(30)
    print(run.text)
    all_is_of_13()


@pytest.mark.usefixtures("old")
def test_upgrade_to_debian_13_resumes_after_a_power_cut_and_after_a_killed_run() -> None:
    begin()
    converge("tasks/backups.py", *WITH)
    run = start(*TO_13, "-y", *WITH)
    cut = at_it([*ADDRESSES])
    lab("cut", cut)
    said = run.communicate(timeout=LONG)
    assert run.returncode != 0, said
    lab("boot", cut)
    run = start(*TO_13, "-y", *WITH, "--data", "takeover=True")
    at_it([name for name in ADDRESSES if name != cut])
    assert on(cut, VERSIONS) == "13"
    os.killpg(run.pid, signal.SIGKILL)
    run.communicate()
    assert "an upgrade to Debian 13 is under way" in pyinfra("tasks/status.py", *WITH).text
    converge("tasks/backup.py", *WITH, "--data", "takeover=True")
    upgraded(*WITH)
    all_is_of_13(*WITH)


@pytest.mark.usefixtures("old")
def test_mixed_debian_12_and_13_cluster_survives_a_power_cut_of_either_kind_of_node() -> None:
    begin()
    converge("tasks/backups.py", *WITH)
    old = [*ADDRESSES]
    while len(old) > 1:
        new = one_goes(old)
        old.remove(new)
        assert "an upgrade to Debian 13 is under way" in pyinfra("tasks/status.py", *WITH).text
        converge("tasks/backup.py", *WITH)
        converge("tasks/restore.py", *WITH, *CONFIRM)
        for cut in (new, old[0]):
            with visited(1, scale_timeout(60)):  # it is no planned work
                lab("cut", cut)
                time.sleep(20)
                lab("boot", cut)
                if len(old) > 1 or cut == new:
                    whole(300)
                else:  # Pacemaker lets it in again with its upgrade
                    eventually(lambda new=new: on(new, DATABASES) == "3", 300, "its database is back")
    upgraded(*WITH)
    all_is_of_13(*WITH)


def one_goes(old: list[str]) -> str:
    """Upgrade until one more node has Debian 13, and the mirror is gone for the others; return that one."""
    run = start(*TO_13, "-y", *WITH)
    new = at_it(old)
    left = [name for name in old if name != new]
    for name in left:
        on(name, f"echo 'Acquire::http::Proxy \"http://127.0.0.1:9\";' > {MIRROR_GONE}")
    said = "".join(run.communicate(timeout=LONG))
    assert run.returncode != 0, said[-6000:]
    everywhere(f"rm -f {MIRROR_GONE}")
    whole(30)
    assert {name for name, version in everywhere(VERSIONS).items() if version == "12"} == {*left}
    return new


def at_it(names: list[str]) -> str:
    """Wait until one of the nodes is in the middle of its upgrade; return that one."""
    before = {name: int(on(name, INSTALLED)) for name in names}
    found: list[str] = []

    def look() -> bool:
        now = {name: on(name, INSTALLED, check=False) for name in names}
        found.extend(name for name, said in now.items() if said.isdigit() and int(said) > before[name] + 40)
        return bool(found)

    eventually(look, LONG, "a node is upgraded", 2)
    return found[0]


def test_backup_from_debian_12_is_restored_onto_new_debian_13_machines(
    archive: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    boot_packaged_nodes("bookworm")
    monkeypatch.setenv("WEBHA_DRUPAL_ARCHIVE", str(archive))
    converge("deploy.py")
    whole()
    begin()
    on("nodoha", f"{DRUPAL} 'CREATE TABLE kept (word TEXT); INSERT INTO kept VALUES (\"acknowledged\")'")
    title = page().split("served by")[0]
    converge("tasks/backup.py", *WITH)
    before = hashes()
    boot_packaged_nodes("trixie")
    only_the_password()
    monkeypatch.delenv("WEBHA_DRUPAL_ARCHIVE")
    assert "is back" in converge("tasks/restore.py", *WITH).text
    whole()
    assert set(everywhere(VERSIONS).values()) == {"13"}
    assert page().split("served by")[0] == title
    assert hashes() == before
    assert set(everywhere(f"{DRUPAL} 'SELECT word FROM kept'").values()) == {"acknowledged"}
    again = converge("deploy.py", *WITH)
    assert again.converged, again.changed
