"""A lost folder, and then lost nodes, from a control machine without Linux's tools. The tests build on each other."""

import json
import shutil
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from lab import access
from tests.faults.restore_points import TARGET
from tests.lab import nodes
from tests.lab.nodes import ADDRESSES, ROOT, everywhere, on, run_on_hub
from tests.lab.states import Machines
from tests.lab.test_several_sites import HOSTS, PAGES, read_site, read_words, request
from tests.portable import build_portable_environment
from webha.deployment.node_files import RECORD_PATHS

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
WEBHOOK = "http://127.0.0.1:9/s3cret"


def run_webha(folder: Path, *arguments: str, exit_code: int = 0) -> str:
    variables = [f"{name}={value}" for name, value in build_portable_environment(folder.with_name("bin")).items()]
    folder.mkdir(exist_ok=True)
    command = ("env", *variables, sys.executable, "-m", "webha", *arguments)
    result = run_on_hub(command, folder, access.build_environment())
    print(f"$ webha {' '.join(arguments)}\n{result.stdout}")
    assert (result.returncode, "Traceback" in result.stdout) == (exit_code, False), result.stdout
    return result.stdout


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory, machines: Machines) -> Iterator[Path]:
    """Deploy a second site and backups from files that are then lost, and return the place for a new folder."""
    lost = tmp_path_factory.mktemp("lost")
    (shutil.copytree(PAGES, lost / "shop") / "version.txt").write_text("1")
    (lost / "shop/slow.php").write_text("<?php usleep(700000);")
    (lost / "rules.conf").write_text("Redirect gone /old\n")
    shop = {
        "app": "php",
        "server_name": HOSTS["shop"],
        "site_source": f"{lost}/shop",
        "apache_rules": f"{lost}/rules.conf",
    }
    settings = {"further_sites": json.dumps({"shop": shop}), "backup_target": TARGET, "alert_url": WEBHOOK}
    on("nodoha", f"rm -rf {TARGET} {nodes.DOCROOT}/.webha-backup; mkdir {TARGET}")
    nodes.converge("deploy.py", *(f"--data={key}={value}" for key, value in settings.items()))
    read_site("shop", write="kept")
    shutil.rmtree(lost)
    yield tmp_path_factory.mktemp("laptop") / "cluster"
    machines.state = None  # no other module expects a second site
    on("nodoha", f"rm -rf {TARGET}")


@pytest.mark.usefixtures("folder")
def test_every_node_has_the_same_record_for_root_only() -> None:
    (record,) = set(everywhere(f"cat {RECORD_PATHS[-1]}").values())
    assert (TARGET in record, "s3cret" in record) == (True, False)
    assert set(everywhere(f"stat -c '%a %U' {' '.join(RECORD_PATHS)} | sort -u").values()) == {"600 root"}


def test_folder_from_a_node_is_written_only_once_confirmed_and_its_deploy_changes_nothing(folder: Path) -> None:
    pull = ("pull", "--from", ADDRESSES["nodoha3"])
    assert "site_source = " in run_webha(folder, *pull, exit_code=3)
    assert list(folder.iterdir()) == []
    assert "rotate --part ca" in run_webha(folder, *pull, "-y")
    output = run_webha(folder, "deploy", "-y")
    assert ("Done: nothing changed" in output, "that change" in output) == (True, False)
    run_webha(folder, "backup", "-y")


@pytest.mark.long
def test_node_is_replaced_without_the_cas_key_and_gets_the_record(folder: Path) -> None:
    nodes.lab("renew", "nodoha2")
    nodes.wait_until(lambda: "Disconnected" in on("nodoha", "gluster pool list"), 60, "the loss is noticed")
    assert "no certificates of their own" in run_webha(folder, "replace", "nodoha2", "-y")
    assert len(set(everywhere(f"cat {' '.join(RECORD_PATHS)}").values())) == 1


@pytest.mark.long
def test_new_ca_without_the_old_key_fails_no_request_and_locks_the_old_folder_out(folder: Path) -> None:
    statuses = []
    with ThreadPoolExecutor() as pool:
        rotation = pool.submit(run_webha, folder, "rotate", "--part", "ca", "-y")
        while not rotation.done():  # a slow page is almost always running when the address moves
            statuses.append(request("shop", "slow.php")[0])
    rotation.result()
    assert set(statuses) == {200}
    assert "Done: nothing changed" in run_webha(folder, "deploy", "-y")
    revert = "revert=alert_url,backup_target,further_sites/shop"
    refusal = nodes.expect_refusal("deploy.py", "--data", revert, "--data", "further_sites={}")
    assert "not the ones that the nodes use: ca.pem" in refusal


@pytest.mark.long
def test_all_sites_return_with_only_the_repository_its_password_and_new_machines(
    folder: Path, machines: Machines
) -> None:
    machines.state = None  # the new cluster has other secrets than the tests' own
    nodes.lab("reset")
    shutil.rmtree(folder)
    (folder / "secrets").mkdir(parents=True)
    shutil.copy(ROOT / "secrets/backup_password", folder / "secrets")
    new_nodes = [f"--node={name}={address}" for name, address in ADDRESSES.items()]
    assert "Set alert_url again" in run_webha(folder, "pull", "--backup-target", TARGET, *new_nodes, "-y")
    run_webha(folder, "restore", "-y")
    assert (request("main")[0], read_words("shop"), request("shop", "old")[0]) == (200, ["kept"], 410)
    assert (folder / "secrets/drupal_hash_salt").read_text() == (ROOT / "secrets/drupal_hash_salt").read_text()
    assert "Done: nothing changed" in run_webha(folder, "deploy", "-y")
