"""Time the operations that synchronous bricks make slower, on the running cluster."""

import argparse
import os
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import median

from lab import disk, lifecycle
from lab.layout import NODES
from lab.node import switch_off
from tests.faults.cluster_folder import ClusterFolder, add_folder_arguments
from tests.faults.comparison import run_benchmark
from tests.faults.ledger import BRICK
from tests.faults.report import describe_machine, print_result
from tests.faults.site import install_page
from tests.faults.site_client import SiteClient
from tests.lab import nodes

DEFAULT_NAMES = ("upload", "large-upload", "logged-in-page", "session-page", "import", "heal")
_PAGE = "webha-write-cost.php"
_BATCH_FILES, _BATCH_FILE_BYTES = 300, 50_000  # in an import and in a heal
_FILES_PER_FOLDER = 500


class CostBenchmark:
    """Measurements on the cluster's first site. Each ``time_`` method returns seconds."""

    def __init__(self, cluster: ClusterFolder, work_dir: Path) -> None:
        self._cluster, self._site, self._work_dir = cluster, cluster.sites[0], work_dir
        self._folder = f"{self._site.uploads}/write-cost"
        self._client = SiteClient(self._site, work_dir / "cookies")
        self._has_first_backup = False

    def prepare(self) -> None:
        nodes.on("nodoha", f"mkdir -p {self._folder} && chown --reference={self._site.uploads} {self._folder}")
        code = Path(__file__).with_suffix(".php").read_text().replace("@folder@", self._folder)
        install_page(self._site.root, _PAGE, code)

    def clear(self) -> None:
        nodes.on("nodoha", f"rm -rf {self._folder} {self._site.root}/{_PAGE}")

    def time_upload(self, size: int, count: int) -> float:
        file = self._work_dir / "upload.bin"
        file.write_bytes(os.urandom(size))
        return self._client.time_requests(_PAGE, count, "-H", "Expect:", "-F", f"upload=@{file}")

    def time_session_page(self) -> float:
        return self._client.time_requests(_PAGE, 50)

    def time_logged_in_page(self) -> float:
        self._client.log_in(self._cluster.path)
        return self._client.time_requests("admin/content" if self._site.app == "drupal" else "wp-admin/edit.php", 30)

    def _time_command(self, *arguments: str) -> float:
        started_at = time.monotonic()
        self._cluster.run(*arguments, "--site", self._site.name)
        return time.monotonic() - started_at

    def time_import(self) -> float:
        archive, folder = self._work_dir / "uploads.tar", f"{Path(self._folder).name}/import-{time.time_ns()}"
        files = {f"{folder}/{number}.txt": os.urandom(_BATCH_FILE_BYTES // 2).hex() for number in range(_BATCH_FILES)}
        self._site.write_archive(archive, files)
        return self._time_command("import", "--files", str(archive))

    def time_heal(self) -> float:
        """Write files while a passive node is off. Time their arrival on its brick, without the node's boot."""
        active = nodes.find_active_node()
        node = next(node for node in reversed(NODES) if node.name != active)
        folder = f"{self._folder}/heal-{time.time_ns()}"
        copy, total = Path(f"{node.root}{folder.replace(nodes.DOCROOT, BRICK, 1)}"), _BATCH_FILES * _BATCH_FILE_BYTES
        switch_off(node)
        try:
            nodes.on(
                active, f"mkdir {folder} && head -c {total} /dev/urandom | split -b {_BATCH_FILE_BYTES} - {folder}/"
            )
        finally:
            lifecycle.boot_node(node)
        nodes.wait_until(lambda: any(copy.glob("*")), 300, "the heal begins", 0.02)
        seconds = nodes.wait_until(
            lambda: sum(file.stat().st_size for file in copy.iterdir()) == total, 600, "the heal ends", 0.05
        )
        nodes.wait_for_healthy_cluster(240)
        return seconds

    def time_later_backup(self, files: int) -> float:
        """Time a backup after one new upload. The many files stay for the next run, because they take long to write."""
        if not self._has_first_backup:
            folder = f"{self._folder}-backup"
            write = f"mkdir -p @ && head -c {_FILES_PER_FOLDER}K /dev/urandom | split -b 1K - @/ && touch @/complete"
            fill = f"seq {-(-files // _FILES_PER_FOLDER)} | xargs -P 6 -I @ sh -c '[ -e @/complete ] || {{ {write}; }}'"
            nodes.on(nodes.find_active_node(), f"mkdir -p {folder} && cd {folder} && {fill}", timeout=3600)
            self._time_command("backup")
            disk.sync_disks(*NODES)
            self._has_first_backup = True
        self.time_upload(100_000, 1)
        return self._time_command("backup")


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="script/bench write-cost", description=__doc__)
    add_folder_arguments(parser)
    parser.add_argument("names", nargs="*", choices=[*DEFAULT_NAMES, "backup", []], help="default: all except backup")
    parser.add_argument("--times", type=int, default=3)
    parser.add_argument("--backup-files", type=int, default=50_000, metavar="N")
    arguments = parser.parse_args()
    if arguments.times < 1:
        parser.error("--times must be at least 1")
    return arguments


def main() -> None:
    arguments = parse_arguments()
    cluster, seconds = ClusterFolder(arguments.folder, arguments.checkout), {}
    nodes.use_own_disks()
    with tempfile.TemporaryDirectory() as work_dir:
        benchmark = CostBenchmark(cluster, Path(work_dir))
        measurements: dict[str, Callable[[], float]] = {
            "upload": partial(benchmark.time_upload, 100_000, 30),
            "large-upload": partial(benchmark.time_upload, 1_900_000, 7),  # PHP's default limit is 2 MB
            "logged-in-page": benchmark.time_logged_in_page,
            "session-page": benchmark.time_session_page,
            "import": benchmark.time_import,
            "heal": benchmark.time_heal,
            "backup": partial(benchmark.time_later_backup, arguments.backup_files),
        }
        benchmark.prepare()
        try:
            for name in arguments.names or DEFAULT_NAMES:
                disk.sync_disks(*NODES)
                runs = [round(measurements[name](), 4) for _ in range(arguments.times)]
                seconds[name] = {"median": round(median(runs), 4), "runs": runs}
                print(f"{name}: {median(runs):.4g} s {runs}", flush=True)
        finally:
            benchmark.clear()
    result = {"machine": describe_machine(), "file_system": disk.get_file_system(NODES[0]), "seconds": seconds}
    print_result(result, arguments.json)


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
