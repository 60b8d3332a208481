"""The first deploy on bare nodes: step by step on one Debian release, and in one run on the other.

The other tests start from the resulting cluster.
"""

from pathlib import Path

import pytest

from tests.faults.node_commands import detect_failover_profile
from tests.lab.nodes import (
    DOCROOT,
    STEPS,
    converge,
    everywhere,
    expect_refusal,
    on,
    run_interactively,
    wait_for_healthy_cluster,
)
from tests.lab.standin import write
from tests.lab.states import DEPLOYED, Machines
from webha.machine.facts import POLICY_RC_FILE
from webha.settings.schema import Settings
from webha_node.site.layout import LOCAL_RELEASES_DIR

pytestmark = [pytest.mark.needs("bare"), pytest.mark.core]
PACEMAKER_LOG_COMMAND = "journalctl -q _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID pacemaker)"


def test_first_deploy_turns_three_bare_machines_into_a_healthy_cluster(machines: Machines, tmp_path: Path) -> None:
    machines.install_pacemaker_on_one_node()
    if machines.suite == "trixie":
        drupal = STEPS.index("drupal")
        for step in STEPS[:drupal]:
            converge(f"tasks/{step}.py")
        assert_full_disk_leaves_no_partial_release(write(tmp_path / "release.tar"))
        for step in STEPS[drupal:]:
            converge(f"tasks/{step}.py")
    else:
        output = run_interactively("deploy.py")
        assert "Galera: packages" in output.partition("Detected changes")[2].partition("Beginning operation run")[0]
    wait_for_healthy_cluster()
    log = "".join(everywhere(PACEMAKER_LOG_COMMAND).values())
    assert "Calculated transition" in log
    assert "Configuration errors" not in log
    assert "(with errors)" not in log
    assert on("nodoha2", f"ls -d {POLICY_RC_FILE} 2>/dev/null || :") == "", "apt's run left something"
    for kind in ("cli", "fpm"):  # PHP was installed after its extensions
        assert on("nodoha2", f"cd /etc/php/*/{kind}/conf.d; ls *-gd.ini *-pdo_mysql.ini *-dom.ini | wc -l") == "3"
    if machines.suite == "trixie":
        rerun = converge("deploy.py")
        assert rerun.converged, rerun.changed
    assert detect_failover_profile() == Settings.failover
    machines.state = DEPLOYED
    machines.save_cluster()


def assert_full_disk_leaves_no_partial_release(release: Path) -> None:
    """The tiny files pass the free space check, but the file system runs out of inodes."""
    on(
        "nodoha",
        f"mkdir -p {LOCAL_RELEASES_DIR} && mount -t tmpfs -o size=64m,nr_inodes=100 tmpfs {LOCAL_RELEASES_DIR}",
    )
    try:
        output = expect_refusal("tasks/drupal.py", "--data", f"drupal_archive={release}")
        # A timer may create the web root's link, its brick root and its compressed roots there at any moment.
        timer_files = "[.]lock|[.]brick-roots|[.]compressed-(checked|ready)|[.]?www(-brick|-br|-gzip)?"
        leftovers = on("nodoha", f"ls -A {LOCAL_RELEASES_DIR} | grep -vxE '{timer_files}' || true")
    finally:
        on("nodoha", f"umount {LOCAL_RELEASES_DIR}")
    assert f"release could not be unpacked in {LOCAL_RELEASES_DIR}: No space left on device" in output
    assert leftovers == "", "something is left on the node"
    assert on("nodoha2", f"ls {DOCROOT}") == "", "something is left on the volume"
    assert on("nodoha", "find /var/tmp -path '/var/tmp/webha*' ! -name 'webha-upload.*'") == "", (
        "the archive is left on the node"
    )
