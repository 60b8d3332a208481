"""The fact and the operations for the folders that the site writes to besides its uploads."""

import json
from collections.abc import Iterable, Mapping
from shlex import quote

from pyinfra.api.command import StringCommand
from pyinfra.context import host

from webha.ground import probe, shell
from webha.ground.fact import Probe
from webha.ground.manifest import MANAGED_HEADER
from webha.machine.operations import Commands, File, managed_files
from webha.run.fact_cache import operation
from webha.run.remote import NodeRunner, get_fact_from_hosts, run_or_refuse
from webha_node import protocol
from webha_node.site import writable
from webha_node.site.apps import APPS
from webha_node.site.layout import CURRENT_LINK
from webha_node.system.hints import TaskHint
from webha_node.system.sites import get_site_path

_TIMEOUT_SECONDS = 3600  # a new folder starts with a copy of the release's files, which may be large
# Prints each folder that the release has recorded, with its target if that exists.
_LIST_SCRIPT = """timeout 10 ls -d {root}/. >/dev/null 2>&1 || {{ echo unreachable; exit 0; }}
[ -L {root}/{current} ] || {{ echo flat; exit 0; }}
cd -P {root}/{current} 2>/dev/null || exit 0
for folder in $(ls -A {records} ../{records} 2>/dev/null | sed '/:$/d; s,%2F,/,g'); do
  printf '%s ' "$folder"
  {{ [ -d "$folder" ] && readlink "$folder"; }} || echo
done"""


class WritableLinks(Probe[Mapping[str, str] | str]):
    """The target of each writable folder's symlink in this node's current release.

    The value is "flat" if there is no release, and "unreachable" if the volume does not answer.

    + root: mount point of the volume
    """

    def command(self, root: str) -> str:
        script = _LIST_SCRIPT.format(root=quote(root), current=CURRENT_LINK, records=writable.RECORDS_DIR)
        return probe.build_script({"links": script})

    def answer(self, answers: probe.Answers) -> Mapping[str, str] | str:
        lines = answers["links"].lines
        return lines[0] if lines in (["flat"], ["unreachable"]) else dict(line.partition(" ")[::2] for line in lines)


def render_folder_list(folders: Mapping[str, str], root: str = "") -> File:
    """Return the file from which the node programs learn the writable folders."""
    content = {"": f"{MANAGED_HEADER} (tasks/apache.py)", "folders": folders}
    return File(get_site_path(str(writable.CONFIG_PATH), root), f"{json.dumps(content, indent=1)}\n")


@operation()
def unlink_removed_folders(folders: Mapping[str, str], root: str) -> Commands:
    """Remove this node's links to the folders that are no longer writable, before Apache stops protecting them.

    + folders: the kind of each folder that stays or becomes writable
    + root: mount point of the volume
    """
    links = host.get_fact(WritableLinks, root=root)
    if not isinstance(links, Mapping) or links.keys() <= folders.keys():
        host.noop("no folder was removed")
        return
    yield from managed_files._inner(
        files=[render_folder_list({name: folders[name] for name in folders if name in links}, root)]
    )
    yield from run_or_refuse(
        lambda: NodeRunner(_TIMEOUT_SECONDS, root).call_program(host.name, protocol.ServeCurrentRelease())
    )


@operation()
def writable_folders(folders: Mapping[str, str], app: str, root: str, nodes: Iterable[str]) -> Commands:
    """Create the site's writable folders on the volume, and link them on all nodes. Run this on one node only.

    The Apache step must have protected the same folders. A folder that is no longer listed loses its link, and its
    files stay on the volume.

    + folders: the kind of each folder, by its path relative to the served directory
    + app: name of the application
    + root: mount point of the volume
    + nodes: names of all nodes in the cluster
    """
    desired = {name: f"{root}/{writable.get_volume_path(APPS[app], name, kind)}" for name, kind in folders.items()}
    links_by_node = get_fact_from_hosts(WritableLinks, nodes, root=root)
    if all(links == desired or (links == "flat" and not desired) for links in links_by_node.values()):
        host.noop("the folders are linked")
        return
    if unreachable := [name for name, links in links_by_node.items() if links == "unreachable"]:
        raise shell.RefusedError(f"{root} does not answer on {', '.join(unreachable)}: run {TaskHint('status')}")
    if "flat" in links_by_node.values():
        raise shell.RefusedError(
            "writable_folders needs the site's code in a release, but it is at the top of the volume, as in an old "
            f"restore point: run {TaskHint('site')} first"
        )
    all_nodes, fact = NodeRunner(_TIMEOUT_SECONDS, root), WritableLinks()

    def link_and_check() -> None:
        all_nodes.call_program(host.name, protocol.CreateWritableFolders())
        all_nodes.call_program_on_all(links_by_node, protocol.ServeCurrentRelease())
        for name in links_by_node:
            if fact.parse_output(all_nodes.run(name, StringCommand(fact.command(root))).splitlines()) != desired:
                raise ValueError(f"{name} has other writable folders than the settings: run {TaskHint('apache')} first")

    yield from run_or_refuse(link_and_check)
