"""Name the folders that fill a disk, and say what is safe to delete in each."""

from concurrent.futures import ThreadPoolExecutor
from math import inf
from pathlib import Path

from webha_node.system import sites
from webha_node.system.commands import run

_MEASURE_SECONDS = 4  # within the time limit of the status
_SHOWN_FOLDERS = 5
_BRICK_ADVICE = "uploads and releases; delete them only through the site"
_FOREIGN_FOLDERS = ("/home", "/opt", "/root", "/srv", "/tmp", "/var/backups", "/var/mail", "/var/tmp")  # noqa: S108 (they are only measured)
ADVICE_BY_FOLDER = {
    "/var/lib/mysql": "the database; never delete files here",
    "/var/lib/webha": "the sites' code; keep it",
    "/var/lib/webha/backup": "its folders are safe to delete while no backup or restore runs",
    "/var/lib/webha/changed-code": "safe to delete",
    "/var/cache/apt": "safe: apt-get clean",
    "/var/log": "files that end in .1 or .gz are safe to delete",
    "/var/log/journal": "safe: journalctl --vacuum-size=20M",
    "/var": "its other contents",
    **dict.fromkeys(_FOREIGN_FOLDERS, "your own files"),
}


def describe_space_users(directory: str, brick: str, *, count_files: bool) -> str:
    """Return the largest of the known folders on the file system of ``directory``, each with its size and advice."""
    advice, device = {**ADVICE_BY_FOLDER, brick: _BRICK_ADVICE}, Path(directory).stat().st_dev
    folders = [folder for folder in advice if Path(folder).is_dir() and Path(folder).stat().st_dev == device]
    # du's own -x would touch the volume's mount, which may hang, and would skip all files on overlayfs.
    mounts = [line.split()[1] for line in Path("/proc/mounts").read_text(errors="replace").splitlines()]

    def measure_folder(folder: str) -> float:
        exclusions = [f"--exclude={other}" for other in (*advice, *mounts) if other.startswith(f"{folder}/")]
        unit = "--inodes" if count_files else "-B1000000"
        return _measure(folder, unit, *exclusions)

    with ThreadPoolExecutor(len(advice)) as pool:
        sizes = sorted(zip(pool.map(measure_folder, folders), folders, strict=True), reverse=True)
    unmeasured = [entry for entry in sizes if entry[0] == inf]
    measured = sizes[len(unmeasured) :][:_SHOWN_FOLDERS]
    parts = []
    for size, folder in unmeasured + measured if count_files else measured + unmeasured:  # many files may be small
        amount = "with too many files to measure" if size == inf else f"{size:,} {'files' if count_files else 'MB'}"
        parts.append(f"{folder} {amount} ({advice[folder]})")
    return ", ".join(parts)


def describe_site_sizes(brick: str) -> str:
    """Return the sites on a brick with their sizes, the largest first."""
    names = [sites.FIRST_SITE, *(folder.name for folder in Path(brick, sites.FURTHER_SITES_DIR).glob("*"))]
    exclusions = [f"--exclude={brick}/{name}" for name in (".glusterfs", sites.FURTHER_SITES_DIR)]

    def measure_site(name: str) -> float:
        return _measure(sites.get_site_root(brick, name), "-B1000000", *exclusions)

    with ThreadPoolExecutor(len(names)) as pool:
        sizes = sorted(zip(pool.map(measure_site, names), names, strict=True), reverse=True)
    return ", ".join(
        f"{name} {'(too many files to measure)' if size == inf else f'{size:,} MB'}" for size, name in sizes
    )


def _measure(folder: str, *options: str) -> float:
    words = run("du", "-sD", *options, folder, seconds=_MEASURE_SECONDS).stdout.split()
    return int(words[0]) if words else inf
