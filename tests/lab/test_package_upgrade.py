"""A cluster and a folder of the last release are upgraded under load, as the changelog says."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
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
# Each request needs its session, begins another and reopens a recent one. It also appends to a log, and replaces an
# upload that only its owner and group may read.
MEMBER_PAGE = f"""<?php
function open_session($id) {{ session_write_close(); session_id($id); return session_start(); }}
$files = '{DOCROOT}/{UPLOADS}';
$visit = (int) @filesize("$files/visits.txt");
$works = open_session("visit$visit") && open_session('visit' . max(0, $visit - 8)) && open_session('member');
isset($_GET['begin']) && $_SESSION['word'] = 'kept';
$_SESSION['last'] = microtime();
$works = $works && isset($_SESSION['word']) && file_put_contents("$files/visits.txt", '.', FILE_APPEND)
    && file_put_contents("$files/next", 'new') && chmod("$files/next", 0640) && rename("$files/next", "$files/new.txt");
http_response_code($works ? 200 : 500);"""


def run_webha(folder: Path, *arguments: str, package: Path | None = None, exit_code: int = 0) -> str:
    environment = access.build_environment() | ({"PYTHONPATH": str(package)} if package else {})
    result = run_on_hub((sys.executable, "-P", "-m", "webha", *arguments), folder, environment)
    assert result.returncode == exit_code, result.stdout[-6000:]
    return " ".join(result.stdout.split())


def install_release(commit: str, folder: Path) -> Path:
    """Install the package of an earlier commit, and return the folder that has it."""
    source, target = folder / f"source-{commit}", folder / f"package-{commit}"
    subprocess.run(["git", "clone", "--quiet", "--no-checkout", ROOT, source], check=True)
    if subprocess.run(["git", "-C", source, "checkout", "--quiet", commit], check=False).returncode:
        pytest.skip(f"this clone lacks the commit {commit}")
    options = ("--quiet", "--no-deps", "--no-build-isolation", "--target", target)
    subprocess.run([sys.executable, "-m", "pip", "install", *options, source], check=True)
    return target


def deploy_release(machines: Machines, package: Path, folder: Path, settings: str = "") -> None:
    """Deploy new nodes with an earlier release, from a new folder with these further lines of settings."""
    machines.state = None
    lab("down")
    boot_packaged_nodes(machines.suite)
    run_webha(folder.parent, "init", str(folder), package=package)
    disable_update_checks(folder)
    with (folder / "group_data/all.py").open("a") as file:
        file.write(settings)
    run_webha(folder, "deploy", "-y", package=package)
    wait_for_healthy_cluster()


@contextmanager
def assert_visitors_notice_nothing() -> Iterator[None]:
    """Read, write, use sessions and download during the block. No request may fail, and no write may be lost."""
    install_page(DOCROOT, "member.php", MEMBER_PAGE)
    lab("run", "curl", "-sf", f"http://{VIP}/member.php?begin")
    site = Site(5, folder=f"{DOCROOT}/{UPLOADS}/probe")
    site.prepare()
    visitor.connect_guest()
    try:
        with (
            site.client() as requests,
            Client(path="/member.php") as member,
            Client(path=f"/{UPLOADS}/new.txt", curl_options="--location") as reader,
        ):
            yield
    finally:
        visitor.remove_guest()

    print(f"{len(requests)} probes, {member.sent} pages with a session, {reader.sent} downloads")
    rows = on("nodoha2", f"mariadb -NBe 'SELECT number FROM webha_faults.{site.table}'")
    assert site.acknowledged <= set(map(int, rows.split()))
    assert [request for request in requests if not request.good] == []
    assert (member.statuses, reader.statuses) == ({"200"}, {"200"})
    assert on("nodoha", f"wc -c < {DOCROOT}/{UPLOADS}/visits.txt") == str(member.sent + 1)
    site.clear()
    on("nodoha", f"rm {DOCROOT}/member.php")


def test_only_site_gets_its_account_without_a_failed_request_or_a_lost_write(
    machines: Machines, tmp_path: Path
) -> None:
    folder = tmp_path / "cluster"
    deploy_release(machines, install_release(MINIMUM_COMMIT, tmp_path), folder)

    run_webha(folder, "refresh")
    assert "still runs as Apache's user: run webha deploy first" in run_webha(folder, "update", "-y", exit_code=3)
    run_webha(folder, "backup", "-y")
    with assert_visitors_notice_nothing():
        run_webha(folder, "deploy", "-y")

    assert on("nodoha", f"stat -c %U {DOCROOT}/{UPLOADS}/new.txt") == SITE_USER
    assert "Done: nothing changed" in run_webha(folder, "deploy", "-y")
    run_webha(folder, "status")
