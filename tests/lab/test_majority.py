"""The sites' commands and a deploy work while the first node is down, and that node serves nothing that is outdated.

The tests build on each other.
"""

import json
import os
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.faults.cluster_folder import Command
from tests.lab import nodes
from tests.lab.hosted_sites import CONFIRM, HostedSites, sites
from tests.lab.test_power_cuts import FOLDER
from tests.lab.test_safe_updates import PLUGIN, SHOP, code, update_shop
from webha_node.site.webroot import get_document_root
from webha_node.system.sites import get_site_root

__all__ = ["code", "sites"]

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long]
DOWN, RUNNING = "nodoha", "nodoha2"
SERVED_PLUGIN = get_document_root(get_site_root(nodes.DOCROOT, "shop")) / PLUGIN
MEMORY = ("--data", f"php_settings={json.dumps({'memory_limit': '333M'})}")


def list_bans() -> list[str]:
    return sorted(nodes.on(RUNNING, "cibadmin -Q -o constraints | grep -oP 'webha-behind\\.\\K[\\w.]+' || :").split())


def switch_off(node: str = DOWN) -> None:
    nodes.lab("cut", node)
    others = set(nodes.ADDRESSES) - {node}
    is_lost = "gluster pool list | grep -c Disconnected || :"
    nodes.wait_until(lambda: {nodes.on(name, is_lost) for name in others} == {"1"}, 90, "it is noticed")
    nodes.wait_until(lambda: "<title>" in nodes.page(), 60, "the site is served")


def switch_on(node: str = DOWN) -> None:
    nodes.lab("boot", node)
    nodes.wait_for_healthy_cluster(400)


@pytest.fixture
def node_down(code: Path) -> Iterator[None]:  # noqa: ARG001 (it is copied from that node)
    switch_off()
    yield
    switch_on()


@pytest.mark.usefixtures("node_down")
def test_node_that_has_missed_only_releases_and_data_catches_up_by_itself(
    sites: HostedSites, code: Path, tmp_path: Path
) -> None:
    update_shop(sites, code, "// the hotfix")
    sites.run("copy", "main", "test", "--no-before")
    sites.run("promote", "test", "main")
    sites.run("export", *SHOP, "--to", str(tmp_path / "export"))
    (dump,) = tmp_path.rglob("*.sql*")
    sites.run("import", *SHOP, "--database", str(dump), "--replace", "--live", *CONFIRM)
    assert list_bans() == [f"release.{DOWN}"]
    nodes.lab("boot", DOWN)
    nodes.wait_until(lambda: not list_bans(), 400, "the node lifts its ban")
    assert "the hotfix" in nodes.on(DOWN, f"cat {SERVED_PLUGIN}")


def test_deploy_without_a_node_refuses_to_restart_mariadb_and_keeps_that_node_out_until_the_next_deploy(
    sites: HostedSites,
) -> None:
    switch_off()
    try:
        refusal = sites.run("deploy", "--data", "wsrep_slave_threads=7", code=3)
        assert f"wsrep_slave_threads changes MariaDB, which is not safe without {DOWN}" in refusal
        assert f"When {DOWN} is back, run webha deploy" in sites.run("deploy", *MEMORY)
        assert nodes.on(RUNNING, "grep -rl 333M /etc/webha /etc/php || :")
    finally:
        switch_on()
    assert list_bans() == [f"settings.{DOWN}"]
    assert "it was down when the settings changed: run webha deploy" in " ".join(sites.run("status", code=1).split())
    nodes.on(RUNNING, f"crm_attribute -N {DOWN} -n webha-ready -l reboot -v 5000; crm_resource --wait")
    assert nodes.find_active_node() != DOWN
    switch_off("nodoha3")  # the deploy that lets a node serve again does not need all others either
    try:
        sites.run("deploy", *MEMORY)
        assert list_bans() == ["settings.nodoha3"]
    finally:
        switch_on("nodoha3")
    sites.run("deploy", *MEMORY)
    assert list_bans() == []
    assert nodes.on(DOWN, "grep -rl 333M /etc/webha /etc/php || :")


def test_node_that_has_missed_a_cleaning_rejects_the_old_password_and_stays_out_until_the_next_one(
    sites: HostedSites,
) -> None:
    old_password = sites.read_secret("drupal_db_password", "shop")
    switch_off()
    try:
        assert f"When {DOWN} is back, run webha clean" in sites.run("clean", *SHOP, *CONFIRM)
    finally:
        switch_on()
    login = f"MYSQL_PWD={old_password} mariadb -u site_shop -e 'SELECT 1' 2>&1 || :"
    assert "Access denied" in nodes.on(DOWN, login)
    sites.run("deploy")
    assert list_bans() == [f"clean_shop.{DOWN}"]
    sites.run("clean", *SHOP, *CONFIRM)
    assert list_bans() == []


@pytest.fixture
def start_elsewhere(sites: HostedSites, tmp_path: Path) -> Callable[..., Command]:
    """Return a function that starts a command as on a second control machine, with its own folder and host name."""
    folder = tmp_path / "second"
    folder.mkdir()
    names = ("config.py", "deploy.py", "inventory.py", "group_data", "secrets", "tasks")
    subprocess.run(["cp", "-a", *names, folder], cwd=sites.folder.path, check=True)
    rename_host = ("unshare", "--uts", "sh", "-c", 'hostname laptop && exec "$@"', "sh")
    return lambda *arguments: Command(folder, *rename_host, "webha", *arguments, *sites.options, "-y")


@pytest.mark.usefixtures("node_down")
def test_two_control_machines_that_start_together_without_a_node_never_both_hold_the_lock(
    sites: HostedSites, start_elsewhere: Callable[..., Command]
) -> None:
    backup = ("backup", *SHOP)
    outcomes = []
    for _ in range(3):
        commands = sites.folder.start(*backup, *sites.options), start_elsewhere(*backup)
        outcomes.append(sorted(command.finish() for command in commands))
    assert [0, 3] in outcomes
    assert all(codes in ([0, 3], [3, 3]) for codes in outcomes), outcomes  # each may have locked one node
    assert not nodes.on(RUNNING, "ls /var/lib/webha/lock 2>/dev/null || :")


def test_node_that_returns_during_a_command_cannot_serve_and_gives_a_second_run_no_way_past_the_lock(
    sites: HostedSites, code: Path, start_elsewhere: Callable[..., Command]
) -> None:
    switch_off()
    (code / PLUGIN).write_text("<?php // the second fix\n")
    first = sites.folder.start("update", *SHOP, "--site-source", str(code), *sites.options)
    try:
        nodes.wait_until(lambda: f"run.{DOWN}" in list_bans(), 300, "the update has begun", 0.2)
        os.killpg(first.process.pid, signal.SIGSTOP)
        switch_on()
        second = start_elsewhere("rollback", *SHOP)
        assert (second.finish(), "holds the cluster's lock" in second.output) == (3, True), second.output
        assert list_bans() == [f"release.{DOWN}", f"run.{DOWN}"]
    finally:
        os.killpg(first.process.pid, signal.SIGCONT)
    assert first.finish() == 0, first.output[-3000:]
    nodes.wait_until(lambda: not list_bans(), 120, "the node lifts its ban")
    assert "the second fix" in nodes.on(DOWN, f"cat {SERVED_PLUGIN}")
