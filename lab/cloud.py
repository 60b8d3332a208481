"""The lab's OpenStack: an extra node that runs Debian's Keystone and Neutron API.

The node is built once and cached as an image. Only the API is real; the lab forwards the packets itself. It provides an
external network namespace, ``client``, and NAT rules in the hub that do what a Neutron router does for an associated
floating IP. These rules apply regardless of Neutron's configuration.
"""

import hashlib
import os
import subprocess
import sys
from pathlib import Path

from lab import access, image, network, node
from lab.access import CLOUDS_YAML
from lab.layout import CLOUD, RUN, STATE, LabError, call
from lab.network import inside
from lab.patience import wait

_SUITE = "trixie"
_SCRIPT = Path(__file__).with_name("cloud.sh")
_TENANT = Path(__file__).with_name("tenant.py")
_PORTS = (5000, 9696)


def up() -> bool:
    """Return True if the running lab has a cloud."""
    return CLOUDS_YAML.exists()


def create() -> None:
    """Add a fresh cloud to the running lab and wait until its APIs respond."""
    cloud_image = _ensure()
    _switch_on(cloud_image, image.ensure(_SUITE))
    _wait_for_the_api()
    network.create_client()
    _write_clouds_yaml()


def restore() -> None:
    """Boot the cloud node of the running lab if it is off."""
    if not node.is_on(CLOUD):
        node.switch_on(CLOUD)
        node.wait_until_reachable(CLOUD, bare=False)
        _wait_for_the_api()


def remove() -> None:
    """Remove the cloud from the lab, keeping only its cached image."""
    CLOUDS_YAML.unlink(missing_ok=True)
    node.switch_off(CLOUD)
    node.discard_disk(CLOUD)
    network.remove_client()


def _switch_on(*layers: Path) -> None:
    node.discard_disk(CLOUD)
    node.new_disk(CLOUD, *layers)
    node.switch_on(CLOUD)
    node.wait_until_reachable(CLOUD, bare=True)


def _write_clouds_yaml() -> None:
    from lab import tenant  # noqa: PLC0415  # openstacksdk would delay every subcommand by half a second

    CLOUDS_YAML.write_text(tenant.clouds_yaml())
    CLOUDS_YAML.chmod(0o600)


def _ensure() -> Path:
    base = image.ensure(_SUITE)
    recipe = "\n".join([base.name, _SCRIPT.read_text(), _TENANT.read_text()])
    cloud_image = STATE / "images" / f"cloud-{hashlib.sha256(recipe.encode()).hexdigest()[:12]}"
    if not cloud_image.exists():
        print("lab: building the cloud (once on this machine, about two minutes)", file=sys.stderr)
        _build(base, cloud_image)
    return cloud_image


def _build(base: Path, cloud_image: Path) -> None:
    """Install and populate OpenStack on a bare node, and keep the node's writable layer as the image."""
    from lab import tenant  # noqa: PLC0415  # openstacksdk is slow to import

    _switch_on(base)
    log = RUN / "cloud.log"
    with log.open("ab") as log_file, _SCRIPT.open("rb") as script:
        install_result = subprocess.run(
            access.ssh(CLOUD, "sh", "-s", CLOUD.address, tenant.PASSWORD),
            stdin=script,
            stdout=log_file,
            stderr=log_file,
            check=False,
        )
        if install_result.returncode != 0:
            raise LabError(f"Keystone and Neutron could not be installed: {_last_line(log)} (all of it: {log})")
        _wait_for_the_api()
        _write_clouds_yaml()
        tenant_result = subprocess.run(
            inside(sys.executable, "-P", "-m", "lab.tenant"),
            env={**os.environ, "OS_CLIENT_CONFIG_FILE": str(CLOUDS_YAML)},
            stdin=subprocess.DEVNULL,
            stdout=log_file,
            stderr=log_file,
            check=False,
        )
    CLOUDS_YAML.unlink()
    if tenant_result.returncode != 0:
        raise LabError(f"{_last_line(log)} (all of it: {log})")
    access.answers(CLOUD, "apt-get clean; systemctl poweroff", timeout=10)
    wait(lambda: not node.is_on(CLOUD), 60, f"the cloud's node does not shut down: see {CLOUD.console}")
    call("umount", str(CLOUD.root))
    (CLOUD.disk / "upper").rename(cloud_image)


def _last_line(log: Path) -> str:
    return (log.read_text(errors="replace").strip().splitlines() or ["no output"])[-1]


def _wait_for_the_api() -> None:
    check_script = " && ".join(f"curl -s -o /dev/null -m 5 http://{CLOUD.address}:{port}/" for port in _PORTS)
    error_message = f"Keystone or Neutron does not answer at {CLOUD.address}: script/lab ssh cloud journalctl -n 30"
    wait(lambda: subprocess.run(inside("sh", "-c", check_script), check=False).returncode == 0, 90, error_message)
