"""A node's upgrade to the next Debian release, which resumes from the state on disk."""

from types import SimpleNamespace

import pytest

from webha_node.upkeep import debian
from webha_node.upkeep.values import UpkeepError, Values

VALUES = Values(
    "a", {"a": "10.0.0.1"}, "10.0.0.250", "fs_ha", "/gluster", "/srv/site", "srv-site.mount", 8081, "www.example.org"
)
BOOT = "0c6e5a4d-1111"


@pytest.fixture
def node(tmp_path, monkeypatch):
    """Fake a node that records each upgrade step; tests may change the returned state."""
    steps = []
    state = SimpleNamespace(steps=steps, pending=["base-files"], pacemaker=object(), unfinished=False, stuck_release="")

    def record_step(name):
        return lambda *_, **__: steps.append(name)

    for name, text in {"OS_RELEASE_FILE": "VERSION_CODENAME=bookworm\n", "BOOT_ID_FILE": f"{BOOT}\n"}.items():
        path = tmp_path / name
        path.write_text(text)
        monkeypatch.setattr(debian, name, path)
    monkeypatch.setattr(debian, "UPGRADE_RECORD_FILE", tmp_path / "webha/upgrade")
    monkeypatch.setattr(debian, "MARIADB_DROP_IN", tmp_path / "unit.d/00.conf")
    monkeypatch.setattr(debian, "run", lambda *argv, **_: steps.append(argv[0]) or SimpleNamespace(returncode=0))
    monkeypatch.setattr(debian.php, "enable_newest_php", record_step("php"))
    for name in ("SYSCTL_CONF", "SYSCTL_LINK", "CRYPTTAB"):
        monkeypatch.setattr(debian, name, tmp_path / name)
    monkeypatch.setattr(debian.sources, "list_debian_archive_uris", lambda: {"http://deb.debian.org/debian"})
    monkeypatch.setattr(debian.sources, "switch_sources", lambda *_: ({"file": "before"}, []))
    monkeypatch.setattr(debian.sources, "restore_sources", lambda before: steps.append(f"put back {before['file']}"))
    monkeypatch.setattr(debian.packages, "refresh_lists", lambda: None)
    monkeypatch.setattr(debian.packages, "remove_unused_files", lambda: None)
    monkeypatch.setattr(debian.packages, "download_release_upgrade", record_step("prepare"))
    monkeypatch.setattr(debian.pacemaker, "query_status", lambda: state.pacemaker)
    monkeypatch.setattr(debian.node_standby, "take_out_of_service", record_step("leave"))
    monkeypatch.setattr(debian.node_standby, "return_to_service", lambda _: steps.append("back") or "")
    monkeypatch.setattr(debian.services, "stop_database_cleanly", record_step("stop"))
    monkeypatch.setattr(debian.interface_names, "pin_names", record_step("pin"))
    monkeypatch.setattr(debian.interface_names, "remove_unneeded_pins", record_step("unpin"))
    monkeypatch.setattr(debian.boot_loader, "CLOUD_RELEASE_FILE", tmp_path / "none")
    monkeypatch.setattr(debian.packages, "has_unfinished_install", lambda: state.unfinished)
    monkeypatch.setattr(debian.packages, "list_pending_upgrades", lambda *_: state.pending)
    monkeypatch.setattr(debian.pool, "increase_op_version", record_step("raised"))
    monkeypatch.setattr(debian.sst_patch, "SST_SCRIPT", tmp_path / "none")

    def install_upgrade(extra_package):
        steps.append(f"moved {extra_package}".strip())
        if not state.stuck_release:
            debian.OS_RELEASE_FILE.write_text("VERSION_CODENAME=trixie\n")
            state.pending = []

    monkeypatch.setattr(debian.packages, "install_release_upgrade", install_upgrade)
    debian.begin_release_upgrade(VALUES, "trixie")
    return state


ALL_STEPS = ["prepare", "leave", "systemctl", "stop", "pin", "moved", "php"]


def test_debian_upgrade_takes_the_node_out_of_service_upgrades_it_and_requests_a_reboot(node):
    assert debian.upgrade_node_release(VALUES, "trixie") == "reboot"
    assert node.steps == ALL_STEPS
    assert "ExecStartPost=\n" in debian.MARIADB_DROP_IN.read_text()


def test_node_returns_to_service_after_rebooting_into_the_new_debian_and_is_not_upgraded_again(node):
    debian.upgrade_node_release(VALUES, "trixie")
    node.steps.clear()
    assert debian.upgrade_node_release(VALUES, "trixie") == "reboot"  # the run was killed before the restart
    debian.BOOT_ID_FILE.write_text("another\n")
    assert debian.upgrade_node_release(VALUES, "trixie") == ""
    assert node.steps == ["back"]


def test_interrupted_debian_release_upgrade_is_resumed(node):
    debian.upgrade_node_release(VALUES, "trixie")
    node.steps.clear()
    node.unfinished = True
    assert debian.upgrade_node_release(VALUES, "trixie") == "reboot"
    assert node.steps == ALL_STEPS[1:]
    node.unfinished, node.pending = False, ["bash"]
    node.steps.clear()
    assert debian.upgrade_node_release(VALUES, "trixie") == "reboot"
    assert node.steps == ALL_STEPS


def test_debian_upgrade_does_not_put_the_node_in_standby_if_its_pacemaker_does_not_answer(node):
    node.pacemaker = None
    debian.upgrade_node_release(VALUES, "trixie")
    assert "leave" not in node.steps


def test_debian_upgrade_is_refused_if_packages_were_half_installed_before_it_began(node):
    node.unfinished = True
    with pytest.raises(UpkeepError, match="half-installed packages: dpkg --configure -a"):
        debian.upgrade_node_release(VALUES, "trixie")
    assert node.steps == []


def test_apt_sources_are_restored_if_they_do_not_offer_the_next_debian_release(node):
    """With a pin, or a mirror that lacks the release, apt would silently do nothing."""
    node.pending = ["bash"]
    with pytest.raises(UpkeepError, match="apt's sources offer no Debian trixie"):
        debian.upgrade_node_release(VALUES, "trixie")
    assert node.steps == ["put back before"]


def test_apt_sources_are_restored_if_the_node_cannot_be_put_in_standby_for_the_debian_upgrade(node, monkeypatch):
    def leave(*_):
        raise UpkeepError("maintenance-mode is on")

    monkeypatch.setattr(debian.node_standby, "take_out_of_service", leave)
    with pytest.raises(UpkeepError, match="maintenance-mode is on"):
        debian.upgrade_node_release(VALUES, "trixie")
    assert node.steps == ["prepare", "put back before"]


def test_debian_upgrade_fails_if_the_node_still_runs_the_old_release_after_apt_finishes(node):
    node.stuck_release = "bookworm"
    with pytest.raises(UpkeepError, match="apt has finished the Debian upgrade, but this node still runs bookworm"):
        debian.upgrade_node_release(VALUES, "trixie")


def test_debian_upgrade_keeps_sysctl_conf_active_and_installs_cryptsetup_for_encrypted_disks(node):
    debian.SYSCTL_CONF.write_text("# a comment\nnet.core.somaxconn=4096\n")
    debian.CRYPTTAB.write_text("data UUID=1 none luks\n")
    debian.upgrade_node_release(VALUES, "trixie")
    assert "moved systemd-cryptsetup" in node.steps
    assert debian.SYSCTL_LINK.read_text() == debian.SYSCTL_CONF.read_text()


def test_debian_upgrade_restores_sysctl_settings_after_procps_renames_sysctl_conf(node, monkeypatch):
    debian.SYSCTL_CONF.write_text("net.core.somaxconn=4096\n")
    install = debian.packages.install_release_upgrade

    def install_procps(extra_package):
        debian.SYSCTL_CONF.rename(f"{debian.SYSCTL_CONF}.dpkg-bak")
        install(extra_package)

    monkeypatch.setattr(debian.packages, "install_release_upgrade", install_procps)
    debian.upgrade_node_release(VALUES, "trixie")
    assert node.steps == ALL_STEPS
    assert debian.SYSCTL_LINK.read_text() == "net.core.somaxconn=4096\n"


def test_finishing_a_debian_upgrade_runs_mariadb_upgrade_and_the_cleanup_only_once(node):
    debian.upgrade_node_release(VALUES, "trixie")
    node.steps.clear()
    debian.finish_release_upgrade(VALUES)
    assert node.steps == ["systemctl", "mariadb-upgrade", "raised", "unpin"]
    assert not debian.MARIADB_DROP_IN.exists()
    assert not debian.UPGRADE_RECORD_FILE.exists()
    debian.finish_release_upgrade(VALUES)
    assert node.steps == ["systemctl", "mariadb-upgrade", "raised", "unpin"]


@pytest.mark.parametrize(
    ("output", "bytes_per_hour", "gcache_bytes"),
    [
        ("7200\n1000\n3000\ngcache.recover = yes; gcache.size = 256M; x = 1", 2000, 256 << 20),
        ("60\n1000\n3000\ngcache.size = 2G; ", 4000, 2 << 30),
        ("ERROR 2002", 0, None),
        ("", 0, None),
    ],
)
def test_galera_hourly_write_rate_and_gcache_size_are_parsed_from_mariadb_output(output, bytes_per_hour, gcache_bytes):
    assert debian.parse_write_rate_and_gcache_size(output) == (bytes_per_hour, gcache_bytes)
