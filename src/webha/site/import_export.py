"""Import and export a site, and run its drush.

Each operation runs once, on the active node, where the site's writes happen.
"""

import base64
import shlex
import time
from collections.abc import Iterable, Mapping
from contextlib import nullcontext
from pathlib import Path

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.galera.datadir import PLACE
from webha.ground import shell
from webha.machine.operations import SCRATCH, Commands, room, send
from webha.run.across import Nodes, facts_of_all, is_due, run_or_refuse
from webha.run.ending import say_at_end
from webha.run.looks import operation
from webha.site.facts import Releases
from webha.site.fetching import CACHE
from webha.site.imported import shown, unfit_tables
from webha.site.moving import Given
from webha.site.operations import of_the_site
from webha.site.releases import NO_HOLDER, to_bring
from webha.site.state import Volume, Where
from webha.site.uploads import Uploads, notes
from webha_node.site.outgoing import CODE, DATABASE, PREFIX, UPLOADS

# Long enough to transfer a whole site over a slow link, or to write half a million uploads to the volume. A node that
# dies is detected earlier.
PATIENCE = 24 * 3600
_PIECE = 8 << 20


@operation()
def brought(what: str, path: Given | None, nodes: Iterable[str], where: Where) -> Commands:
    """Import a database dump or an archive of uploads into the site. Run this on one node only.

    Does nothing if the same file was imported before. An interrupted database import starts again from the beginning.
    Refuses if the site has no code yet, and refuses a dump if the database already has tables.

    + what: ``database`` for a dump, or ``files`` for an archive of uploads
    + path: the validated file to import, or None to do nothing
    + nodes: names of all nodes in the cluster
    + where: location of the site

    Example::

        import_data(
            what="database",
            path=prepare_dump(Path("site.sql.gz"), CACHE_DIR),
            nodes=["web1", "web2", "web3"],
            where=SiteLocation("/var/www/html/drupal", "192.0.2.10", "drupal", "drupal"),
        )
    """
    if path is None:
        host.noop(f"no {what} given")
        return
    volumes = facts_of_all(Releases, nodes, root=where.root, vip=where.vip)
    if not is_due(to_bring(volumes.get(host.name), of_the_site(where), what, path.checksum)):
        return
    active_node = _holder(volumes)
    all_nodes, remote_path = Nodes(PATIENCE), f"{SCRATCH}/webha-import-{what}"

    uploads = path if isinstance(path, Uploads) else None
    request = {"do": "bring", "what": what, "path": remote_path, "checksum": path.checksum}

    def send_and_import() -> None:
        with uploads.sent(CACHE) if uploads else nullcontext(path.path) as file_to_send:
            size = file_to_send.stat().st_size
            all_nodes.run(active_node, room({SCRATCH: size, where.root: uploads.size if uploads else 0}, what), 60)
            if path.unpacked:  # a node whose disk is full leaves the cluster
                all_nodes.run_on_all(volumes, room({PLACE: path.unpacked}, what), 60)
            with shown(all_nodes, active_node, remote_path, size):
                all_nodes.run(active_node, send(file_to_send, remote_path), PATIENCE)
                output = all_nodes.call(active_node, "site", request | ({"files": uploads.files} if uploads else {}))
        warnings = notes(uploads.held) if uploads else unfit_tables(all_nodes, active_node, where.database)
        for line in [*output.splitlines(), *warnings]:
            say_at_end(line)

    yield from run_or_refuse(send_and_import)


@operation()
def exported(into: str | None, name_of: str, nodes: Iterable[str], where: Where) -> Commands:
    """Export the site's code, database and uploads to a new directory on the control machine.

    Run this on one node only. Refuses if the directory already exists.

    + into: the directory to create, or None to name it after the cluster and the current time
    + name_of: name of the cluster, used in the default directory name
    + nodes: names of all nodes in the cluster
    + where: location of the site

    Example::

        export_site(
            into="~/site-export",
            name_of="webha",
            nodes=["web1", "web2", "web3"],
            where=SiteLocation("/var/www/html/drupal", "192.0.2.10", "drupal", "drupal"),
        )
    """
    volumes = facts_of_all(Releases, nodes, root=where.root, vip=where.vip)
    active_node = _holder(volumes)
    site = of_the_site(where)
    folder = Path(into or f"export-{name_of}-{time.strftime('%Y%m%d-%H%M%S')}").expanduser()
    if site is None or site.code != "complete" or not site.installed:
        raise shell.RefusedError("there is no site to export: run tasks/status.py")
    if folder.exists():
        raise shell.RefusedError(f"{folder} already exists on the control machine: name another one, --data to=FOLDER")
    all_nodes = Nodes(PATIENCE)

    def export_and_download() -> None:
        remote_path = all_nodes.call(active_node, "site", {"do": "export"}).strip().splitlines()[-1]
        if not remote_path.startswith(f"{SCRATCH}/{PREFIX}"):
            raise PyinfraError(f"{active_node} says {remote_path!r} instead of where the archives are")
        try:
            folder.mkdir(mode=0o700, parents=True)
            for filename in (CODE, DATABASE, UPLOADS):
                _fetched(active_node, f"{remote_path}/{filename}", folder / filename, all_nodes)
        finally:
            all_nodes.run(active_node, shell.run("rm", "-rf", "--", remote_path), 60)
        say_at_end(f"the site is in {folder}/: {CODE}, {DATABASE}, {UPLOADS}")

    yield from run_or_refuse(export_and_download)


@operation()
def drush(line: str | None, nodes: Iterable[str], where: Where) -> Commands:
    """Run the site's own drush on the active node, as the web server's user, and print its output.

    Run this on one node only.

    + line: the arguments for drush, as one shell-quoted string; None is refused
    + nodes: names of all nodes in the cluster
    + where: location of the site

    Example::

        drush(
            line="cache:rebuild",
            nodes=["web1", "web2", "web3"],
            where=SiteLocation("/var/www/html/drupal", "192.0.2.10", "drupal", "drupal"),
        )
    """
    if line is None:
        raise shell.RefusedError('say what to run: --data run="status"')
    active_node = _holder(facts_of_all(Releases, nodes, root=where.root, vip=where.vip))
    all_nodes = Nodes(PATIENCE)

    def run_drush() -> None:
        try:
            say_at_end(all_nodes.call(active_node, "site", {"do": "drush", "words": shlex.split(line)}).rstrip())
        except ValueError as error:
            raise PyinfraError(f"run={line!r} is not a valid command line: {error}") from error

    yield from run_or_refuse(run_drush)


def _holder(volumes: Mapping[str, Volume | None]) -> str:
    """Return the name of the node that has the virtual IP. Refuses unless exactly one node has it."""
    active_nodes = [name for name, volume in volumes.items() if volume is not None and volume.holds]
    if len(active_nodes) != 1:
        raise shell.RefusedError(NO_HOLDER)
    return active_nodes[0]


def _fetched(name: str, remote_path: str, path: Path, all_nodes: Nodes) -> None:
    """Download a file of any size from a node, and make it readable only by the current user.

    The data is sent over standard output, because pyinfra's own download needs an SFTP subsystem.
    """
    path.touch(mode=0o600)
    size = int(all_nodes.run(name, shell.run("stat", "-c", "%s", remote_path), 60))
    with path.open("wb") as file:
        while file.tell() < size:
            read_command = f'tail -c +{file.tell() + 1} "$1" | head -c {_PIECE} | base64 -w 76'
            chunk = base64.b64decode(all_nodes.run(name, shell.script(read_command, remote_path), 600))
            if not chunk:
                raise PyinfraError(f"{name}: {remote_path} has {size} bytes, but only {file.tell()} arrived")
            file.write(chunk)
