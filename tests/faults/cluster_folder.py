"""The lab's running cluster, as its cluster folder describes it: sites, uploads and ``webha`` commands."""

import argparse
import contextlib
import io
import os
import re
import runpy
import shlex
import signal
import subprocess
import tarfile
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from lab import access, network
from lab.layout import RUN_DIR, LabError
from lab.patience import scale_timeout
from tests.faults.site import Site
from tests.lab.nodes import DOCROOT, ROOT, VIP
from webha_node.system.sites import FIRST_SITE, get_site_root

COMMAND_LOG = RUN_DIR / "commands.log"
_UPLOAD_PATHS = {"drupal": "sites/default/files", "wordpress": "wp-content/uploads"}


@dataclass(frozen=True)
class HostedSite:
    """A Drupal or WordPress site of the cluster."""

    name: str
    app: str
    host: str
    source: Path | None

    @property
    def root(self) -> str:
        return get_site_root(DOCROOT, self.name)

    @property
    def upload_path(self) -> str:
        """The folder of the uploads, relative to the docroot."""
        return _UPLOAD_PATHS[self.app]

    @property
    def uploads(self) -> str:
        """The folder of the uploads on the volume."""
        return f"{self.root}/{'.webha-site/uploads' if self.app == 'wordpress' else self.upload_path}"

    def create_probe(self, folder_name: str, rate: float) -> Site:
        """Install the probe page, which writes to a new folder among the uploads."""
        probe = Site(rate, root=self.root, folder=f"{self.uploads}/{folder_name}", host=self.host)
        probe.prepare()
        return probe

    def write_archive(self, path: Path, files: Mapping[str, str]) -> None:
        """Write an archive of uploads for ``webha import --files``."""
        with tarfile.open(path, "w") as archive:
            for name, content in files.items():
                entry = tarfile.TarInfo(f"{Path(self.upload_path).name}/{name}")
                entry.size, entry.mtime = len(content), int(time.time())
                archive.addfile(entry, io.BytesIO(content.encode()))

    @contextlib.contextmanager
    def change_source(self) -> Iterator[Path]:
        """Add a file to the site's source during the block, so that an update makes a new release."""
        if self.source is None or not self.source.is_dir():
            raise LabError(f"to update the site {self.name}, its site_source must be a folder")
        path = (self.source / "web" if (self.source / "web").is_dir() else self.source) / "webha-version.php"
        path.write_text(f"<?php // {time.time_ns()}\n")
        try:
            yield path
        finally:
            path.unlink()


class Command:
    """A started ``webha`` command. Its output is appended to ``COMMAND_LOG``."""

    def __init__(self, folder: Path, *words: str) -> None:
        with COMMAND_LOG.open("a") as log:
            print(f"\n{time.strftime('%T')} $ {shlex.join(words)}", file=log, flush=True)
            self._offset = log.tell()
            self.process = subprocess.Popen(
                network.build_hub_command(*words),
                cwd=folder,
                env=access.build_environment(),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    @property
    def output(self) -> str:
        with COMMAND_LOG.open("rb") as log:
            log.seek(self._offset)
            return log.read().decode(errors="replace")

    def wait_for_output(self, pattern: str, seconds: float) -> None:
        """Wait until the output matches, the command ends, or the time is up."""
        deadline = time.monotonic() + seconds
        while self.process.poll() is None and time.monotonic() < deadline and not re.search(pattern, self.output):
            time.sleep(0.05)

    def finish(self, seconds: float = 1800) -> int:
        """Return the exit code. Kill the command if it does not end in time."""
        try:
            return self.process.wait(scale_timeout(seconds))
        except subprocess.TimeoutExpired:
            os.killpg(self.process.pid, signal.SIGKILL)
            return self.process.wait()


class ClusterFolder:
    """A cluster folder, and the checkout whose ``webha`` runs in it."""

    def __init__(self, path: Path, checkout: Path = ROOT) -> None:
        self.path, self._program = path, str(checkout / ".venv/bin/webha")
        if not (path / "group_data/all.py").exists():
            raise LabError(f"{path} is not a cluster folder: name one with --folder")
        self.settings = runpy.run_path(str(path / "group_data/all.py"))
        entries = {FIRST_SITE: self.settings, **(self.settings.get("further_sites") or {})}
        self.sites = [
            HostedSite(
                name,
                entry.get("app", "drupal"),
                VIP if name == FIRST_SITE else entry["server_name"],
                path / Path(entry["site_source"]).expanduser() if entry.get("site_source") else None,
            )
            for name, entry in entries.items()
            if entry.get("app", "drupal") in _UPLOAD_PATHS and not entry.get("staging_of")
        ]
        if not self.sites:
            raise LabError(f"{path} describes no Drupal or WordPress site")

    def start(self, *arguments: str) -> Command:
        return Command(
            self.path, self._program, *arguments, *(() if arguments[0] in ("points", "traffic") else ("-y", "-v"))
        )

    def run(self, *arguments: str) -> None:
        """Run a command, and raise LabError if it fails."""
        command = self.start(*arguments)
        if code := command.finish():
            ending = " ".join(command.output.split())[-300:]
            raise LabError(f"webha {arguments[0]} exited with {code} (see {COMMAND_LOG}): {ending}")


def add_folder_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options that the benchmarks on a cluster folder share."""
    resolve = Path(os.environ.get("WEBHA_BENCH_CALLER_DIR", ".")).absolute().joinpath
    parser.add_argument("--folder", type=resolve, default=".", help="the cluster's folder; default: the current one")
    parser.add_argument("--checkout", type=resolve, default=ROOT, help="run the webha of this checkout")
    parser.add_argument("--json", type=resolve, metavar="FILE", help="also write the result there")
