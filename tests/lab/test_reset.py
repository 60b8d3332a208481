"""The cluster's end, after all else: reset, then runs that are killed on the way from bare nodes."""

import os
import re
import signal
import time

import pytest

from lab.patience import scale_timeout
from tests.lab.nodes import DOCROOT, converge, everywhere, lab, listing, on, start, whole
from tests.lab.states import CLUSTER, Machines

pytestmark = [pytest.mark.needs("cluster"), pytest.mark.spoils]


def of_nobody(name: str, paths: set[str]) -> list[str]:
    """Return those of the paths that neither a package which is still installed owns nor dpkg and its helpers wrote
    themselves.
    """
    kept = (
        "/var/log/",
        "/var/lib/ucf/",
        "/var/cache/debconf/",
        "/var/cache/ldconfig/",
        "/etc/inputrc",
        "/root/",  # where crm keeps the history of who typed it
        "/etc/systemd/system/multi-user.target.wants/e2scrub",
        "/etc/systemd/system/timers.target.wants/e2scrub",
    )
    # A folder that /usr has taken over is still /lib in a package's list.
    owned = set(on(name, "cat /var/lib/dpkg/info/*.list").split("\n"))
    return sorted(path for path in paths if not path.startswith(kept) and not {path, path.removeprefix("/usr")} & owned)


class TestFromBareAgain:
    @pytest.mark.core
    @pytest.mark.any_release
    def test_reset_removes_everything_deployed_and_keeps_the_administrators_files_and_packages(
        self, machines: Machines
    ) -> None:
        """nodoha2 had Pacemaker before us, and has a vhost and a drop-in of its administrator's since."""
        bare = machines.bare_files()
        theirs = "/etc/apache2/sites-available/intranet.conf", "/etc/systemd/system/mariadb.service.d/limits.conf"
        on("nodoha2", "; ".join(f"echo '# theirs' > {path}" for path in theirs))
        machines.now = None  # no cluster is left for a test that would take any
        converge("tasks/reset.py", "--data", "confirm=hacloud")
        kept = on("nodoha2", f"cat {' '.join(theirs)}; dpkg-query -W -f='${{Status}}' pacemaker")
        assert kept == "# theirs\n# theirs\ninstall ok installed"
        on("nodoha2", f"rm -r /etc/apache2 {theirs[1]}; rmdir $(dirname {theirs[1]})")
        look = (
            "dpkg-query -W -f='${db:Status-Abbrev} ${Package}\\n' | grep -E "
            "'mariadb|galera|corosync|pacemaker|gluster|apache2|php' || true;"
            f"ls -d /etc/mysql /var/lib/mysql /etc/corosync /var/lib/pacemaker /var/lib/glusterd /gluster {DOCROOT} "
            "/etc/apache2 2>/dev/null || true;"
            "ls -d /etc/php /var/lib/apache2 /var/log/mysql /usr/local/lib/webha /etc/webha /var/lib/webha "
            "2>/dev/null || true;"
            "grep -rl pyinfra-webha /etc || true; systemctl --failed --no-legend"
        )
        left = everywhere(look)
        assert not re.search("mariadb|galera|gluster|apache2|php|mysql|webha|failed", left.pop("nodoha2"))
        assert set(left.values()) == {""}, left
        now = listing()
        for name in left:
            assert of_nobody(name, now[name] - bare[name]) == [], name
        again = converge("tasks/reset.py", "--data", "confirm=hacloud")
        assert again.converged, again.changed

    @pytest.mark.long
    @pytest.mark.needs("bare")
    def test_first_deploy_that_is_killed_twice_is_completed_by_the_next_run(self, machines: Machines) -> None:
        """The processes that a killed run leaves on the nodes go on meanwhile; what they do is not done twice."""
        dead = ("--data", "takeover=True")  # each is killed while it holds the lock
        for seconds in (12, 40):
            run = start("deploy.py", "-y", *dead)
            time.sleep(seconds)
            os.killpg(run.pid, signal.SIGKILL)
            run.communicate()
        converge("deploy.py", *dead)
        again = converge("deploy.py")
        assert again.converged, again.changed
        whole()
        machines.now = CLUSTER

    @pytest.mark.long
    def test_deploy_fails_and_names_the_node_that_loses_power_during_the_run(self) -> None:
        run = start("deploy.py", "-y")
        time.sleep(6)
        lab("cut", "nodoha3")
        _, said = run.communicate(timeout=scale_timeout(90))
        assert run.returncode == 1
        assert "nodoha3" in said
        lab("boot", "nodoha3")
        whole(180)
        again = converge("deploy.py")
        assert again.converged, again.changed
