"""The commands that write every file. They take hours at the large size, so they run at smaller ones."""

import shutil
import subprocess
import tempfile
from pathlib import Path

from tests.faults.comparison import HERE
from tests.lab.nodes import ADDRESSES, ROOT, everywhere, find_active_node, lab, on
from tests.large import cluster
from tests.large.cluster import EMPTY, FOLDER, LARGE, NO_TIMEOUT, SMALL, Site, run_webha
from tests.large.meter import Figures, measure
from tests.large.routine import CONFIRM
from tests.large.write_uploads import write_uploads

SIZES = (5000, 50_000)
_CHECKSUM = "find . -name 'image-*' -print0 | LC_ALL=C sort -z | xargs -0 sha256sum | sha256sum"


def _compute_checksum(folder: Path) -> str:
    return subprocess.check_output(("sh", "-c", _CHECKSUM), cwd=folder, text=True).strip()


def _assert_on_all_bricks(site: Site, checksum: str) -> None:
    assert everywhere(f"cd {site.brick_uploads} && {_CHECKSUM}") == dict.fromkeys(ADDRESSES, checksum)


def create_archive(count: int) -> tuple[Path, str]:
    """Return an archive of new uploads, and the checksum of all of them."""
    archive = FOLDER / "uploads.tar"
    with tempfile.TemporaryDirectory() as folder:
        write_uploads(Path(folder, "uploads"), count)
        subprocess.run(("tar", "-cf", archive, "-C", folder, "uploads"), check=True)
        return archive, _compute_checksum(Path(folder, "uploads"))


def remove_uploads(site: Site) -> None:
    folders = "find . -mindepth 1 -maxdepth 1 -print0"
    on(find_active_node(), f"cd {site.uploads} && {folders} | xargs -0rn 1 -P 8 rm -rf", timeout=NO_TIMEOUT)


def measure_writing(site: Site, checksum: str, *arguments: str, checkout: Path = ROOT) -> Figures:
    """Measure a command, after which every brick must have the uploads."""
    with measure(" ".join(arguments)) as figures:
        run_webha(*arguments, checkout=checkout)
    _assert_on_all_bricks(site, checksum)
    return figures


def measure_export(site: Site, checksum: str) -> Figures:
    with measure("export") as figures:
        run_webha("export", "--site", site.name, "--to", "export")
    subprocess.run(("tar", "-xf", "files.tar.gz"), cwd=FOLDER / "export", check=True)
    assert _compute_checksum(FOLDER / "export/files") == checksum
    shutil.rmtree(FOLDER / "export")
    return figures


def measure_healing(checksum: str) -> Figures:
    node = next(name for name in reversed(ADDRESSES) if name != find_active_node())
    lab("cut", node)
    lab("renew", node)
    on(node, "systemctl stop mariadb", check=False)  # see boot_packaged_nodes
    cluster.limit_memory()
    return measure_writing(LARGE, checksum, "replace", node)


def measure_bulk_commands(count: int) -> Figures:
    """Measure each command with this many uploads. The cluster must not be a filled one, because it is replaced."""
    for site in (LARGE, EMPTY):
        remove_uploads(site)
    archive, checksum = create_archive(count)
    results = {"import": measure_writing(LARGE, checksum, "import", "--site", LARGE.name, "--files", str(archive))}
    results["export"] = measure_export(LARGE, checksum)
    run_webha("backup")
    results["replace"] = measure_healing(checksum)
    lab("reset", timeout=NO_TIMEOUT)  # this keeps the repository
    everywhere("systemctl stop mariadb")
    cluster.limit_memory()
    results["restore on bare nodes"] = measure_writing(LARGE, checksum, "restore")
    for name in ("copy", "copy again"):
        results[name] = measure_writing(EMPTY, checksum, "copy", LARGE.name, EMPTY.name, "--live", *CONFIRM)
    return results


def measure_rates(name: str = HERE, checkout: Path = ROOT, count: int = SMALL.files) -> Figures:
    """Return the files a second of an import and of a restore, counting the whole command."""
    site, options = EMPTY, ("--site", EMPTY.name)
    archive, checksum = create_archive(count)
    remove_uploads(site)
    imported = measure_writing(site, checksum, "import", *options, "--files", str(archive), checkout=checkout)
    run_webha("backup", *options, checkout=checkout)
    remove_uploads(site)
    restore = ("restore", *options, "--part", "files", "--no-before", *CONFIRM)
    restored = measure_writing(site, checksum, *restore, checkout=checkout)
    return {name: {"import": round(count / imported["seconds"]), "restore": round(count / restored["seconds"])}}
