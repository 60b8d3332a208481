"""Network cards keep their names through a release upgrade. udevadm and ip are shell scripts here."""

import os

import pytest

from webha_node.upkeep import interface_names

from ...stubs import fake_program

DEFAULT = "ID_NET_LINK_FILE=/usr/lib/systemd/network/99-default.link\nID_NET_DRIVER=i40e\n"
BEFORE = {
    "enp1s0": f"{DEFAULT}ID_NET_NAME_PATH=enp1s0",
    "ens4": f"{DEFAULT}ID_NET_NAME_PATH=enp0s4\nID_NET_NAME_SLOT=ens4",
    "eth0": f"{DEFAULT}ID_NET_NAME_PATH=enp0s5",  # net.ifnames=0
    "ens6": "ID_NET_LINK_FILE=/run/systemd/network/10-netplan-ens6.link\nID_NET_NAME_SLOT=ens6",
}


@pytest.fixture
def links(tmp_path, monkeypatch):
    for name, properties in BEFORE.items():
        (tmp_path / name / "device").mkdir(parents=True)
        (tmp_path / name / "properties").write_text(properties)
    (tmp_path / "bond0").mkdir()
    fake_program(tmp_path / "bin", "udevadm", 'cat "$3/properties"')
    fake_program(
        tmp_path / "bin", "ip", """echo '[{"address": "02:00:00:00:00:ff", "permaddr": "02:00:00:00:00:01"}]'"""
    )
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")
    monkeypatch.setattr(interface_names, "INTERFACES_DIR", tmp_path)
    monkeypatch.setattr(interface_names, "LINK_FILES_DIR", tmp_path / "links")
    return tmp_path / "links"


def test_debian_upgrade_pins_network_interface_names_to_their_permanent_mac_addresses(links):
    interface_names.pin_names()
    assert sorted(os.listdir(links)) == ["90-webha-name-enp1s0.link", "90-webha-name-ens4.link"]  # noqa: PTH208 (names)
    text = (links / "90-webha-name-enp1s0.link").read_text()
    assert "[Match]\nPermanentMACAddress=02:00:00:00:00:01\nDriver=i40e\n\n[Link]\nName=enp1s0\n" in text


def test_debian_upgrade_keeps_udev_name_pins_only_for_network_interfaces_that_would_be_renamed(links, tmp_path, capsys):
    interface_names.pin_names()
    (tmp_path / "enp1s0/properties").write_text("ID_NET_NAME_PATH=enp1s0\nID_NET_NAME_SLOT=ens1")
    interface_names.remove_unneeded_pins()
    assert [pin.name for pin in links.iterdir()] == ["90-webha-name-enp1s0.link"]
    assert "would rename enp1s0 to ens1" in capsys.readouterr().out
