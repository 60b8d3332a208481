"""Site updates and rollbacks under load: with database updates, without them, and with failing ones."""

from collections.abc import Iterator
from pathlib import Path
from shlex import quote

import pytest

from tests.lab.client import Client
from tests.lab.nodes import (
    ADDRESSES,
    DOCROOT,
    VIP,
    converge,
    everywhere,
    expect_refusal,
    on,
    page,
    wait_for_healthy_cluster,
    wait_until,
)
from tests.lab.standin import write
from webha.ground.manifest import NODE_ARCHIVE
from webha_node.site.layout import LOCAL_RELEASES_DIR

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
READ_SCHEMA_VERSION = "mariadb -N -B -e \"SELECT value FROM drupal.state WHERE name='schema'\""


@pytest.fixture(autouse=True)
def _healthy_stand_in_site() -> Iterator[None]:
    wait_for_healthy_cluster()
    if "Stand-in" not in page():
        pytest.skip("the releases here are the stand-in's, and the site is a real one")
    yield
    assert "<title>" in page()


def build_release_options(tmp_path: Path, version: str, updates: int, fails: bool = False) -> tuple[str, str]:
    return "--data", f"drupal_archive={write(tmp_path / f'{version}.tar', version, updates, fails)}"


def assert_serves_version(version: str) -> None:
    assert f"Stand-in for Drupal {version}, served by" in page()
    ids = set(everywhere(f"readlink {DOCROOT}/.webha-current; cat /run/webha/site.release").values())
    assert len(ids) == 1, ids
    assert version in ids.pop()


def read_running_release() -> tuple[str, str]:
    """Return the version that the site runs, and the name of its release."""
    release = on("nodoha", "cat /run/webha/site.release")
    return release.partition("-")[0], release


def read_schema_version() -> int:
    """Return the number of database updates applied so far. Each test starts from the release that it finds."""
    return int(on("nodoha", READ_SCHEMA_VERSION))


@pytest.mark.core
def test_site_update_under_load_serves_the_new_code_and_keeps_files_added_by_the_user(tmp_path: Path) -> None:
    """The first release is at the volume's top level and must not change while it is served. Other files there stay."""
    on(
        "nodoha",
        (
            f"echo proof > {DOCROOT}/google1.html; mkdir -p {DOCROOT}/modules/mine; "
            f"echo '<?php' > {DOCROOT}/modules/mine/mine.module"
        ),
    )
    release_options = build_release_options(tmp_path, "2.0.0", read_schema_version())
    with Client() as client:
        converge("tasks/site.py", *release_options)
    print(f"{client.failed} of {client.sent} requests failed")
    assert client.sent >= 20
    assert client.failed <= client.sent // 50
    assert_serves_version("2.0.0")
    assert on("nodoha2", f"cat {DOCROOT}/google1.html; ls {DOCROOT}/modules/mine") == "proof\nmine.module"
    assert converge("tasks/site.py", *release_options).converged


def test_site_update_applies_the_database_schema_updates_of_the_new_code(tmp_path: Path) -> None:
    new_schema = read_schema_version() + 2
    with Client() as client:
        converge("tasks/site.py", *build_release_options(tmp_path, "3.0.0", new_schema))
    print(f"{client.failed} of {client.sent} requests failed, closed for the updates")
    assert_serves_version("3.0.0")
    assert everywhere(READ_SCHEMA_VERSION) == dict.fromkeys(ADDRESSES, str(new_schema))


def test_failed_database_update_leaves_the_site_code_and_database_unchanged(tmp_path: Path) -> None:
    version, release = read_running_release()
    before = everywhere("mariadb -N -B -e 'CHECKSUM TABLE drupal.users; SHOW TABLES FROM drupal'")
    output = expect_refusal(
        "tasks/site.py", *build_release_options(tmp_path, "4.0.0", read_schema_version() + 1, fails=True)
    )
    assert f"the update failed, so the site again runs the release {release}" in output
    assert "it fails on purpose" in output
    assert_serves_version(version)
    assert everywhere("mariadb -N -B -e 'CHECKSUM TABLE drupal.users; SHOW TABLES FROM drupal'") == before


def test_site_rollback_restores_both_the_code_and_the_database(tmp_path: Path) -> None:
    (version, release), before = read_running_release(), read_schema_version()
    converge("tasks/site.py", *build_release_options(tmp_path, "5.0.0", before + 2))
    release_option = ("--data", f"release={release}")
    converge("tasks/rollback.py", *release_option, "--data", "confirm=hacloud")
    assert_serves_version(version)
    assert everywhere(READ_SCHEMA_VERSION) == dict.fromkeys(ADDRESSES, str(before))
    assert converge("tasks/rollback.py", *release_option).converged


def test_site_returns_503_only_while_a_database_restore_is_running() -> None:
    """The page cache turns the first 503 for a URL into a redirect to that URL (decision 0030)."""
    marker_file, request = (
        "/run/webha/site.restoring",
        f"curl -sL --max-redirs 1 -o /dev/null -w '%{{http_code}} %header{{retry-after}}' http://{VIP}/",
    )
    active = next(
        node for node, count in everywhere(f"ip -4 -o address show | grep -c ' {VIP}/' || :").items() if count == "1"
    )
    restoring = (
        "import os\nfrom webha_node.site.application import block_pages_during_restore\n"
        f"with block_pages_during_restore({DOCROOT!r}): os.system({request!r})"
    )
    assert on(active, f"chmod 770 /run/webha; PYTHONPATH={NODE_ARCHIVE} python3 -c {quote(restoring)}") == "503 10"
    assert (
        on(active, f"printf 4194304 > {marker_file}; {request}; rm {marker_file}") == "200"
    )  # no process has this PID


def test_node_that_loses_its_copy_of_the_code_fetches_it_from_the_volume(tmp_path: Path) -> None:
    local = build_release_options(tmp_path, "6.0.0", read_schema_version())
    with Client() as client:
        converge("tasks/site.py", *local)
    assert client.failed <= client.sent // 50, (client.failed, client.sent)
    assert_serves_version("6.0.0")
    assert on("nodoha2", f"readlink -f {DOCROOT}/index.php").startswith(f"{LOCAL_RELEASES_DIR}/6.0.0-")
    assert (
        len(set(everywhere(f"cd {LOCAL_RELEASES_DIR} && find 6.* -type f -exec sha256sum {{}} + | sort").values())) == 1
    )
    assert converge("tasks/site.py", *local).converged
    passive = next(
        node for node, count in everywhere(f"ip -4 -o address show | grep -c ' {VIP}/' || :").items() if count == "0"
    )
    on(passive, f"rm -rf {LOCAL_RELEASES_DIR}")
    wait_until(
        lambda: on(passive, f"test -e {DOCROOT}/index.php && echo there || :") == "there", 60, "it has its code again"
    )
    wait_for_healthy_cluster()
    with Client() as client:
        converge("tasks/rollback.py")
    assert client.failed <= client.sent // 50, (client.failed, client.sent)
    assert "/6.0.0-" not in on("nodoha2", f"readlink -f {DOCROOT}/index.php")


def test_rerunning_the_drupal_deploy_step_after_a_site_update_changes_nothing() -> None:
    rerun = converge("tasks/drupal.py")
    assert rerun.converged, rerun.changed
