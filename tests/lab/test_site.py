"""The site's code is updated and goes back, under a visitor: with and without updates of the database, and where
they fail.
"""

from collections.abc import Iterator
from pathlib import Path
from shlex import quote

import pytest

from tests.lab.client import Client
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, converge, eventually, everywhere, on, page, refused, whole
from tests.lab.standin import write
from webha.ground.manifest import NODE_ARCHIVE
from webha_node.site.layout import LOCAL_RELEASES_DIR

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
STATE = "mariadb -N -B -e \"SELECT value FROM drupal.state WHERE name='schema'\""


@pytest.fixture(autouse=True)
def _a_whole_site() -> Iterator[None]:
    whole()
    if "Stand-in" not in page():
        pytest.skip("the releases here are the stand-in's, and the site is a real one")
    yield
    assert "<title>" in page()


def archive(tmp_path: Path, version: str, updates: int, fails: bool = False) -> tuple[str, str]:
    return "--data", f"drupal_archive={write(tmp_path / f'{version}.tar', version, updates, fails)}"


def runs(version: str) -> None:
    assert f"Stand-in for Drupal {version}, served by" in page()
    ids = set(everywhere(f"readlink {DOCROOT}/.webha-current; cat /run/webha/site.release").values())
    assert len(ids) == 1, ids
    assert version in ids.pop()


def running() -> tuple[str, str]:
    """Return the version that the site runs, and the name of its release."""
    release = on("nodoha", "cat /run/webha/site.release")
    return release.partition("-")[0], release


def schema() -> int:
    """Return how many updates the database has had: a test goes on from whatever release it finds."""
    return int(on("nodoha", STATE))


@pytest.mark.core
def test_site_update_under_load_serves_the_new_release_and_keeps_user_added_files(tmp_path: Path) -> None:
    """Its code lies at the volume's top, which is nobody's to change while it is served; what else lies there stays."""
    on(
        "nodoha",
        (
            f"echo proof > {DOCROOT}/google1.html; mkdir -p {DOCROOT}/modules/mine; "
            f"echo '<?php' > {DOCROOT}/modules/mine/mine.module"
        ),
    )
    second = archive(tmp_path, "2.0.0", schema())
    with Client() as client:
        converge("tasks/site.py", *second)
    print(f"{client.failed} of {client.asked} requests failed")
    assert client.asked >= 20
    assert client.failed <= client.asked // 50
    runs("2.0.0")
    assert on("nodoha2", f"cat {DOCROOT}/google1.html; ls {DOCROOT}/modules/mine") == "proof\nmine.module"
    assert converge("tasks/site.py", *second).converged


def test_site_update_applies_the_database_updates_of_the_new_release(tmp_path: Path) -> None:
    wanted = schema() + 2
    with Client() as client:
        converge("tasks/site.py", *archive(tmp_path, "3.0.0", wanted))
    print(f"{client.failed} of {client.asked} requests failed, closed for the updates")
    runs("3.0.0")
    assert everywhere(STATE) == dict.fromkeys(ADDRESSES, str(wanted))


def test_failed_database_update_leaves_the_site_code_and_database_unchanged(tmp_path: Path) -> None:
    version, release = running()
    before = everywhere("mariadb -N -B -e 'CHECKSUM TABLE drupal.users; SHOW TABLES FROM drupal'")
    said = refused("tasks/site.py", *archive(tmp_path, "4.0.0", schema() + 1, fails=True))
    assert f"the site is unchanged and runs the release {release}" in said
    assert "it fails on purpose" in said
    runs(version)
    assert everywhere("mariadb -N -B -e 'CHECKSUM TABLE drupal.users; SHOW TABLES FROM drupal'") == before


def test_site_rollback_restores_both_the_code_and_the_database(tmp_path: Path) -> None:
    (version, release), before = running(), schema()
    converge("tasks/site.py", *archive(tmp_path, "5.0.0", before + 2))
    named = ("--data", f"release={release}")
    converge("tasks/rollback.py", *named, "--data", "confirm=hacloud")
    runs(version)
    assert everywhere(STATE) == dict.fromkeys(ADDRESSES, str(before))
    assert converge("tasks/rollback.py", *named).converged


def test_site_returns_503_only_while_a_database_restore_is_running() -> None:
    note, asked = (
        "/run/webha/site.restoring",
        f"curl -s -o /dev/null -w '%{{http_code}} %header{{retry-after}}' http://{VIP}/",
    )
    holder = next(
        one for one, there in everywhere(f"ip -4 -o address show | grep -c ' {VIP}/' || :").items() if there == "1"
    )
    restoring = (
        "import os\nfrom webha_node.site.application import block_pages_during_restore\n"
        f"with block_pages_during_restore(): os.system({asked!r})"
    )
    assert on(holder, f"chmod 770 /run/webha; PYTHONPATH={NODE_ARCHIVE} python3 -c {quote(restoring)}") == "503 10"
    assert on(holder, f"printf 4194304 > {note}; {asked}; rm {note}") == "200"  # no process has that number


def test_site_code_can_move_from_the_shared_volume_to_local_disks_and_back(tmp_path: Path) -> None:
    """By the same one link, and back as fast; a node whose disk has lost it fetches it from the volume before it is
    ready again.
    """
    release = archive(tmp_path, "6.0.0", schema())
    converge("tasks/site.py", *release, "--data", "site_code=volume")
    assert on("nodoha2", f"readlink -f {DOCROOT}/index.php").startswith(DOCROOT)
    local = (*release, "--data", "site_code=local")
    with Client() as client:
        converge("tasks/site.py", *local)
    assert client.failed <= client.asked // 50, (client.failed, client.asked)
    runs("6.0.0")
    assert on("nodoha2", f"readlink -f {DOCROOT}/index.php").startswith(f"{LOCAL_RELEASES_DIR}/6.0.0-")
    assert (
        len(set(everywhere(f"cd {LOCAL_RELEASES_DIR} && find 6.* -type f -exec sha256sum {{}} + | sort").values())) == 1
    )
    assert converge("tasks/site.py", *local).converged
    passive = next(
        one for one, there in everywhere(f"ip -4 -o address show | grep -c ' {VIP}/' || :").items() if there == "0"
    )
    on(passive, f"rm -rf {LOCAL_RELEASES_DIR}")
    eventually(
        lambda: on(passive, f"test -e {DOCROOT}/index.php && echo there || :") == "there", 60, "it has its code again"
    )
    whole()
    with Client() as client:
        converge("tasks/rollback.py")
    assert client.failed <= client.asked // 50, (client.failed, client.asked)
    assert on("nodoha2", f"readlink -f {DOCROOT}/index.php").startswith(DOCROOT)


def test_drupal_deploy_changes_nothing_on_an_updated_site() -> None:
    again = converge("tasks/drupal.py")
    assert again.converged, again.changed
