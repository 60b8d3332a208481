"""Deployed clusters that are kept, and come back by a boot in place of a deploy.

What the nodes wrote to their disks becomes a layer over their images, as a variant's is (lab/layers.py). The database and
the brick are copied instead: they are changed in place, and a file of an overlay's lower layer loses its hard links when
it is changed, by which Gluster finds files. To the cluster it is a power cut of all nodes at once and their
return: disks, names, addresses, machine-ids and host keys are the same, and the clock is the host's, which goes on.
"""

import filecmp
import hashlib
import json
import os
import shutil
from pathlib import Path
from typing import Any

from lab import node, vm
from lab.layout import NODES, STATE, LabError, Node, call

SAVES = STATE / "saves"
KEPT = 2  # the newest ones
ROOT = Path(__file__).parents[1]
SECRETS = ROOT / "secrets"
IN_PLACE = ("var/lib/mysql", "gluster")  # what is changed in place, or has hard links
_RECORD, _PARTIAL = "save.json", ".partial"
_DECIDES = ("src", "tasks", "templates", "group_data", "inventory.py", "deploy.py", "config.py")


def name(suite: str, variant: str) -> str:
    """Return what a cluster is called that this checkout deploys on such nodes."""
    digest = hashlib.sha256()
    for top in _DECIDES:
        found = [ROOT / top, *sorted((ROOT / top).rglob("*"))]
        for path in (one for one in found if one.is_file() and one.suffix != ".pyc"):
            digest.update(f"{path.relative_to(ROOT)} {hashlib.sha256(path.read_bytes()).hexdigest()}\n".encode())
    archive = os.environ.get("WEBHA_DRUPAL_ARCHIVE")
    digest.update(Path(archive).read_bytes() if archive else b"")
    vms = "".join(f"-{name}={kind}" for name, kind in vm.get_kinds().items())
    return f"{suite}-{variant}{vms}-{digest.hexdigest()[:12]}"


def save(called: str, suite: str, variant: str) -> None:
    """Keep the disks of nodes that are off, and the secrets of this checkout; the oldest saves go."""
    partial = SAVES / f"{called}{_PARTIAL}"
    shutil.rmtree(partial, ignore_errors=True)
    partial.mkdir(mode=0o700, parents=True)
    protected = {one.name: _protected(one.disk / "upper") for one in NODES}
    below = {one.name: _keep(one, partial / one.name) for one in NODES}
    if SECRETS.is_dir():
        shutil.copytree(SECRETS, partial / "secrets")
        (partial / "secrets").chmod(0o700)
    known = {"suite": suite, "variant": variant, "images": below, "protected": protected, "vms": vm.get_kinds()}
    (partial / _RECORD).write_text(json.dumps(known))
    shutil.rmtree(SAVES / called, ignore_errors=True)
    partial.rename(SAVES / called)
    for old in listed()[KEPT:]:
        shutil.rmtree(SAVES / old)


def _keep(one: Node, folder: Path) -> list[str]:
    """Copy what is changed in place, keep the rest of what the node wrote as a layer; return the images below it."""
    (folder / "data").mkdir(parents=True)
    if one.vm_kind:
        one.vm_disk.rename(folder / one.vm_disk.name)
        return []
    there = [path for path in IN_PLACE if (one.root / path).is_dir()]
    if there:
        copied = ["cp", "-a", "--sparse=always", "--parents", *there, str(folder / "data")]
        call("env", f"--chdir={one.root}", *copied)
    for path in there:  # nothing of the layers below shows through
        os.setxattr(folder / "data" / path, "trusted.overlay.opaque", b"y")
    below = node.images(one)
    call("umount", str(one.root))
    (one.disk / "upper").rename(folder / "layer-0")
    for path in there:
        shutil.rmtree(folder / "layer-0" / path, ignore_errors=True)
    # Layers of the save that this cluster came from: nobody writes to them, so a second name is enough.
    of_a_save = [image for image in below if image.is_relative_to(SAVES)]
    for number, image in enumerate(of_a_save, 1):
        call("cp", "-al", str(image), str(folder / f"layer-{number}"))
    return [str(image) for image in below if image not in of_a_save]


def _protected(upper: Path) -> list[str]:
    """Return what is immutable: an overlay keeps that beside the file, and asks its uppermost layer alone."""
    found = []
    for folder, folders, files in os.walk(upper):
        for name in (*folders, *files):
            path = Path(folder, name)
            if "trusted.overlay.protattr" in os.listxattr(path, follow_symlinks=False):
                found.append(str(path.relative_to(upper)))
    return found


def load(called: str) -> None:
    """Give nodes that are off and have no disk those of the save, and the checkout its secrets."""
    known = _record(called)
    give_back_secrets(called)
    for one in NODES:
        kept = SAVES / called / one.name
        if one.vm_kind:
            vm.copy_disk(kept / one.vm_disk.name, one)
            continue
        node.make_folders(one)
        call("cp", "-a", "--sparse=always", f"{kept}/data/.", str(one.disk / "upper"))
        node.mount_images(one, [*sorted(kept.glob("layer-*")), *map(Path, known["images"][one.name])])
        for path in known["protected"][one.name]:
            call("chattr", "+i", str(one.root / path))


def kind(called: str) -> tuple[str, str]:
    """Return the save's suite and variant."""
    known = _record(called)
    return known["suite"], known["variant"]


def get_vm_kinds(called: str) -> dict[str, str]:
    """Return the kind of each VM node in the save."""
    return dict(_record(called).get("vms", {}))


def check(called: str) -> None:
    """Refuse a save that cannot be loaded here, before anything of the lab that runs is touched."""
    known = _record(called)
    gone = [image for images in known["images"].values() for image in images if not Path(image).is_dir()]
    if gone:
        raise LabError(f"the save {called} stands on {gone[0]}, which is gone: deploy and save anew")
    if SECRETS.is_dir() and any(SECRETS.iterdir()) and not _same_secrets(called):
        raise LabError(f"{SECRETS} is another cluster's: move it away first, the save {called} brings its own")


def give_back_secrets(called: str) -> None:
    """Put the secrets of the save into this checkout."""
    kept = SAVES / called / "secrets"
    if kept.is_dir() and not _same_secrets(called):
        shutil.copytree(kept, SECRETS, dirs_exist_ok=True)
        SECRETS.chmod(0o700)


def _same_secrets(called: str) -> bool:
    """Whether this checkout has every secret of the save as it is there; it may have more."""
    kept = SAVES / called / "secrets"
    files = [one.relative_to(kept) for one in kept.rglob("*") if one.is_file()]
    return all((SECRETS / one).is_file() and filecmp.cmp(SECRETS / one, kept / one, shallow=False) for one in files)


def _record(called: str) -> dict[str, Any]:
    if called not in listed():
        known = ", ".join(listed()) or "none"
        raise LabError(f"there is no save {called!r}; there is: {known}")
    return dict(json.loads((SAVES / called / _RECORD).read_text()))


def listed() -> list[str]:
    """Return the saves, the newest first."""
    found = {one.parent.name: one.stat().st_mtime for one in SAVES.glob(f"*/{_RECORD}")}
    return sorted((name for name in found if not name.endswith(_PARTIAL)), key=found.__getitem__, reverse=True)
