"""The lab's OpenStack: an extra node that runs Debian's Keystone, Neutron and OVN.

The node is built once and cached as an image. There is no Nova: :func:`plug_node` makes a node an instance.
"""

import hashlib
import json
import os
import subprocess
import sys
from dataclasses import asdict
from pathlib import Path

from lab import access, hypervisor, image, node
from lab.access import CLOUDS_YAML
from lab.layout import CLOUD, EXTERNAL_GATEWAY, RUN_DIR, STATE_DIR, Instance, LabError, Node, run_command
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
    hypervisor.connect_external_network()
    _write_clouds_yaml()


def ensure_running() -> None:
    """Boot the cloud node of the running lab if it is off."""
    if not node.is_on(CLOUD):
        node.switch_on(CLOUD)
        node.wait_until_reachable(CLOUD, bare=False)
        _wait_for_api()
        hypervisor.connect_external_network()


def plug_node(lab_node: Node, port: str) -> None:
    """Bind a Neutron port, given by its name or ID, and boot a container node with it as its only network."""
    if not is_enabled():
        raise LabError("the lab has no cloud: script/lab up --cloud")
    if lab_node is CLOUD or lab_node.vm_kind:
        raise LabError(f"{lab_node.name} cannot be plugged into the cloud: only container nodes can")
    if not lab_node.disk.exists():
        raise LabError(f"{lab_node.name} has no disk: script/lab renew {lab_node.name}")
    binding = build_hub_command(sys.executable, "-P", "-m", "lab.nova", port)
    instance = Instance(**json.loads(run_command("env", f"OS_CLIENT_CONFIG_FILE={CLOUDS_YAML}", *binding)))
    node.switch_off(lab_node)
    lab_node.instance_file.write_text(json.dumps(asdict(instance)))
    proxy = f'Acquire::http::Proxy "http://{EXTERNAL_GATEWAY}:3142";\n'
    (lab_node.root / "etc/apt/apt.conf.d/91lab-cloud").write_text(proxy)
    node.switch_on(lab_node)
    node.wait_until_reachable(lab_node, bare=False)


def remove_cloud() -> None:
    """Remove the cloud from the lab, keeping only its cached image."""
    CLOUDS_YAML.unlink(missing_ok=True)
    node.switch_off(CLOUD)
    node.discard_disk(CLOUD)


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
        print("lab: building the cloud (once on this machine, about four minutes)", file=sys.stderr)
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
            raise LabError(
                f"Keystone, Neutron and OVN could not be installed: {_read_last_line(log)} (all of it: {log})"
            )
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
    # Neutron's workers have nothing to save, so the shutdown need not wait for them.
    access.try_ssh_command(CLOUD, "apt-get clean; systemctl kill -s KILL neutron-api; systemctl poweroff", timeout=30)
    wait_for_condition(lambda: not node.is_on(CLOUD), 120, f"the cloud's node does not shut down: see {CLOUD.console}")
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
