"""The order in which a reset removes each layer from a node.

A layer's parts are removed one after the other. The layers in ``_TEARDOWNS`` need more than that.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from pyinfra.context import host

from webha.apache.site_services import remove_site_accounts
from webha.firewall.operations import remove_firewall
from webha.galera.manifest import TRANSFER_ACCOUNT
from webha.gluster.state import get_mount_unit_name
from webha.ground.manifest import Component
from webha.layers.lists import list_site_parts
from webha.layers.table import LAYERS
from webha.metrics.manifest import EXPORTER_ACCOUNT
from webha.reset import operations
from webha.run import context
from webha.settings.schema import Settings
from webha.site.manifest import HEALTH_ACCOUNT
from webha.vip.manifest import CIB_OBJECT_IDS
from webha.vip.operations import remove_address
from webha_node.system.sites import FIRST_SITE


@dataclass(frozen=True)
class Teardown:
    """The removal of one layer, in a reset that erases ``all_layers`` from the ``nodes``."""

    layer: str
    all_layers: Collection[str]
    nodes: list[str]
    data: Settings
    site_names: Sequence[str] = ()  # the sites that have an account of their own on any node

    @property
    def parts(self) -> tuple[Component, ...]:
        return LAYERS[self.layer].list_parts(context.get_debian_release())

    def run(self) -> None:
        """Add the layer's operations to the run."""
        self.remove_parts(
            part for name in self.site_names for layer, part in list_site_parts(name) if layer == self.layer
        )
        _TEARDOWNS.get(self.layer, Teardown.remove_parts)(self)

    def remove_parts(self, parts: Iterable[Component] | None = None) -> None:
        """Remove ``parts``, by default all of the layer's."""
        for part in host.loop(self.parts if parts is None else parts):  # type: ignore[no-untyped-call]
            operations.remove_part(name=f"Reset {self.layer}: {part.name}", part=part)

    def remove_account(self, description: str, account: dict[str, Any]) -> None:
        operations.remove_database_account(
            name=f"Reset {self.layer}: {description}", **account, _if=context.is_first_node
        )


def _remove_vip(reset: Teardown) -> None:
    operations.remove_pacemaker_objects(
        name="Reset vip: resources and constraints", ids=CIB_OBJECT_IDS, _if=context.is_first_node
    )
    # This must precede stopping the handover service, which waits until the address has left the node.
    remove_address(name="Reset vip: address removed from all devices", vip=reset.data.active_address)
    reset.remove_parts()


def _remove_metrics(reset: Teardown) -> None:
    reset.remove_account("exporter's database account", EXPORTER_ACCOUNT)
    reset.remove_parts()


def _remove_site(reset: Teardown) -> None:
    reset.remove_parts()
    reset.remove_account("health page's database account", HEALTH_ACCOUNT)
    for name in host.loop([name for name in reset.site_names if name != FIRST_SITE]):  # type: ignore[no-untyped-call]
        operations.erase_site(
            name=f"Reset drupal: database of the site {name}",
            nodes=reset.nodes,
            code=False,
            **reset.data.locate_further_site(name).storage,
            _if=context.is_first_node,
        )
    operations.erase_site(
        name="Reset drupal: database and volume",
        nodes=reset.nodes,
        code="gluster" not in reset.all_layers,  # otherwise the whole volume is erased anyway
        **reset.data.site.storage,
        _if=context.is_first_node,
    )


def _remove_gluster(reset: Teardown) -> None:
    data, (mount, *daemons) = reset.data, reset.parts
    volume: dict[str, Any] = {"volume": data.gluster_volume, "brick": data.gluster_brick, "root": data.volume_mount}
    reset.remove_parts([mount])
    operations.unmount_volume(
        name="Reset gluster: volume unmounted", unit=get_mount_unit_name(data.volume_mount), **volume
    )
    operations.erase_brick(name="Reset gluster: brick", nodes=reset.nodes, **volume)
    reset.remove_parts(daemons)


def _remove_apache(reset: Teardown) -> None:
    reset.remove_parts()
    if reset.site_names and "drupal" in reset.all_layers:  # otherwise their files are still there
        remove_site_accounts(name="Reset apache: the sites' Unix accounts")


def _remove_galera(reset: Teardown) -> None:
    reset.remove_account("state transfer account", TRANSFER_ACCOUNT)
    reset.remove_parts()


def _remove_firewall(reset: Teardown) -> None:
    remove_firewall(name="Reset firewall: rules removed")
    reset.remove_parts()


_TEARDOWNS: dict[str, Callable[[Teardown], None]] = {
    "vip": _remove_vip,
    "metrics": _remove_metrics,
    "drupal": _remove_site,
    "gluster": _remove_gluster,
    "apache": _remove_apache,
    "galera": _remove_galera,
    "firewall": _remove_firewall,
}
