"""Bootable disk images for VM nodes, built once from a node's layers."""

import sys
import tempfile
from pathlib import Path

from lab.layout import run_command

_MIB = 1 << 20
ROOT_OFFSET_BYTES = 65 * _MIB  # GRUB's core image is in the first MiB, the EFI system partition in the next 64
_ROOT_MIB = 12 * 1024
_SFDISK_SCRIPT = f"label: dos\nstart=65MiB, size={_ROOT_MIB}MiB, type=83, bootable\nstart=1MiB, size=64MiB, type=ef\n"
_BOOT_CODE_BYTES = 440  # the disk's signature and partition table follow
_SECTOR_BYTES = 512


def ensure_disk_image(layers: tuple[Path, ...]) -> Path:
    """Return the sparse raw image of these layers (uppermost first), building it if necessary."""
    image = layers[0].with_name(f"{layers[0].name}.raw")
    if not image.exists():
        print(f"lab: building the disk image {image.name} (once on this machine)", file=sys.stderr)
        partial = image.with_suffix(".partial")
        partial.unlink(missing_ok=True)
        _build_disk_image(partial, layers)
        partial.rename(image)
    return image


def _build_disk_image(image: Path, layers: tuple[Path, ...]) -> None:
    run_command("truncate", "-s", str(ROOT_OFFSET_BYTES + _ROOT_MIB * _MIB), str(image))
    run_command("sfdisk", "--quiet", str(image), stdin=_SFDISK_SCRIPT)
    run_command(
        "mkfs.vfat",
        "-F",
        "16",
        "-s",
        "4",
        "-n",
        "EFI",
        "--offset",
        str(_MIB // _SECTOR_BYTES),
        str(image),
        str(64 * 1024),
    )
    with tempfile.TemporaryDirectory() as root:
        # The mount disappears with its namespace, even if the build is interrupted.
        script = 'mount -t overlay -o "lowerdir=$1" webha-lab "$2" && shift 2 && exec "$@"'
        mkfs = (
            "mkfs.ext4",
            "-qF",
            "-L",
            "root",
            "-E",
            f"offset={ROOT_OFFSET_BYTES},nodiscard,lazy_itable_init=0",
            "-d",
            root,
        )
        lower = ":".join(map(str, layers))
        run_command("unshare", "--mount", "sh", "-c", script, "sh", lower, root, *mkfs, str(image), f"{_ROOT_MIB}M")
    # An unpatched boot.img loads core.img from the second sector, which is also where grub-install puts it.
    grub = layers[0] / "boot/grub/i386-pc"
    with image.open("r+b") as disk:
        disk.write((grub / "boot.img").read_bytes()[:_BOOT_CODE_BYTES])
        disk.seek(_SECTOR_BYTES)
        disk.write((grub / "core.img").read_bytes())
