"""The identity of the current boot."""

from pathlib import Path

BOOT_ID_FILE = Path("/proc/sys/kernel/random/boot_id")


def read_boot_id() -> str:
    return BOOT_ID_FILE.read_text(encoding="utf-8").strip()
