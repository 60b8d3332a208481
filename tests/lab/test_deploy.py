"""The deployed cluster: each node's state, idempotent reruns, and settings that change only what depends on them."""

import shlex

import pytest
from testinfra.host import Host

from tests.lab import nodes
from tests.lab.nodes import (
    ADDRESSES,
    DOCROOT,
    MOUNT,
    SITE_USER,
    STEPS,
    VIP,
    converge,
    everywhere,
    lab,
    on,
    page,
    pyinfra,
    wait_until,
)
from webha.settings.schema import Settings

pytestmark = pytest.mark.needs("deployed")
UNITS = (
    *("mariadb", "corosync", "pacemaker", "glusterd", MOUNT, (
"webha-docroot.timer"
), "webha-cron.timer", "webha-firewall"),
    *("webha-ready", "webha-guard", "webha-handover", "webha-galera-keeper", "webha-aside", "webha-watch"),
    *("webha-proxy", "webha-backup.timer", "webha-drill.timer"),
)  # fmt: skip


@pytest.mark.core
class TestEveryNode:
    def test_all_cluster_systemd_units_are_active_and_enabled_at_boot(self, node: Host) -> None:
        units = " ".join(UNITS)
        assert node.check_output(f"systemctl is-active {units}").split() == ["active"] * len(UNITS)
        assert node.check_output(f"systemctl is-enabled {units}").split() == ["enabled"] * len(UNITS)

    def test_apache_is_run_by_pacemaker_and_not_by_its_systemd_unit(self, node: Host) -> None:
        shown = node.check_output("systemctl show -p Type,ActiveState,SubState apache2.service").splitlines()
        assert set(shown) == {"Type=oneshot", "ActiveState=active", "SubState=exited"}
        assert "pacemaker.service" in node.check_output("cat /proc/$(cat /run/apache2/apache2.pid)/cgroup")

    def test_node_is_a_synced_member_of_a_three_node_galera_cluster(self, node: Host) -> None:
        rows = dict(
            line.split("\t")
            for line in node.check_output("mariadb -NBe \"SHOW STATUS LIKE 'wsrep_%'\"").splitlines()
            if line.count("\t") == 1
        )
        assert rows["wsrep_cluster_size"] == "3"
        assert rows["wsrep_local_state_comment"] == "Synced"
        assert rows["wsrep_cluster_status"] == "Primary"

    def test_pacemaker_shows_all_three_nodes_online(self, node: Host) -> None:
        assert "Online: [ nodoha nodoha2 nodoha3 ]" in node.check_output("crm_mon -1")

    def test_replicated_gluster_volume_is_fuse_mounted_at_the_docroot(self, node: Host) -> None:
        mount = node.mount_point(DOCROOT)
        assert mount.exists
        assert mount.filesystem == "fuse.glusterfs"
        assert "Number of Bricks: 1 x 3 = 3" in node.check_output("gluster volume info fs_ha")

    def test_docroot_mount_point_is_not_writable_while_the_volume_is_unmounted(self, node: Host) -> None:
        result = node.run(f"unshare -m sh -c 'mount --make-rprivate / && umount {DOCROOT} && touch {DOCROOT}/stray'")
        assert result.rc != 0
        assert "not permitted" in result.stderr

    def test_every_node_name_resolves_to_its_cluster_address(self, node: Host) -> None:
        for name, address in ADDRESSES.items():
            assert node.check_output(f"getent ahostsv4 {name} | cut -d' ' -f1 | sort -u") == address

    def test_corosync_traffic_is_encrypted_with_a_key_that_only_root_can_read(self, node: Host) -> None:
        key = node.file("/etc/corosync/authkey")
        assert (key.mode, key.user, key.size) == (0o400, "root", 256)
        assert "crypto_cipher: aes256" in node.file("/etc/corosync/corosync.conf").content_string

    def test_site_user_can_write_uploads_but_not_code_or_settings(self, node: Host) -> None:
        def as_site(command: str) -> int:
            return int(node.run(f"runuser -u {SITE_USER} -- {command}").rc)

        assert as_site(f"test -w {DOCROOT}/index.php") != 0
        assert as_site(f"touch {DOCROOT}/core/x") != 0
        assert as_site(f"test -w {DOCROOT}/sites/default/settings.php") != 0
        assert as_site(f"test -r {DOCROOT}/sites/default/settings.php") == 0
        assert as_site(f"test -w {DOCROOT}/sites/default/files") == 0
        settings = node.file(f"{DOCROOT}/sites/default/settings.php")
        assert (settings.mode, settings.user, settings.group) == (0o440, "root", SITE_USER)

    def test_readiness_endpoint_answers_on_localhost_but_not_on_the_virtual_ip(self, node: Host) -> None:
        assert node.check_output("curl -s http://127.0.0.1:8081/") == "ready"
        assert "Apache Server Status" in node.check_output("curl -s http://127.0.0.1:8081/server-status")
        assert node.run(f"curl -s -m 3 http://{VIP}:8081/").rc != 0
        # After a saved cluster boots, a brick may have pending heals for a while.
        ready = "attrd_updater -n webha-ready -Q"
        wait_until(lambda: node.check_output(ready).endswith('value="1000"'), 90, "fully ready")

    def test_all_three_gluster_bricks_have_no_pending_heals(self, node: Host) -> None:
        count_healed_bricks = "gluster volume heal fs_ha info | grep -c 'Number of entries: 0' || true"
        wait_until(lambda: node.check_output(count_healed_bricks) == "3", 90, "three bricks with nothing to heal")


@pytest.mark.core
class TestCluster:
    def test_site_is_served_at_the_virtual_ip(self) -> None:
        assert "<title>" in page()
        assert f"{Settings.server_name}</title>" in page()

    def test_apache_serves_neither_settings_nor_hidden_files(self, first_node: Host) -> None:
        for path in (
            "sites/default/settings.php",
            ".webha-release",
            "vendor/autoload.php",
            "sites/default/files/x.php",
        ):
            status = first_node.check_output(f"curl -s -o /dev/null -w '%{{http_code}}' http://{VIP}/{path}")
            assert status in ("403", "404"), f"{path}: {status}"

    def test_database_row_is_replicated_to_another_node(self, first_node: Host) -> None:
        first_node.check_output(
            "mariadb -e 'CREATE TABLE drupal.webha_probe (n INT PRIMARY KEY); "
            "INSERT INTO drupal.webha_probe VALUES (42)'"
        )
        try:
            assert (
                on("nodoha3", "mariadb -NBe 'SET SESSION wsrep_sync_wait=1; SELECT n FROM drupal.webha_probe'") == "42"
            )
        finally:
            first_node.check_output("mariadb -e 'DROP TABLE drupal.webha_probe'")

    def test_uploaded_file_is_replicated_to_the_other_nodes(self, first_node: Host) -> None:
        first_node.check_output(f"echo written > {DOCROOT}/sites/default/files/probe.txt")
        try:
            assert on("nodoha2", f"cat {DOCROOT}/sites/default/files/probe.txt") == "written"
            assert on("nodoha3", "cat /gluster/sites/default/files/probe.txt") == "written"
        finally:
            first_node.check_output(f"rm {DOCROOT}/sites/default/files/probe.txt")

    def test_new_file_on_gluster_is_readable_after_the_kernel_drops_its_dentry_cache(self, first_node: Host) -> None:
        """A remount makes the kernel forget the names of one file system, as it does when memory is short."""
        folder = f"{DOCROOT}/sites/default/files/forgotten"
        write = f"mkdir {folder} && cd {folder} && echo written > photo.jpg"
        forget = f"sleep 2 && mount -i --options-mode ignore -o remount {DOCROOT} && sleep 1"
        try:
            assert first_node.check_output(f"{write} && {forget} && cat photo.jpg") == "written"
        finally:
            on("nodoha2", f"rm -rf {folder}")

    def test_site_cron_runs_only_on_the_node_with_the_virtual_ip(self) -> None:
        has_vip = {name: bool(text) for name, text in everywhere(f"ip -4 -o a | grep -F ' {VIP}/' || true").items()}
        assert sorted(has_vip.values()) == [False, False, True]
        for name, is_active in has_vip.items():
            on(name, "systemctl start webha-cron.service", check=False)
            result = on(name, "systemctl show -p Result --value webha-cron.service")
            assert result == ("success" if is_active else "exec-condition"), name

    @pytest.mark.any_release
    def test_secrets_appear_in_no_world_readable_file_journal_or_debug_output(self) -> None:
        folder = nodes.ROOT / "secrets"
        assert folder.stat().st_mode & 0o777 == 0o700
        secrets = {}
        for secret in folder.iterdir():
            assert secret.stat().st_mode & 0o777 == 0o600
            text = secret.read_text().strip()
            # One line identifies a PEM key. Certificates are not secret.
            secrets[secret.name] = text.splitlines()[1] if "PRIVATE KEY" in text else text
        assert "PRIVATE" not in secrets.pop("ca.crt")
        # Pass the secrets on standard input, because runuser logs its command line to the journal.
        print_secrets = f"printf '%s\\n' {' '.join(map(shlex.quote, secrets.values()))}"
        search_files = f"runuser -u nobody -- grep -rlsFf - /etc /tmp /var/tmp /usr/local /run /var/log {DOCROOT}/sites"
        assert set(everywhere(f"{print_secrets} | {search_files} || true").values()) == {""}
        search_journal = (
            f"journalctl -q --no-pager > /run/all.log; {print_secrets} | grep -cFf - /run/all.log; rm /run/all.log"
        )
        assert set(everywhere(search_journal).values()) == {"0"}
        assert on("nodoha", "cat /etc/apache2/webha-site.pem").count(secrets["site.pem"]) == 1
        encoded_pem = on("nodoha3", "base64 -w 0 /etc/apache2/webha-site.pem; rm /etc/apache2/webha-site.pem")
        output = "".join(pyinfra(f"tasks/{step}.py", "-y", "--debug").text for step in ("drupal", "apache"))
        assert on("nodoha3", "base64 -w 0 /etc/apache2/webha-site.pem") == encoded_pem
        assert not [value for value in (*secrets.values(), encoded_pem[200:300]) if value in output]


class TestRerun:
    @pytest.mark.core
    def test_second_full_deploy_changes_nothing(self) -> None:
        run = converge("deploy.py")
        assert run.converged, run.changed

    @pytest.mark.long
    @pytest.mark.parametrize("step", STEPS)
    def test_rerunning_a_single_deploy_step_changes_nothing(self, step: str) -> None:
        run = converge(f"tasks/{step}.py")
        assert run.converged, run.changed

    @pytest.mark.long
    def test_dry_run_shows_planned_changes_but_writes_nothing_to_the_nodes(self) -> None:
        read_state = (
            "cibadmin -Q -A //configuration; cat /var/lib/mysql/grastate.dat; gluster volume info; gluster peer "
            "status; find /etc /usr/local /var/spool /gluster/index.php /gluster/sites/default -xdev -printf '%p %T@ "
            "%C@ %m %U\\n' | sort"
        )
        before = everywhere(read_state)
        options = [
            word
            for pair in ("corosync_token=4000", "vip_monitor_interval=33s", "wsrep_slave_threads=6")
            for word in ("--data", pair)
        ]
        run = pyinfra("deploy.py", "--dry", *options)
        assert run.code == 0, run.text
        assert run.json is not None
        assert any(operation["hosts_with_change"] for operation in run.json["plan"]), (
            "a dry run must show what would change"
        )
        assert everywhere(read_state) == before


@pytest.mark.any_release
class TestSettingChange:
    """Each setting is changed, checked and reverted. Only what depends on it may change."""

    @pytest.mark.long
    def test_changing_the_corosync_token_timeout_reloads_corosync_without_a_restart(self) -> None:
        pids = everywhere("pidof corosync pacemakerd")
        setting = ("--data", "corosync_token=3500")
        run = converge("tasks/cluster.py", *setting)
        assert set(run.changed) == {
            "Cluster: Corosync accepts its configuration",
            "Cluster: configuration",
            "Cluster: current configuration is active",
            # This service uses the timeout too. Its values are written by the first step that installs a node program.
            "Cluster: self-isolation files",
            "Cluster: self-isolation service",
        }, run.changed
        # The readiness service's timeout for a hung daemon follows the token timeout.
        assert set(converge("tasks/vip.py", *setting).changed) == {
            "VIP: address guard service",
            "VIP: readiness service",
        }
        assert set(everywhere("corosync-cmapctl -g runtime.config.totem.token").values()) == {
            "runtime.config.totem.token (u32) = 3500"
        }
        assert everywhere("pidof corosync pacemakerd") == pids
        assert converge("tasks/cluster.py", *setting).converged
        converge("tasks/cluster.py")
        converge("tasks/vip.py")

    def test_changing_the_server_name_reloads_apache_on_every_node(self) -> None:
        setting = ("--data", "server_name=www.example.org")
        run = converge("tasks/apache.py", *setting)
        assert set(run.changed) == {
            "Apache: OpenSSL accepts the site's certificate",
            "Apache: site's key and certificate",
            "Apache: virtual hosts and modules",
            "Apache: current configuration is active",
        }
        assert run.changed["Apache: current configuration is active"] == sorted(ADDRESSES)
        rerun = converge("tasks/apache.py", *setting)
        assert rerun.converged, rerun.changed
        converge("tasks/apache.py")
        assert converge("tasks/apache.py").converged

    @pytest.mark.long
    def test_changing_the_vip_setting_serves_the_site_at_the_new_address(self) -> None:
        converge("tasks/firewall.py", "--data", "vip=10.0.0.251")
        run = converge("tasks/vip.py", "--data", "vip=10.0.0.251")
        assert run.changed["VIP: resources and constraints"] == ["nodoha"]
        assert "<title>" in lab("run", "curl", "-s", "-m", "30", "-H", f"Host: {VIP}", "http://10.0.0.251/")
        converge("tasks/firewall.py")
        converge("tasks/vip.py")
        assert converge("tasks/vip.py").converged
        assert "<title>" in page()

    @pytest.mark.long
    def test_changed_galera_setting_takes_effect_on_every_node(self) -> None:
        run = converge("tasks/galera.py", "--data", "wsrep_slave_threads=3")
        assert set(run.changed) == {
            "Galera: MariaDB accepts its configuration",
            "Galera: configuration",
            "Galera: current configuration is active",
        }
        assert set(everywhere("mariadb -NBe 'SELECT @@wsrep_slave_threads'").values()) == {"3"}
        converge("tasks/galera.py")
        assert converge("tasks/galera.py").converged

    def test_deploy_keeps_manually_added_pacemaker_resources_and_attributes(self, first_node: Host) -> None:
        first_node.check_output("crm_resource -r WebServer --meta -p target-role -v Started")
        first_node.check_output(
            "crm configure primitive theirs ocf:pacemaker:Dummy op monitor interval=30s timeout=20s"
        )
        try:
            assert converge("tasks/vip.py").converged
            configuration = first_node.check_output("crm configure show")
            assert "target-role=Started" in configuration
            assert "primitive theirs" in configuration
        finally:
            first_node.check_output(
                "crm_resource -r WebServer --meta -d target-role; crm resource stop theirs; sleep 2; "
                "crm configure delete theirs"
            )
