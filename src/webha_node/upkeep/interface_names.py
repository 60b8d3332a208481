"""Keep the names of network interfaces through a Debian release upgrade.

A new udev or kernel may name a card differently (release notes of Debian 13, 5.1.17), and a machine whose configuration
has the old name then boots without network. The new kernel's effect cannot be seen before the reboot, and the power may
fail at any moment. So every name is pinned before the upgrade, and the pins that prove unnecessary are removed after
it.
"""

import json
from collections.abc import Mapping
from pathlib import Path

from webha_node.commands import said
from webha_node.files import replace
from webha_node.upkeep.sources import OURS
from webha_node.upkeep.values import UpkeepError

INTERFACES, LINKS = Path("/sys/class/net"), Path("/etc/systemd/network")
_PREFIX = "90-webha-name-"  # sorts before 99-default.link and after the owner's files
_POLICY = (
    "ID_NET_NAME_FROM_DATABASE",
    "ID_NET_NAME_ONBOARD",
    "ID_NET_NAME_SLOT",
    "ID_NET_NAME_PATH",
)  # the order of NamePolicy in 99-default.link
_PIN = """\
# {ours} (tasks/upgrade.py): keeps the name that this card had before the release upgrade.
[Match]
PermanentMACAddress={address}
Driver={driver}

[Link]
Name={name}
AlternativeNamesPolicy=database onboard slot path
"""


def pin_names() -> None:
    """Write a systemd.link(5) file for each card that udev's default policy has named."""
    for name in sorted(device.parent.name for device in INTERFACES.glob("*/device")):
        properties = _read_properties("info", "--query=property", str(INTERFACES / name))
        if (
            properties.get("ID_NET_LINK_FILE", "").endswith("/99-default.link")
            and _get_default_name(properties) == name
        ):
            pin = _PIN.format(
                ours=OURS, address=_read_address(name), driver=properties.get("ID_NET_DRIVER", "*"), name=name
            )
            LINKS.mkdir(exist_ok=True)
            replace(LINKS / f"{_PREFIX}{name}.link", pin)


def remove_unneeded_pins() -> None:
    """Remove the pins of cards that the new udev and kernel name as before, and report the others."""
    for pin in sorted(LINKS.glob(f"{_PREFIX}*.link")):
        name = pin.stem.removeprefix(_PREFIX)
        default = _get_default_name(_read_properties("test-builtin", "net_id", str(INTERFACES / name)))
        if default == name:
            pin.unlink()
        else:
            print(f"this Debian would rename {name} to {default or 'another name'}: {pin} keeps the name", flush=True)


def _read_properties(*arguments: str) -> dict[str, str]:
    lines = (said("udevadm", *arguments, seconds=60) or "").splitlines()
    return dict(line.strip().split("=", 1) for line in lines if "=" in line)


def _get_default_name(properties: Mapping[str, str]) -> str | None:
    return next((properties[key] for key in _POLICY if key in properties), None)


def _read_address(name: str) -> str:
    """Return the card's permanent MAC address, which differs from its current one in a bond."""
    try:
        (link,) = json.loads(said("ip", "-json", "link", "show", "dev", name, seconds=60) or "")
        return str(link.get("permaddr") or link["address"])
    except (ValueError, KeyError) as error:
        raise UpkeepError(f"cannot read the hardware address of {name}: see 'ip link show dev {name}'") from error
