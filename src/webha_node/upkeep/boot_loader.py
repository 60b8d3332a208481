"""Checks and steps that keep a machine bootable through an upgrade of GRUB."""

import platform
import re
from collections.abc import Iterable
from pathlib import Path

from webha_node.system.commands import capture_stdout
from webha_node.upkeep import packages

GRUB_PACKAGE = "grub-pc"
CORE_IMAGES = (Path("/boot/grub/core.img"), Path("/boot/grub/i386-pc/core.img"))
EFI_DIR, CLOUD_RELEASE_FILE = Path("/sys/firmware/efi"), Path("/etc/cloud-release")
ENABLE_CLOUD_FILE = Path("/etc/grub.d/enable_cloud")


def find_grub_upgrade_problem() -> str:
    """Return why an upgrade of grub-pc would fail on this machine, or an empty string."""
    # Its postinst writes to the disks only where a core image exists.
    if not packages.is_installed(GRUB_PACKAGE) or not any(path.exists() for path in CORE_IMAGES):
        return ""
    return find_install_device_problem(capture_stdout("debconf-show", GRUB_PACKAGE, seconds=60) or "")


def find_install_device_problem(debconf: str) -> str:
    """Return the problem with GRUB's target disks in ``debconf-show grub-pc``, or an empty string.

    Without a terminal, the postinst script fails instead of asking for a disk.
    """
    answers = dict(re.findall(r"^[* ]*grub-pc/(\w+):[ \t]*(.*)$", debconf, re.MULTILINE))
    if "install_devices" not in answers or answers.get("cloud_style_installation") == "true":
        return ""
    devices = answers["install_devices"].replace(",", " ").split()
    if missing := [device for device in devices if not Path(device).exists()]:
        return describe_missing_disks(missing)
    if not devices and answers.get("install_devices_empty") != "true":
        return "has no disk configured for its boot loader: run dpkg-reconfigure grub-pc"
    return ""


def describe_missing_disks(disks: Iterable[str]) -> str:
    return f"would write its boot loader to {', '.join(disks)}, which does not exist: run dpkg-reconfigure grub-pc"


def update_arm64_cloud_loader() -> None:
    """Update the UEFI boot loader of Debian's arm64 cloud image.

    Otherwise it may not boot Debian 13 (release notes, 5.1.30).
    """
    is_cloud_image = CLOUD_RELEASE_FILE.exists() and platform.machine() == "aarch64" and EFI_DIR.exists()
    # grub-efi-arm64 updates the loader by itself, and conflicts with the cloud package.
    if is_cloud_image and not packages.is_installed("grub-efi-arm64"):
        ENABLE_CLOUD_FILE.touch()
        packages.install_package("grub-cloud-arm64")
