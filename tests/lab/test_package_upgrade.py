"""A cluster and a folder of the last release are upgraded under load, as the changelog says."""

import subprocess
import sys
from pathlib import Path

import pytest

from lab import access, visitor
from tests.faults.site import Site, install_page
from tests.lab.client import Client
from tests.lab.nodes import (
    DOCROOT,
    ROOT,
    SITE_USER,
    VIP,
    boot_packaged_nodes,
    disable_update_checks,
    lab,
    on,
    run_on_hub,
    wait_for_healthy_cluster,
)
from tests.lab.states import Machines
from webha.deployment.decisions import MINIMUM_COMMIT

pytestmark = [pytest.mark.any_release, pytest.mark.long]
UPLOADS = "sites/default/files"
# Each request needs its session, appends to a log, and replaces an upload that only its owner and group may read.
MEMBER_PAGE = f"""<?php session_id('member'); session_start();
isset($_GET['begin']) && $_SESSION['word'] = 'kept';
$_SESSION['last'] = microtime();
$files = '{DOCROOT}/{UPLOADS}';
$works = isset($_SESSION['word']) && file_put_contents("$files/visits.txt", '.', FILE_APPEND)
    && file_put_contents("$files/next", 'new') && chmod("$files/next", 0640) && rename("$files/next", "$files/new.txt");
http_response_code($works ? 200 : 500);"""


@pytest.fixture
def last_release(tmp_path: Path) -> Path:
    """The folder in which the last release is installed."""
    source, target = tmp_path / "source", tmp_path / "package"
    subprocess.run(["git", "clone", "--quiet", "--no-checkout", ROOT, source], check=True)
    if subprocess.run(["git", "-C", source, "checkout", "--quiet", MINIMUM_COMMIT], check=False).returncode:
        pytest.skip("this clone lacks the last release")
    options = ("--quiet", "--no-deps", "--no-build-isolation", "--target", target)
    subprocess.run([sys.executable, "-m", "pip", "install", *options, source], check=True)
    return target


def run_webha(folder: Path, *arguments: str, package: Path | None = None, exit_code: int = 0) -> str:
    environment = access.build_environment() | ({"PYTHONPATH": str(package)} if package else {})
    result = run_on_hub((sys.executable, "-P", "-m", "webha", *arguments), folder, environment)
    assert result.returncode == exit_code, result.stdout[-6000:]
    return " ".join(result.stdout.split())


def test_only_site_gets_its_account_without_a_failed_request_or_a_lost_write(
    machines: Machines, last_release: Path, tmp_path: Path
) -> None:
    machines.state, folder = None, tmp_path / "cluster"
    lab("down")
    boot_packaged_nodes(machines.suite)
    run_webha(tmp_path, "init", str(folder), package=last_release)
    disable_update_checks(folder)
    run_webha(folder, "deploy", "-y", package=last_release)
    wait_for_healthy_cluster()
    install_page(DOCROOT, "member.php", MEMBER_PAGE)
    lab("run", "curl", "-sf", f"http://{VIP}/member.php?begin")
    site = Site(5, folder=f"{DOCROOT}/{UPLOADS}/probe")
    site.prepare()

    run_webha(folder, "refresh")
    assert "still runs as Apache's user: run webha deploy first" in run_webha(folder, "update", "-y", exit_code=3)
    run_webha(folder, "backup", "-y")
    visitor.connect_guest()
    try:
        with (
            site.client() as requests,
            Client(path="/member.php") as member,
            Client(path=f"/{UPLOADS}/new.txt") as reader,
        ):
            run_webha(folder, "deploy", "-y")
    finally:
        visitor.remove_guest()

    print(f"{len(requests)} probes, {member.sent} pages with a session, {reader.sent} downloads")
    assert [request for request in requests if not request.good] == []
    assert (member.statuses, reader.statuses) == ({"200"}, {"200"})
    assert on("nodoha", f"stat -c '%U %a' {DOCROOT}/{UPLOADS}/new.txt") == f"{SITE_USER} 640"
    assert on("nodoha", f"wc -c < {DOCROOT}/{UPLOADS}/visits.txt") == str(member.sent + 1)
    rows = on("nodoha2", f"mariadb -NBe 'SELECT number FROM webha_faults.{site.table}'")
    assert site.acknowledged <= set(map(int, rows.split()))
    site.clear()
    on("nodoha", f"rm {DOCROOT}/member.php")
    assert "Done: nothing changed" in run_webha(folder, "deploy", "-y")
    run_webha(folder, "status")
