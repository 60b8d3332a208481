"""The first run, on bare nodes: step by step on one Debian, all at once on the other.

The other tests begin with what it leaves.
"""

from pathlib import Path

import pytest

from lab.patience import is_cpu_starved
from tests.lab.nodes import DOCROOT, STEPS, agree, converge, everywhere, on, refused, whole
from tests.lab.standin import write
from tests.lab.states import DEPLOYED, Machines
from webha.machine.facts import POLICY_RC_FILE
from webha_node.site.layout import LOCAL_RELEASES_DIR

pytestmark = [pytest.mark.needs("bare"), pytest.mark.core]
PACEMAKER_LOG_COMMAND = "journalctl -q _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID pacemaker)"


def test_first_deploy_turns_three_bare_machines_into_a_healthy_cluster(
    machines: Machines, tmp_path: Path, pytestconfig: pytest.Config
) -> None:
    machines.install_pacemaker_on_one()
    if machines.suite == "trixie" and is_cpu_starved() and pytestconfig.getoption("--until"):  # tests/run.py says so
        converge("deploy.py")
    elif machines.suite == "trixie":
        drupal = STEPS.index("drupal")
        for step in STEPS[:drupal]:
            converge(f"tasks/{step}.py")
        a_disk_that_fills_up_leaves_nothing(write(tmp_path / "release.tar"))
        for step in STEPS[drupal:]:
            converge(f"tasks/{step}.py")
    else:
        said = agree("deploy.py")
        assert "Galera: packages" in said.partition("Detected changes")[2].partition("Beginning operation run")[0]
    whole()
    log = "".join(everywhere(PACEMAKER_LOG_COMMAND).values())
    assert "Calculated transition" in log
    assert "Configuration errors" not in log
    assert "(with errors)" not in log
    assert on("nodoha2", f"ls -d {POLICY_RC_FILE} 2>/dev/null || :") == "", "apt's run left something"
    for kind in ("cli", "fpm"):  # PHP came after its extensions
        assert on("nodoha2", f"cd /etc/php/*/{kind}/conf.d; ls *-gd.ini *-pdo_mysql.ini *-dom.ini | wc -l") == "3"
    machines.now = DEPLOYED
    if not is_cpu_starved():  # there the core alone runs, which needs no save
        machines.keep()


def a_disk_that_fills_up_leaves_nothing(release: Path) -> None:
    """Files of no size pass the look at the free space; the file system has no room for so many of them."""
    on(
        "nodoha",
        f"mkdir -p {LOCAL_RELEASES_DIR} && mount -t tmpfs -o size=64m,nr_inodes=100 tmpfs {LOCAL_RELEASES_DIR}",
    )
    try:
        said = refused("tasks/drupal.py", "--data", f"drupal_archive={release}")
        # The web root's link is made there by a timer, whenever its time comes.
        left = on("nodoha", f"ls -A {LOCAL_RELEASES_DIR} | grep -vxE '[.]lock|[.]?www' || true")
    finally:
        on("nodoha", f"umount {LOCAL_RELEASES_DIR}")
    assert f"the release could not be unpacked in {LOCAL_RELEASES_DIR}: No space left on device" in said
    assert left == "", "something is left on the node"
    assert on("nodoha2", f"ls {DOCROOT}") == "", "something is left on the volume"
    assert on("nodoha", "ls -A /var/tmp | grep ^webha || true") == "", "the archive is left on the node"
