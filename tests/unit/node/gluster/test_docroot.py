"""The service that repairs the docroot's mount and the brick: what it restarts, and what it leaves alone."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from webha_node.gluster import docroot
from webha_node.site import docroot_service
from webha_node.system import vip

A, B, C = "10.0.0.133", "10.0.0.134", "10.0.0.135"
NODES = {"nodoha": A, "nodoha2": B, "nodoha3": C}
ROOT, VIP = "/var/www/html/drupal", "10.0.0.250"
VALUES = docroot.Values("fs_ha", "/gluster", ROOT, "drupal.mount", VIP, NODES, next(iter(NODES)))
SHD, MOUNT, BRICK = "310", "9532", "9383"


def format_socket(pid, peer, port=57664):
    return f'0      0         {B}:49135   {peer}:{port} users:(("glusterfs",pid={pid},fd=11))'


def join_sockets(*lines):
    return "\n".join(lines)


ALL_SOCKETS = join_sockets(*(format_socket(pid, peer) for pid in (SHD, MOUNT) for peer in (A, B, C)))


class FakeNode:
    """A node that records the repair service's commands instead of running them."""

    def __init__(self, keeper, sockets=ALL_SOCKETS):
        self.keeper, self.sockets = keeper, sockets
        self.commands = []
        self.mounted, self.dead, self.brick_online, self.glusterd = True, False, True, 0
        self.port, self.knows_volume, self.peer_state = "57664", True, "Connected"
        self.processes = {"shd": [SHD], "mount": [MOUNT], "brick": [BRICK]}
        keeper.run_command, keeper.run_gluster, keeper.find_pids = self.run, self.run_gluster, self.find_pids
        keeper.is_mounted = lambda: self.mounted
        keeper.is_mount_disconnected = lambda: self.dead
        self.holds_vip, self.releases_vip = False, True

    def build_result(self, text="", code=0):
        return SimpleNamespace(stdout=text, stderr="", returncode=code)

    def run(self, *args, seconds=30):  # noqa: ARG002 (the real function's name for it)
        if args[0] == "ss":
            return self.build_result(self.sockets)
        if args[:2] == ("systemctl", "is-active"):
            return self.build_result(code=self.glusterd)
        if args[0] == "umount":
            self.mounted = False
        if args[:2] == ("systemctl", "start"):
            self.mounted = True
        if args[0] == "attrd_updater" and self.releases_vip:
            self.holds_vip = False
        self.commands.append(" ".join(args))
        return self.build_result()

    def run_gluster(self, *args):
        if args[0] == "peer":
            return self.build_result(f"State: Peer in Cluster ({self.peer_state})")
        if args[1] == "info":
            return SimpleNamespace(stderr="" if self.knows_volume else "Volume fs_ha does not exist")
        if args[1] == "status":
            number = 1 if self.brick_online else 0
            return self.build_result(
                f"<node><path>/gluster</path><peerid/><status>{number}</status><port>{self.port}</port></node>"
            )
        self.commands.append("gluster " + " ".join(args))
        return self.build_result("volume start: fs_ha: success")

    def find_pids(self, pattern, *options):
        kind = "shd" if "glustershd" in pattern else "brick" if "glusterfsd" in pattern else "mount"
        return self.processes[kind][-1:] if "-n" in options else self.processes[kind]

    def run_checks(self, times=1):
        for _ in range(times):
            self.keeper.check_and_repair()
        return self.commands


@pytest.fixture
def node(tmp_path, monkeypatch):
    keeper = docroot.DocrootKeeper(VALUES)
    monkeypatch.setattr(docroot, "STATE_DIR", tmp_path / "notes")
    keeper.has_volume_id = lambda: True
    fake_node = FakeNode(keeper)
    monkeypatch.setattr(vip, "is_vip_local", lambda _: fake_node.holds_vip)
    monkeypatch.setattr(vip, "run", fake_node.run)
    monkeypatch.setattr(docroot, "GLUSTERD_VOLUMES_DIR", tmp_path)
    (tmp_path / "fs_ha").mkdir()
    return fake_node


def test_gluster_repair_does_nothing_on_a_healthy_node(node):
    assert node.run_checks(10) == []


def test_glusterd_that_forgot_the_volume_is_restarted_once_its_peers_are_connected(node, tmp_path):
    node.knows_volume = False
    assert node.run_checks(3) == []  # without the volume's files, glusterd is right
    (tmp_path / "fs_ha/info").touch()
    node.peer_state = "Disconnected"
    assert node.run_checks(3) == []
    assert not node.keeper.is_still_healthy()
    node.peer_state = "Connected"
    assert node.run_checks(2) == ["systemctl restart glusterd"]
    node.knows_volume = True
    assert node.run_checks(3) == ["systemctl restart glusterd"]


def test_docroot_stays_unmounted_while_the_only_brick_with_data_is_down(node, tmp_path, monkeypatch):
    monkeypatch.setattr(docroot, "ONLY_COPY_DROP_IN", str(tmp_path))
    node.processes["brick"] = []
    assert node.run_checks(2) == [f"umount -l {ROOT}", "gluster volume start fs_ha force"]
    node.processes["brick"] = [BRICK]
    assert node.run_checks()[-1] == "systemctl start drupal.mount"


def test_docroot_is_remounted_when_its_gluster_client_has_died(node):
    node.dead, node.processes["mount"] = True, []
    assert node.run_checks() == [
        f"umount -l {ROOT}",
        "systemctl reset-failed drupal.mount",
        "systemctl start drupal.mount",
    ]


def test_gluster_client_that_lacks_a_majority_of_bricks_is_not_remounted(node):
    node.dead, node.sockets = True, join_sockets(format_socket(MOUNT, B), format_socket(SHD, B))
    node.brick_online = False
    assert node.run_checks(20) == []


def test_dead_docroot_mount_is_replaced_even_if_an_older_gluster_client_still_runs(node):
    node.dead = True  # the client that pgrep finds is connected to all bricks
    assert node.run_checks()[0] == f"umount -l {ROOT}"


def test_missing_docroot_mount_is_started_without_unmounting_first(node):
    node.mounted = False
    assert node.run_checks() == ["systemctl reset-failed drupal.mount", "systemctl start drupal.mount"]


def test_gluster_repair_mounts_and_starts_nothing_while_glusterd_is_down(node):
    node.mounted, node.glusterd, node.processes["brick"] = False, 3, []
    assert node.run_checks(5) == []


def test_stopped_gluster_brick_is_started_after_two_checks_in_a_row_find_it_down(node):
    node.processes["brick"] = []
    assert node.run_checks() == []
    assert node.run_checks() == ["gluster volume start fs_ha force"]


def test_brick_whose_port_glusterd_does_not_know_is_restarted_after_two_checks(node):
    node.port = "N/A"
    assert node.run_checks() == []
    assert node.run_checks() == [f"kill {BRICK}"]
    node.processes["brick"], node.commands = [], []
    assert node.run_checks(2) == ["gluster volume start fs_ha force"]


def test_brick_port_is_checked_only_once_per_brick_process(node):
    node.run_checks()
    node.port = "N/A"
    assert node.run_checks(5) == []
    node.processes["brick"] = ["9400"]
    assert node.run_checks(2) == ["kill 9400"]


def test_brick_is_not_started_before_the_volume_exists(node, tmp_path):
    (tmp_path / "fs_ha").rmdir()
    node.processes["brick"] = []
    assert node.run_checks(5) == []


@pytest.mark.parametrize("has_volume_id", [False, None])
def test_brick_without_a_volume_id_is_stopped_and_not_restarted(node, has_volume_id):
    node.keeper.has_volume_id = lambda: has_volume_id
    assert node.run_checks() == [f"kill {BRICK}"]
    node.processes["brick"] = []
    assert node.run_checks(5)[1:] == []


def test_brick_volume_id_check_distinguishes_a_plain_directory_from_a_missing_one(tmp_path):
    assert docroot.DocrootKeeper(replace(VALUES, brick=str(tmp_path))).has_volume_id() is False
    assert docroot.DocrootKeeper(replace(VALUES, brick=str(tmp_path / "gone"))).has_volume_id() is None


def drop_socket(pid, peer):
    return join_sockets(*(line for line in ALL_SOCKETS.splitlines() if line != format_socket(pid, peer)))


def test_gluster_self_heal_daemon_is_restarted_after_three_checks_find_it_disconnected_from_a_brick(node):
    node.sockets = drop_socket(SHD, A)
    assert node.run_checks(2) == []
    assert node.run_checks() == [f"kill {SHD}", "gluster volume start fs_ha force"]
    assert node.run_checks()[2:] == []  # the count starts again


def test_gluster_repair_unmounts_the_docroot_after_three_checks_find_it_disconnected_from_a_brick(node):
    node.sockets = drop_socket(MOUNT, C)
    assert node.run_checks(3)[:1] == [f"umount -l {ROOT}"]


def measure_restart_intervals(node, checks):
    """Return the number of checks before each restart of the self-heal daemon."""
    starts = []
    for number in range(1, checks + 1):
        before = node.commands.count(f"kill {SHD}")
        if node.run_checks().count(f"kill {SHD}") > before:
            starts.append(number)
    return [after - before for before, after in zip([0, *starts], starts, strict=False)]


def test_self_heal_daemon_restarts_back_off_while_they_do_not_help(node):
    node.sockets = drop_socket(SHD, A)
    assert measure_restart_intervals(node, 130) == [3, 6, 12, 24, 32, 32]


def test_self_heal_daemon_restart_backoff_resets_after_a_healthy_check(node):
    node.sockets = drop_socket(SHD, A)
    node.run_checks(3 + 6)
    node.sockets = ALL_SOCKETS
    node.run_checks()
    node.sockets = drop_socket(SHD, A)
    assert measure_restart_intervals(node, 9) == [3, 6]


def test_connection_to_glusterd_does_not_count_as_a_connection_to_the_brick(node):
    node.sockets = join_sockets(drop_socket(SHD, A), format_socket(SHD, A, 24007))
    assert node.run_checks(3) == [f"kill {SHD}", "gluster volume start fs_ha force"]


def test_self_heal_daemon_is_not_restarted_if_the_brick_it_cannot_reach_is_offline(node):
    node.sockets, node.brick_online = drop_socket(SHD, A), False
    assert node.run_checks(20) == []


def test_docroot_disconnected_from_a_brick_is_remounted_only_three_checks_after_the_brick_is_back(node):
    node.sockets, node.brick_online = drop_socket(MOUNT, A), False
    node.run_checks(20)
    node.brick_online = True
    assert node.run_checks(2) == []
    assert node.run_checks()[0] == f"umount -l {ROOT}"


def test_gluster_repair_ignores_an_older_client_process_that_lingers_after_a_remount(node):
    node.processes["mount"] = ["77", MOUNT]  # the old one has no connection at all
    assert node.run_checks(12) == []


def test_active_node_hands_over_the_vip_before_unmounting_the_docroot(node):
    node.holds_vip, node.sockets = True, drop_socket(MOUNT, A)
    assert node.run_checks(3)[:2] == ["attrd_updater -n webha-ready -U 0 -d 0", f"umount -l {ROOT}"]


def test_gluster_repair_does_not_unmount_the_docroot_until_the_vip_has_left_the_node(node, monkeypatch):
    monkeypatch.setattr(docroot, "HANDOVER_TIMEOUT_SECONDS", 0.05)
    node.holds_vip, node.releases_vip, node.sockets = True, False, drop_socket(MOUNT, A)
    assert set(node.run_checks(4)) == {"attrd_updater -n webha-ready -U 0 -d 0"}
    node.releases_vip = True
    assert node.run_checks()[-3] == f"umount -l {ROOT}"  # at the next check, without counting again


def test_gluster_mount_process_is_identified_by_the_docroot_path():
    assert docroot.DocrootKeeper(VALUES).client_patterns["mount"] == "^/usr/sbin/glusterfs .* /var/www/html/drupal$"


def test_count_of_failed_checks_before_a_self_heal_daemon_restart_resets_when_it_reconnects(node):
    node.sockets = drop_socket(SHD, A)
    node.run_checks(2)
    node.sockets = ALL_SOCKETS
    node.run_checks()
    node.sockets = drop_socket(SHD, A)
    assert node.run_checks(2) == []


def test_disconnected_self_heal_daemon_is_restarted_even_if_a_process_with_a_similar_pid_is_connected(node):
    node.sockets = join_sockets(drop_socket(SHD, A), format_socket(f"{SHD}7", A))
    assert node.run_checks(3) == [f"kill {SHD}", "gluster volume start fs_ha force"]


@pytest.mark.parametrize(
    ("running", "answers", "follows"), [("11.2.10-b-local", True, True), (None, True, True), ("x", False, False)]
)
def test_node_switches_apache_to_the_current_site_release_only_if_the_gluster_volume_responds(
    node, monkeypatch, running, answers, follows
):
    followed = []
    monkeypatch.setattr(docroot_service.layout, "get_current_release", lambda _: running)
    monkeypatch.setattr(docroot_service.web_server, "follow_current_release", followed.append)
    node.keeper.stat_docroot = lambda: node.build_result(code=0 if answers else 124)
    docroot_service.switch_to_current_release(node.keeper)
    assert bool(followed) is follows


def test_failure_to_switch_apache_to_the_current_site_release_is_logged(node, monkeypatch, capsys):
    def get_current_release(_):
        raise docroot_service.layout.LayoutError("no link of ours")

    monkeypatch.setattr(docroot_service.layout, "get_current_release", get_current_release)
    node.keeper.stat_docroot = node.build_result
    docroot_service.switch_to_current_release(node.keeper)
    assert "current release of /var/www/html/drupal: no link of ours" in capsys.readouterr().out


def test_gluster_repair_expects_no_connection_to_a_node_without_a_brick(node, tmp_path):
    bricks_dir = tmp_path / "fs_ha/bricks"
    bricks_dir.mkdir()
    for name in ("nodoha", "nodoha2"):
        (bricks_dir / f"{name}:-gluster").touch()
    assert node.keeper.list_brick_nodes() == ["nodoha", "nodoha2"]
    assert node.keeper.find_disconnected_bricks(join_sockets(format_socket(MOUNT, A)), MOUNT) == ["nodoha2"]


def test_a_brick_whose_replacement_is_unfinished_is_not_started(node, tmp_path, monkeypatch):
    monkeypatch.setattr(docroot, "REPLACEMENT_MARKER_PATH", tmp_path)
    node.processes["brick"] = []
    assert node.run_checks(5) == []
