"""Saved copies of deployed clusters, which are restored by booting instead of deploying again.

Each node's writable layer becomes a read-only layer on top of its images, like a variant's layer (lab/layers.py). The
database and the brick are copied instead, because they are modified in place. A file in an overlay's lower layer loses
its hard links when it is modified, and Gluster finds files through hard links. A node with its own disk is saved as
an image.

The cluster experiences a simultaneous power cut and restart of all nodes. Disks, names, addresses, machine IDs and host
keys stay the same. The clock is the host's and keeps running.
"""

import filecmp
import hashlib
import json
import os
import shutil
from pathlib import Path
from typing import Any

from lab import disk, file_flags, node, vm
from lab.layout import NODES, STATE_DIR, LabError, Node, run_command, unmount

SAVES_DIR = STATE_DIR / "saves"
MAX_SAVES = 2  # older saves are deleted
ROOT = Path(__file__).parents[1]
SECRETS_DIR = ROOT / "secrets"
COPIED_DIRS = ("var/lib/mysql", "gluster")  # modified in place, or contain hard links
_RECORD_FILE, _PARTIAL_SUFFIX = "save.json", ".partial"
_DEPLOY_INPUTS = ("src", "tasks", "templates", "group_data", "inventory.py", "deploy.py", "config.py")


def compute_save_name(suite: str, variant: str) -> str:
    """Return the default save name, derived from the node type and a hash of the deploy's inputs."""
    digest = hashlib.sha256()
    for input_path in _DEPLOY_INPUTS:
        candidates = [ROOT / input_path, *sorted((ROOT / input_path).rglob("*"))]
        for path in (candidate for candidate in candidates if candidate.is_file() and candidate.suffix != ".pyc"):
            digest.update(f"{path.relative_to(ROOT)} {hashlib.sha256(path.read_bytes()).hexdigest()}\n".encode())
    archive = os.environ.get("WEBHA_DRUPAL_ARCHIVE")
    digest.update(Path(archive).read_bytes() if archive else b"")
    vms = "".join(f"-{name}={kind}" for name, kind in vm.get_kinds().items())
    return f"{suite}-{variant}{vms}-{digest.hexdigest()[:12]}"


def create_save(save_name: str, suite: str, variant: str) -> None:
    """Save the disks of the powered-off nodes and this checkout's secrets; delete the oldest saves."""
    partial = SAVES_DIR / f"{save_name}{_PARTIAL_SUFFIX}"
    shutil.rmtree(partial, ignore_errors=True)
    partial.mkdir(mode=0o700, parents=True)
    immutable_paths = {lab_node.name: _find_immutable_paths(lab_node.disk / "upper") for lab_node in NODES}
    sync_flags = {lab_node.name: _find_sync_flags(lab_node) for lab_node in NODES}
    lower_images = {lab_node.name: _save_node_disk(lab_node, partial / lab_node.name) for lab_node in NODES}
    if SECRETS_DIR.is_dir():
        shutil.copytree(SECRETS_DIR, partial / "secrets")
        (partial / "secrets").chmod(0o700)
    record = {
        "suite": suite,
        "variant": variant,
        "images": lower_images,
        "protected": immutable_paths,
        "sync_flags": sync_flags,
        "vms": vm.get_kinds(),
    }
    (partial / _RECORD_FILE).write_text(json.dumps(record))
    shutil.rmtree(SAVES_DIR / save_name, ignore_errors=True)
    partial.rename(SAVES_DIR / save_name)
    for old_name in list_saves()[MAX_SAVES:]:
        shutil.rmtree(SAVES_DIR / old_name)


def _save_node_disk(lab_node: Node, folder: Path) -> list[str]:
    """Save one node's disk in ``folder`` and return the paths of the images it is based on.

    Directories that are modified in place are copied. The rest of the node's writable layer is kept as a layer.
    """
    (folder / "data").mkdir(parents=True)
    if lab_node.vm_kind:
        lab_node.vm_disk.rename(folder / lab_node.vm_disk.name)
        return []
    if lab_node.has_own_disk:
        disk.sync_disks(lab_node)
        disk.get_root_disk(lab_node).unmount()
        lab_node.disk_image.rename(folder / lab_node.disk_image.name)
        return []
    existing_dirs = [path for path in COPIED_DIRS if (lab_node.root / path).is_dir()]
    if existing_dirs:
        copy_command = ["cp", "-a", "--sparse=always", "--parents", *existing_dirs, str(folder / "data")]
        run_command("env", f"--chdir={lab_node.root}", *copy_command)
    for path in existing_dirs:  # opaque directories hide the contents of the lower layers
        os.setxattr(folder / "data" / path, "trusted.overlay.opaque", b"y")
    lower_images = node.list_mounted_images(lab_node)
    unmount(lab_node.root)
    (lab_node.disk / "upper").rename(folder / "layer-0")
    for path in existing_dirs:
        node.move_to_trash(folder / "layer-0" / path)
    # Layers from the save that this cluster was loaded from are never modified, so hard links are enough.
    saved_layers = [image for image in lower_images if image.is_relative_to(SAVES_DIR)]
    for number, image in enumerate(saved_layers, 1):
        run_command("cp", "-al", str(image), str(folder / f"layer-{number}"))
    return [str(image) for image in lower_images if image not in saved_layers]


def _find_sync_flags(lab_node: Node) -> dict[str, dict[str, int]]:
    """Return the ``chattr +S`` and ``+D`` flags in each directory that is copied from an overlay."""
    if lab_node.vm_kind or lab_node.has_own_disk:
        return {}
    return {
        path: file_flags.find_flags(lab_node.root / path, file_flags.SYNCHRONOUS)
        for path in COPIED_DIRS
        if (lab_node.root / path).is_dir()
    }


def _find_immutable_paths(upper: Path) -> list[str]:
    """Return the paths in an overlay's upper layer that are marked immutable.

    overlayfs stores this flag in an extended attribute, and honours it only in the uppermost layer.
    """
    immutable_paths = []
    for folder, folders, files in os.walk(upper):
        for name in (*folders, *files):
            path = Path(folder, name)
            if "trusted.overlay.protattr" in os.listxattr(path, follow_symlinks=False):
                immutable_paths.append(str(path.relative_to(upper)))
    return immutable_paths


def load_save(save_name: str) -> None:
    """Restore the disks and secrets of a save. The nodes must be off and have no disks."""
    record = _read_record(save_name)
    restore_secrets(save_name)
    for lab_node in NODES:
        saved_dir = SAVES_DIR / save_name / lab_node.name
        if lab_node.vm_kind:
            vm.copy_disk(saved_dir / lab_node.vm_disk.name, lab_node)
            continue
        if (saved_image := saved_dir / lab_node.disk_image.name).exists():
            lab_node.disk.mkdir(parents=True)
            disk.copy_image(saved_image, lab_node.disk_image)
            disk.get_root_disk(lab_node).mount()
            continue
        node.create_overlay_dirs(lab_node)
        run_command("cp", "-a", "--sparse=always", f"{saved_dir}/data/.", str(lab_node.disk / "upper"))
        for path, flags in record.get("sync_flags", {}).get(lab_node.name, {}).items():
            file_flags.add_flags(lab_node.disk / "upper" / path, flags)
        node.mount_images(lab_node, [*sorted(saved_dir.glob("layer-*")), *map(Path, record["images"][lab_node.name])])
        for path in record["protected"][lab_node.name]:
            run_command("chattr", "+i", str(lab_node.root / path))


def get_suite_and_variant(save_name: str) -> tuple[str, str]:
    """Return the save's suite and variant."""
    record = _read_record(save_name)
    return record["suite"], record["variant"]


def get_vm_kinds(save_name: str) -> dict[str, str]:
    """Return the kind of each VM node in the save."""
    return dict(_read_record(save_name).get("vms", {}))


def require_loadable(save_name: str) -> None:
    """Raise LabError if the save cannot be loaded here. Call this before changing the running lab."""
    record = _read_record(save_name)
    missing_images = [image for images in record["images"].values() for image in images if not Path(image).is_dir()]
    if missing_images:
        raise LabError(f"the save {save_name} stands on {missing_images[0]}, which is gone: deploy and save anew")
    if SECRETS_DIR.is_dir() and any(SECRETS_DIR.iterdir()) and not has_saved_secrets(save_name):
        raise LabError(f"{SECRETS_DIR} is another cluster's: move it away first, the save {save_name} brings its own")


def restore_secrets(save_name: str) -> None:
    """Copy the save's secrets into this checkout."""
    saved_secrets = SAVES_DIR / save_name / "secrets"
    if saved_secrets.is_dir() and not has_saved_secrets(save_name):
        shutil.copytree(saved_secrets, SECRETS_DIR, dirs_exist_ok=True)
        SECRETS_DIR.chmod(0o700)


def has_saved_secrets(save_name: str) -> bool:
    """Return True if this checkout has an identical copy of every secret in the save."""
    saved_secrets = SAVES_DIR / save_name / "secrets"
    files = [path.relative_to(saved_secrets) for path in saved_secrets.rglob("*") if path.is_file()]
    return all(
        (SECRETS_DIR / path).is_file() and filecmp.cmp(SECRETS_DIR / path, saved_secrets / path, shallow=False)
        for path in files
    )


def _read_record(save_name: str) -> dict[str, Any]:
    if save_name not in list_saves():
        record = ", ".join(list_saves()) or "none"
        raise LabError(f"there is no save {save_name!r}; there is: {record}")
    return dict(json.loads((SAVES_DIR / save_name / _RECORD_FILE).read_text()))


def list_saves() -> list[str]:
    """Return the names of all saves, newest first."""
    mtimes = {
        record_path.parent.name: record_path.stat().st_mtime for record_path in SAVES_DIR.glob(f"*/{_RECORD_FILE}")
    }
    return sorted((name for name in mtimes if not name.endswith(_PARTIAL_SUFFIX)), key=mtimes.__getitem__, reverse=True)
