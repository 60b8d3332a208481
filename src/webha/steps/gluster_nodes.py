"""The parts of tasks/gluster.py that run only while nodes are replaced, added or removed."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from pyinfra.context import host

from webha.gluster import identity, replacement
from webha.gluster.facts import UNFILLED_MARKER_PATH, Gluster
from webha.gluster.state import get_mount_unit_name
from webha.ground.render import render
from webha.machine import operations as machine
from webha.run import context, survey
from webha.settings.schema import Settings
from webha_node.gluster.docroot import ONLY_COPY_DROP_IN


@dataclass(frozen=True, kw_only=True)
class NodeChange:
    """A change of the volume's nodes. In an ordinary deploy, the methods add no operations."""

    volume: str
    names: list[str]
    brick: str
    root: str
    only_copies: Sequence[str]  # the nodes with a filled brick, if they are a minority

    @property
    def only_copy_drop_in(self) -> str:
        return ONLY_COPY_DROP_IN.format(unit=get_mount_unit_name(self.root))

    def prepare_new_nodes(self) -> None:
        """Add the operations that must precede the start of glusterd on a new machine."""
        if self.only_copies:
            machine.managed_files(
                name="Gluster: mounted only with the filled brick",
                files=[
                    machine.File(self.only_copy_drop_in, render("recover/docroot.mount.conf.j2", volume=self.volume))
                ],
                _if=lambda: host.name in self.only_copies,
            )

        if context.can_change_membership():
            replacement.adopt_peer_uuid(
                name="Gluster: new machine has the lost one's identity",
                nodes=self.names,
                brick=self.brick,
                root=self.root,
                _if=context.is_new_node,
            )

    def remove_departed_nodes(self, aliases: Mapping[str, tuple[str, ...]], options: Mapping[str, str]) -> None:
        """Add the operation that removes the peers which are no longer in the inventory."""
        if context.can_change_membership():
            replacement.remove_departed_peers(
                name="Gluster: nodes that left are out of the pool",
                volume=self.volume,
                nodes=self.names,
                aliases=aliases,
                brick=self.brick,
                root=self.root,
                options={name: value for name, value in options.items() if name == "auth.ssl-allow"},
                _if=context.is_first_node,
            )

    def fill_new_bricks(self) -> None:
        """Add the operations that attach empty bricks to the volume, and wait for them if they are a majority."""
        if context.can_change_membership():
            for _, is_here in context.iterate_node_turns(self.names):
                replacement.reset_empty_brick(
                    name="Gluster: new machine's brick belongs to the volume",
                    volume=self.volume,
                    nodes=self.names,
                    brick=self.brick,
                    root=self.root,
                    _if=is_here,
                )

        if self.only_copies:
            # The new machines must not serve an empty volume, so this precedes their mounts and the quorum rules.
            replacement.wait_for_heal(
                name="Gluster: new bricks are filled",
                volume=self.volume,
                nodes=self.names,
                brick=self.brick,
                _if=context.is_first_node,
            )

            machine.remove_managed_files(name="Gluster: mounted with any brick", paths=(self.only_copy_drop_in,))

            machine.remove_managed_files(name="Gluster: new bricks count as filled", paths=(UNFILLED_MARKER_PATH,))


def plan_node_change(data: Settings, names: list[str]) -> NodeChange:
    """Return the change that leads to a volume on the nodes ``names``."""
    volume, brick, root = data.gluster_volume, data.gluster_brick, data.volume_mount
    states = survey.query_all_nodes(Gluster(), brick=brick, root=root)
    only_copies = identity.find_only_copies(volume, states, is_changing_nodes=context.can_change_membership())
    return NodeChange(volume=volume, names=names, brick=brick, root=root, only_copies=only_copies)
