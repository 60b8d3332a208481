"""Keep the names of network interfaces through a Debian release upgrade.

A new udev or kernel may name a card differently (release notes of Debian 13, 5.1.17), and a machine whose configuration
has the old name then boots without network. The new kernel's effect cannot be seen before the reboot, and the power may
fail at any moment. So every name is pinned before the upgrade, and the pins that prove unnecessary are removed after
it.
"""

import json
from collections.abc import Mapping
from pathlib import Path

from webha_node.system.commands import capture_stdout, parse_pairs
from webha_node.system.files import write_atomically
from webha_node.upkeep.sources import MANAGED_MARKER
from webha_node.upkeep.values import UpkeepError

INTERFACES_DIR, LINK_FILES_DIR = Path("/sys/class/net"), Path("/etc/systemd/network")
_PIN_FILE_PREFIX = "90-webha-name-"  # sorts before 99-default.link and after the owner's files
# The order of NamePolicy in 99-default.link
_NAME_POLICY_KEYS = (
    "ID_NET_NAME_FROM_DATABASE",
    "ID_NET_NAME_ONBOARD",
    "ID_NET_NAME_SLOT",
    "ID_NET_NAME_PATH",
)
_PIN_TEMPLATE = """\
# {marker} (tasks/upgrade.py): keeps the name that this card had before the release upgrade.
[Match]
PermanentMACAddress={address}
Driver={driver}

[Link]
Name={name}
AlternativeNamesPolicy=database onboard slot path
"""


def pin_names() -> None:
    """Write a systemd.link(5) file for each card that udev's default policy has named."""
    for name in sorted(device.parent.name for device in INTERFACES_DIR.glob("*/device")):
        properties = _read_udev_properties("info", "--query=property", str(INTERFACES_DIR / name))
        if (
            properties.get("ID_NET_LINK_FILE", "").endswith("/99-default.link")
            and _get_default_name(properties) == name
        ):
            pin = _PIN_TEMPLATE.format(
                marker=MANAGED_MARKER,
                address=_read_permanent_mac_address(name),
                driver=properties.get("ID_NET_DRIVER", "*"),
                name=name,
            )
            LINK_FILES_DIR.mkdir(exist_ok=True)
            write_atomically(LINK_FILES_DIR / f"{_PIN_FILE_PREFIX}{name}.link", pin)


def remove_unneeded_pins() -> None:
    """Remove the pins of cards that the new udev and kernel name as before, and report the others."""
    for pin in sorted(LINK_FILES_DIR.glob(f"{_PIN_FILE_PREFIX}*.link")):
        name = pin.stem.removeprefix(_PIN_FILE_PREFIX)
        default = _get_default_name(_read_udev_properties("test-builtin", "net_id", str(INTERFACES_DIR / name)))
        if default == name:
            pin.unlink()
        else:
            print(f"this Debian would rename {name} to {default or 'another name'}: {pin} keeps the name", flush=True)


def _read_udev_properties(*arguments: str) -> dict[str, str]:
    return parse_pairs(capture_stdout("udevadm", *arguments, seconds=60) or "")


def _get_default_name(properties: Mapping[str, str]) -> str | None:
    return next((properties[key] for key in _NAME_POLICY_KEYS if key in properties), None)


def _read_permanent_mac_address(name: str) -> str:
    """Return the card's permanent MAC address, which differs from its current one in a bond."""
    try:
        (link,) = json.loads(capture_stdout("ip", "-json", "link", "show", "dev", name, seconds=60) or "")
        return str(link.get("permaddr") or link["address"])
    except (ValueError, KeyError) as error:
        raise UpkeepError(f"cannot read the hardware address of {name}: see 'ip link show dev {name}'") from error
