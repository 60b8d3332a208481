"""The lab's OpenStack: an extra node that runs Debian's Keystone and Neutron API.

The node is built once and cached as an image. Only the API is real; the lab forwards the packets itself. It provides an
external network namespace, ``client``, and NAT rules in the hub that do what a Neutron router does for an associated
floating IP. ``script/lab forward`` installs those rules for the address that Neutron has associated.
"""

import hashlib
import os
import subprocess
import sys
from pathlib import Path

from lab import access, image, network, node
from lab.access import CLOUDS_YAML
from lab.layout import CLOUD, RUN_DIR, STATE_DIR, VIP, LabError, run_command
from lab.network import build_hub_command
from lab.patience import wait_for_condition
lazy from lab import tenant

_SUITE = "trixie"
_INSTALL_SCRIPT = Path(__file__).with_name("cloud.sh")
_TENANT_SCRIPT = Path(__file__).with_name("tenant.py")
_API_PORTS = (5000, 9696)


def is_enabled() -> bool:
    """Return True if the running lab has a cloud."""
    return CLOUDS_YAML.exists()


def create_cloud() -> None:
    """Add a fresh cloud to the running lab and wait until its APIs respond."""
    cloud_image = _ensure_cloud_image()
    _boot_from_layers(cloud_image, image.ensure_base_image(_SUITE))
    _wait_for_api()
    network.create_external_client()
    _write_clouds_yaml()


def ensure_running() -> None:
    """Boot the cloud node of the running lab if it is off."""
    if not node.is_on(CLOUD):
        node.switch_on(CLOUD)
        node.wait_until_reachable(CLOUD, bare=False)
        _wait_for_api()


def forward_floating_ip() -> str:
    """Forward the floating IP that the project has associated with the virtual IP, and return it."""
    listing = ("--os-cloud", "lab", "floating", "ip", "list", "--fixed-ip-address", VIP, "-f", "value")
    client = ("env", f"OS_CLIENT_CONFIG_FILE={CLOUDS_YAML}", str(Path(sys.executable).with_name("openstack")))
    address = run_command(*build_hub_command(*client, *listing, "-c", "Floating IP Address")).strip()
    if not address:
        raise LabError(f"no floating IP is associated with {VIP}: deploy with --data openstack_cloud=lab")
    network.forward_floating_ip(address)
    return address


def remove_cloud() -> None:
    """Remove the cloud from the lab, keeping only its cached image."""
    CLOUDS_YAML.unlink(missing_ok=True)
    node.switch_off(CLOUD)
    node.discard_disk(CLOUD)
    network.remove_external_client()


def _boot_from_layers(*layers: Path) -> None:
    node.discard_disk(CLOUD)
    node.create_bare_disk(CLOUD, *layers)
    node.switch_on(CLOUD)
    node.wait_until_reachable(CLOUD, bare=True)


def _write_clouds_yaml() -> None:
    CLOUDS_YAML.write_text(tenant.render_clouds_yaml())
    CLOUDS_YAML.chmod(0o600)


def _ensure_cloud_image() -> Path:
    base = image.ensure_base_image(_SUITE)
    recipe = "\n".join([base.name, _INSTALL_SCRIPT.read_text(), _TENANT_SCRIPT.read_text()])
    cloud_image = STATE_DIR / "images" / f"cloud-{hashlib.sha256(recipe.encode()).hexdigest()[:12]}"
    if not cloud_image.exists():
        print("lab: building the cloud (once on this machine, about two minutes)", file=sys.stderr)
        _build_cloud_image(base, cloud_image)
    return cloud_image


def _build_cloud_image(base: Path, cloud_image: Path) -> None:
    """Install and populate OpenStack on a bare node, and keep the node's writable layer as the image."""
    _boot_from_layers(base)
    log = RUN_DIR / "cloud.log"
    with log.open("ab") as log_file, _INSTALL_SCRIPT.open("rb") as script:
        install_result = subprocess.run(
            access.build_ssh_command(CLOUD, "sh", "-s", CLOUD.address, tenant.PASSWORD),
            stdin=script,
            stdout=log_file,
            stderr=log_file,
            check=False,
        )
        if install_result.returncode != 0:
            raise LabError(f"Keystone and Neutron could not be installed: {_read_last_line(log)} (all of it: {log})")
        _wait_for_api()
        _write_clouds_yaml()
        tenant_result = subprocess.run(
            build_hub_command(sys.executable, "-P", "-m", "lab.tenant"),
            env={**os.environ, "OS_CLIENT_CONFIG_FILE": str(CLOUDS_YAML)},
            stdin=subprocess.DEVNULL,
            stdout=log_file,
            stderr=log_file,
            check=False,
        )
    CLOUDS_YAML.unlink()
    if tenant_result.returncode != 0:
        raise LabError(f"{_read_last_line(log)} (all of it: {log})")
    access.try_ssh_command(CLOUD, "apt-get clean; systemctl poweroff", timeout=10)
    wait_for_condition(lambda: not node.is_on(CLOUD), 60, f"the cloud's node does not shut down: see {CLOUD.console}")
    run_command("umount", str(CLOUD.root))
    (CLOUD.disk / "upper").rename(cloud_image)


def _read_last_line(log: Path) -> str:
    return (log.read_text(errors="replace").strip().splitlines() or ["no output"])[-1]


def _wait_for_api() -> None:
    check_script = " && ".join(f"curl -s -o /dev/null -m 5 http://{CLOUD.address}:{port}/" for port in _API_PORTS)
    error_message = f"Keystone or Neutron does not answer at {CLOUD.address}: script/lab ssh cloud journalctl -n 30"
    wait_for_condition(
        lambda: subprocess.run(build_hub_command("sh", "-c", check_script), check=False).returncode == 0,
        90,
        error_message,
    )
