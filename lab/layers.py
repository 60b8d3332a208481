"""The read-only layers under a node's disk: the base image, and the variant's layers on top.

Each layer is built once and cached.
"""

import hashlib
import runpy
import shutil
import subprocess
import sys
from pathlib import Path

from lab import image
from lab.cgroup import Cgroup
from lab.layout import NODES, SPARES, STATE_DIR, LabError, Node
from lab.network import build_hub_command
from lab.variant import Variant

_SCRIPTS_DIR = Path(__file__).with_name("variants")
_BUILD_ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND": "noninteractive", "LC_ALL": "C.UTF-8"}

# Runs in a private mount namespace, so an interrupted build leaves no mounts behind. $1 lists the lower images, and $2
# is the working directory.
_CHROOT_SCRIPT = """
cd "$2"
mount -t overlay -o "lowerdir=$1,upperdir=upper,workdir=work" webha-lab root
mount -t proc proc root/proc
mount --rbind /dev root/dev
mount -t tmpfs tmpfs root/run
mount -t tmpfs tmpfs root/tmp
exec chroot root sh -eu -s
"""

# Keeps daemons from starting during package installation. The package lists are deleted because they would go stale.
_SCRIPT_PRELUDE = """
umask 022
install_packages() {
    printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d
    chmod 755 /usr/sbin/policy-rc.d
    apt-get -q update
    apt-get -q -y --no-install-recommends install "$@"
    apt-get clean
    rm -rf /var/lib/apt/lists/* /usr/sbin/policy-rc.d
}
"""


def ensure_node_images(suite: str, variant: Variant) -> dict[Node, tuple[Path, ...]]:
    """Return each node's images, uppermost first, building any that are missing.

    The gateway must be running.
    """
    base = (image.ensure_base_image(suite),)
    common_images = _stack_layers(base, variant.everywhere)
    first_node_images = _stack_layers(common_images, variant.first)
    return {
        node: _add_vm_layer(node, first_node_images if node == NODES[0] else common_images)
        for node in (*NODES, *SPARES)
    }


def _add_vm_layer(node: Node, images: tuple[Path, ...]) -> tuple[Path, ...]:
    """Add a layer with kernel, boot loader and network setup if the node is a VM."""
    if node.vm_kind is None:
        return images
    return (_ensure_layer(f"vm-{node.vm_kind}", images, (_SCRIPTS_DIR / "vm.sh").read_text()), *images)


def _stack_layers(images: tuple[Path, ...], scripts: tuple[str, ...]) -> tuple[Path, ...]:
    for name in scripts:
        images = (_ensure_layer(name, images), *images)
    return images


def _ensure_layer(name: str, images: tuple[Path, ...], preamble: str = "") -> Path:
    script = (
        _SCRIPT_PRELUDE
        + preamble
        + (_SCRIPTS_DIR / f"{name}.sh").read_text().replace("@packages@", " ".join(_list_deploy_packages()))
    )
    recipe = "\n".join([*(lower.name for lower in images), _CHROOT_SCRIPT, script])
    layer_path = STATE_DIR / "images" / f"{name}-{hashlib.sha256(recipe.encode()).hexdigest()[:12]}"
    if not layer_path.exists():
        print(f"lab: making the layer {name} (once on this machine)", file=sys.stderr)
        _build_layer(name, layer_path, images, script)
    return layer_path


def _list_deploy_packages() -> list[str]:
    """Return the Debian packages that a deploy from this checkout installs."""
    settings = runpy.run_path(str(Path(__file__).parents[1] / "group_data/all.py"))
    package_names = {
        package for name, packages in settings.items() if name.endswith("_packages") for package in packages
    }
    return sorted({*package_names, "php-fpm"})


def _build_layer(name: str, layer_path: Path, images: tuple[Path, ...], script: str) -> None:
    partial = layer_path.with_name(f"{layer_path.name}.partial")
    if partial.exists():
        shutil.rmtree(partial)
    for folder in ("upper", "work", "root"):
        (partial / folder).mkdir(parents=True)
    (partial / "upper").chmod(0o755)
    command = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-euc", _CHROOT_SCRIPT, "layer"]
    result = subprocess.run(
        Cgroup("build").wrap_command(*build_hub_command(*command, ":".join(map(str, images)), str(partial))),
        input=script,
        capture_output=True,
        text=True,
        errors="replace",
        env=_BUILD_ENVIRONMENT,
        check=False,
    )
    if result.returncode != 0:
        lines = (result.stderr.strip() or result.stdout.strip()).splitlines()
        errors = [line for line in lines if line.startswith("E: ")] or lines[-3:] or [f"exit code {result.returncode}"]
        shutil.rmtree(partial, ignore_errors=True)
        raise LabError(f"the layer {name} could not be made: {'; '.join(errors)}")
    (partial / "upper").rename(layer_path)
    shutil.rmtree(partial)
