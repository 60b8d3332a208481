"""Name the links among a single site's uploads that Apache is about to stop following."""

from shlex import join
from typing import Any

from pyinfra import logger
from pyinfra.context import host

from webha.ground import probe
from webha.ground.fact import Probe
from webha.ground.scripts import load_script
from webha.settings.schema import Settings
from webha.site.served_files import list_served_writable_folders
from webha_node.site.brick_root import APACHE_DIR


class ForeignLinks(Probe[tuple[str, ...]]):
    """The links whose targets have another owner. Empty once the node's Apache no longer follows them.

    + root: mount point of the volume
    + brick: path of the node's Gluster brick
    + folders: the folders to search, relative to both
    """

    def command(self, root: str, brick: str, folders: tuple[str, ...]) -> str:
        host_file = APACHE_DIR / "sites-enabled/webha.conf"
        script = load_script("site/list_foreign_links", ROOT=root, BRICK=brick, VIRTUAL_HOST=host_file)
        return probe.build_script({"foreign links": f"(set -- {join(folders)}\n{script}\n)"})

    def answer(self, answers: probe.Answers) -> tuple[str, ...]:
        return tuple(answers["foreign links"].lines)


def build_link_arguments(data: Settings) -> dict[str, Any]:
    """Return the arguments of :class:`ForeignLinks` for the first site."""
    folders = tuple(stored for _, stored in list_served_writable_folders(data))
    return {"root": data.site.root, "brick": data.gluster_brick, "folders": folders}


def announce_foreign_links(data: Settings) -> None:
    """Print those links before the run asks for confirmation."""
    if links := host.get_fact(ForeignLinks, **build_link_arguments(data)):
        logger.warning(
            "After this run, Apache no longer follows these links, because their targets have another owner: %s. To "
            "keep one that you trust, run 'chown -h --reference=TARGET LINK' on a node (docs/isolation.md, Links).",
            ", ".join(links),
        )
