"""Resetting the cluster, and deploys that are interrupted. These tests run last."""

import os
import re
import signal
import time

import pytest

from lab.patience import scale_timeout
from tests.lab.nodes import (
    DOCROOT,
    converge,
    everywhere,
    lab,
    list_node_files,
    on,
    start,
    wait_for_deploy_lock,
    wait_for_healthy_cluster,
)
from tests.lab.states import CLUSTER, Machines
from webha.backup.local_points import KEPT_DIR

pytestmark = [pytest.mark.needs("cluster"), pytest.mark.spoils]


def list_unowned_paths(name: str, paths: set[str]) -> list[str]:
    """Return the paths that belong to no installed package and were not written by dpkg or its helpers."""
    ignored = (
        "/var/log/",
        "/var/lib/ucf/",
        "/var/cache/debconf/",
        "/var/cache/ldconfig/",
        "/etc/inputrc",
        "/lost+found",  # mkfs creates it when a test gives the node its own disk
        "/root/",  # crm stores its command history here
        "/etc/systemd/system/multi-user.target.wants/e2scrub",
        "/etc/systemd/system/timers.target.wants/e2scrub",
    )
    # With a merged /usr, a package's file list may still say /lib.
    owned = set(on(name, "cat /var/lib/dpkg/info/*.list").split("\n"))
    return sorted(
        path for path in paths if not path.startswith(ignored) and not {path, path.removeprefix("/usr")} & owned
    )


class TestResetAndInterruptedDeploys:
    @pytest.mark.core
    @pytest.mark.any_release
    @pytest.mark.needs("deployed")  # other modules leave a cluster without the repository that a reset saves to
    def test_reset_removes_everything_deployed_and_keeps_the_administrators_files_and_packages(
        self, machines: Machines
    ) -> None:
        """nodoha2 had Pacemaker before the deploy, and has since got an unmanaged virtual host and drop-in."""
        bare = machines.list_bare_files()
        unmanaged_files = (
            "/etc/apache2/sites-available/intranet.conf",
            "/etc/systemd/system/mariadb.service.d/limits.conf",
        )
        on("nodoha2", "; ".join(f"echo '# theirs' > {path}" for path in unmanaged_files))
        machines.state = None  # no cluster remains for later tests
        assert "The erased data is saved" in converge("tasks/reset.py", "--data", "confirm=hacloud").text
        assert set(everywhere(f"ls {KEPT_DIR}/*/config | wc -l; rm -r {KEPT_DIR}").values()) == {"1"}
        kept = on("nodoha2", f"cat {' '.join(unmanaged_files)}; dpkg-query -W -f='${{Status}}' pacemaker")
        assert kept == "# theirs\n# theirs\ninstall ok installed"
        on("nodoha2", f"rm -r /etc/apache2 {unmanaged_files[1]}; rmdir $(dirname {unmanaged_files[1]})")
        list_leftovers = (
            "dpkg-query -W -f='${db:Status-Abbrev} ${Package}\\n' | grep -E "
            "'mariadb|galera|corosync|pacemaker|gluster|apache2|php|haproxy' || true;"
            f"ls -d /etc/mysql /var/lib/mysql /etc/corosync /var/lib/pacemaker /var/lib/glusterd /gluster {DOCROOT} "
            "/etc/apache2 2>/dev/null || true;"
            "ls -d /etc/php /var/lib/apache2 /var/log/mysql /usr/local/lib/webha /etc/webha /var/lib/webha "
            "2>/dev/null || true;"
            "grep -rl pyinfra-webha /etc || true; systemctl --failed --no-legend"
        )
        leftovers = everywhere(list_leftovers)
        assert not re.search("mariadb|galera|gluster|apache2|php|haproxy|mysql|webha|failed", leftovers.pop("nodoha2"))
        assert set(leftovers.values()) == {""}, leftovers
        files_after = list_node_files()
        for name in leftovers:
            assert list_unowned_paths(name, files_after[name] - bare[name]) == [], name
        rerun = converge("tasks/reset.py", "--data", "confirm=hacloud")
        assert rerun.converged, rerun.changed

    @pytest.mark.long
    @pytest.mark.needs("bare")
    def test_first_deploy_that_is_killed_twice_is_completed_by_the_next_run(self, machines: Machines) -> None:
        """Processes that a killed run leaves on the nodes keep running. Their work must not be done twice."""
        takeover = ("--data", "takeover=True")  # each is killed while it holds the lock
        for seconds in (12, 40):
            run = start("deploy.py", "-y", *takeover)
            time.sleep(seconds)
            os.killpg(run.pid, signal.SIGKILL)
            run.communicate()
        converge("deploy.py", *takeover)
        rerun = converge("deploy.py")
        assert rerun.converged, rerun.changed
        wait_for_healthy_cluster()
        machines.state = CLUSTER

    @pytest.mark.long
    def test_deploy_fails_and_names_the_node_that_loses_power_during_the_run(self) -> None:
        run = start("deploy.py", "-y")
        wait_for_deploy_lock()
        os.killpg(run.pid, signal.SIGSTOP)  # a deploy that changes nothing could end before the cut
        lab("cut", "nodoha3")
        os.killpg(run.pid, signal.SIGCONT)
        _, output = run.communicate(timeout=scale_timeout(90))
        assert run.returncode == 1
        assert "nodoha3" in output
        lab("boot", "nodoha3")
        wait_for_healthy_cluster(180)
        rerun = converge("deploy.py")
        assert rerun.converged, rerun.changed
