"""Base images of a minimal Debian system that resembles a cloud image.

Each image is built once per suite and recipe, and is never modified afterwards.
"""

import hashlib
import shutil
import subprocess
import sys
from pathlib import Path

from lab.cgroup import Cgroup
from lab.gateway import MIRRORS, PROXY_URL
from lab.layout import STATE_DIR, LabError, run_command
from lab.network import build_hub_command

_PACKAGES = [
    *("ca-certificates", "dbus", "iproute2", "iputils-ping", "kmod", "less", "libpam-systemd", "netbase"),
    *("openssh-server", "procps", "python3-minimal", "sudo", "systemd", "systemd-sysv", "udev"),
]

# Debian's timers that take the package lock are masked, so that a reset or boot does not depend on the time of day. The
# nodes' network is configured from outside, as in a cloud, so nothing inside may change it or wait for it. The kernel's
# debug and trace file systems belong to the host.
_CUSTOMIZE_SCRIPT = r"""
set -eu
cd "$1"
rm -f etc/ssh/ssh_host_* etc/hostname etc/resolv.conf
: > etc/resolv.conf
: > etc/machine-id
useradd --root "$1" --create-home --shell /bin/bash debian
echo 'debian ALL=(ALL) NOPASSWD:ALL' > etc/sudoers.d/90-cloud-init-users
chmod 440 etc/sudoers.d/90-cloud-init-users
printf 'PasswordAuthentication no\nPermitRootLogin prohibit-password\n' > etc/ssh/sshd_config.d/50-cloud-init.conf
echo force-unsafe-io > etc/dpkg/dpkg.cfg.d/lab
systemctl --root "$1" --quiet mask console-getty.service getty.target systemd-networkd.service systemd-networkd.socket \
    systemd-networkd-wait-online.service apt-daily.timer apt-daily-upgrade.timer \
    sys-kernel-debug.mount sys-kernel-tracing.mount
rm -f etc/apt/sources.list etc/apt/sources.list.d/* etc/apt/apt.conf.d/99mmdebstrap
"""

_SOURCES_TEMPLATE = """\
Types: deb
URIs: http://{debian}
Suites: {suite} {suite}-updates
Components: main
Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg

Types: deb
URIs: http://{security}
Suites: {suite}-security
Components: main
Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg
"""


def _build_apt_settings() -> list[str]:
    """Return the nodes' APT settings: the gateway as proxy, plus the host's date check options.

    If the host accepts an archive snapshot from the past, so do the nodes.
    """
    dump = run_command("apt-config", "dump", "--format", "%f %v%n", "Acquire::Check-Valid-Until", "Acquire::Check-Date")
    inherited = [
        f'{name} "{value}";' for name, _, value in (line.partition(" ") for line in dump.splitlines()) if value
    ]
    return [f'Acquire::http::Proxy "{PROXY_URL}";', *inherited]


def ensure_base_image(suite: str) -> Path:
    """Return the base image of ``suite``, building it if necessary. The gateway must be running."""
    settings = _build_apt_settings()
    sources = _SOURCES_TEMPLATE.format(suite=suite, **MIRRORS)
    recipe = "\n".join([suite, *_PACKAGES, *settings, sources, _CUSTOMIZE_SCRIPT])
    image = STATE_DIR / "images" / f"{suite}-{hashlib.sha256(recipe.encode()).hexdigest()[:12]}"
    if not image.exists():
        print(f"lab: building the base image of {suite} (once on this machine)", file=sys.stderr)
        _build_base_image(suite, image, settings, sources)
    return image


def _build_base_image(suite: str, image: Path, settings: list[str], sources: str) -> None:
    image.parent.mkdir(parents=True, exist_ok=True)
    for leftover in image.parent.glob("*.partial"):
        shutil.rmtree(leftover)
    partial = image.with_name(image.name + ".partial")
    command = [
        "mmdebstrap",
        "--quiet",
        "--mode=root",
        "--variant=minbase",
        f"--include={','.join(_PACKAGES)}",
        f"--customize-hook={_CUSTOMIZE_SCRIPT}",
        "--dpkgopt=force-unsafe-io",
        *(f"--aptopt={setting}" for setting in settings),
        suite,
        str(partial),
        f"deb http://{MIRRORS['debian']} {suite} main",
        f"deb http://{MIRRORS['debian']} {suite}-updates main",
        f"deb http://{MIRRORS['security']} {suite}-security main",
    ]
    result = subprocess.run(
        Cgroup("build").wrap_command(*build_hub_command(*command)),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    if result.returncode != 0:
        errors = [line for line in result.stderr.splitlines() if line.startswith("E: ")] or result.stderr.splitlines()
        shutil.rmtree(partial, ignore_errors=True)
        raise LabError(f"mmdebstrap could not build {suite} from http://{MIRRORS['debian']}: {'; '.join(errors[:3])}")
    (partial / "etc/apt/sources.list.d/debian.sources").write_text(sources)
    (partial / "etc/apt/apt.conf.d/90lab").write_text("\n".join([*settings, ""]))
    partial.rename(image)
