"""Reboots, crashed or late daemons, and the reset of a single layer."""

import time

import pytest

from tests.lab.nodes import DOCROOT, VIP, converge, everywhere, lab, on, page, wait_for_healthy_cluster, wait_until

SHOW_VIP = f"ip -4 -o address show to {VIP}/32"


@pytest.mark.needs("deployed")
class TestReboot:
    @pytest.mark.parametrize("name", ["nodoha", pytest.param("nodoha2", marks=pytest.mark.long)])
    def test_rebooted_node_rejoins_the_cluster_automatically_with_its_firewall(self, name: str) -> None:
        wait_for_healthy_cluster()
        boot_id = on(name, "cat /proc/sys/kernel/random/boot_id")
        lab("ssh", name, "systemctl reboot", check=False)
        time.sleep(3)
        seconds = wait_for_healthy_cluster()
        assert on(name, "cat /proc/sys/kernel/random/boot_id") != boot_id
        assert "table inet webha" in on(name, "nft list tables")
        print(f"{name}: whole {seconds:.0f} s after its reboot")

    @pytest.mark.any_release
    def test_docroot_is_remounted_automatically_when_glusterd_starts_late(self) -> None:
        on("nodoha3", f"systemctl stop glusterd; umount -l {DOCROOT}; systemctl reset-failed || true")
        time.sleep(12)
        assert on("nodoha3", f"findmnt -n -o FSTYPE --mountpoint {DOCROOT} || true") == ""
        on("nodoha3", "systemctl start glusterd")
        wait_for_healthy_cluster(60)

    @pytest.mark.any_release
    def test_killed_gluster_mount_client_is_restarted_automatically(self) -> None:
        on("nodoha3", "pkill -KILL -f 'glusterfs.*fs_ha.*drupal'")
        time.sleep(1)
        wait_for_healthy_cluster(60)

    def test_mariadb_starts_at_the_first_attempt_after_an_interrupted_start_has_left_a_blank_tc_log(self) -> None:
        wait_for_healthy_cluster()
        since = on("nodoha3", "date +%s")
        on("nodoha3", "systemctl stop mariadb && runuser -u mysql -- truncate -s 12288 /var/lib/mysql/tc.log")
        assert on("nodoha3", "systemctl start mariadb && echo started") == "started"
        assert "removed 'tc.log'" in on("nodoha3", f"journalctl --sync; journalctl --since @{since} --grep tc.log")
        wait_for_healthy_cluster()

    @pytest.mark.long
    def test_crashed_mariadb_that_cannot_reach_its_galera_peers_is_restarted_after_a_minute(self) -> None:
        wait_for_healthy_cluster()
        since = on("nodoha3", "date +%s")
        rules = "type filter hook output priority -10; tcp dport 4567 drop; tcp sport 4567 drop;"
        on("nodoha3", f"echo 'table inet no_galera {{ chain output {{ {rules} }}; }}' | nft -f -")
        try:
            on("nodoha3", "pkill -KILL -x mariadbd")
            journal = f"journalctl -u webha-galera-keeper --since @{since}"
            wait_until(lambda: "a minute without a connection" in on("nodoha3", journal), 120, "the keeper's restart")
        finally:
            on("nodoha3", "nft delete table inet no_galera")
        wait_for_healthy_cluster(180)


@pytest.mark.needs("deployed")
@pytest.mark.long
class TestOneLayer:
    def test_virtual_ip_layer_alone_can_be_reset_and_deployed_again(self) -> None:
        """Corosync is first killed on the active node, so that Pacemaker stops a resource that it did not start."""
        active = next(name for name, output in everywhere(SHOW_VIP).items() if output)
        on(active, "pkill -KILL -x corosync")
        wait_for_healthy_cluster(60)
        assert "<title>" in page()
        converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=vip")
        assert "HA_VIP" not in on("nodoha", "crm configure show")
        assert "<title>" not in page()
        assert set(everywhere(SHOW_VIP).values()) == {""}
        assert converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=vip").converged
        converge("tasks/vip.py")
        wait_for_healthy_cluster(30)
