"""The ports of the whole stack, for tests of the firewall and the security group."""

from webha.ground.ports import Port
from webha.layers.lists import list_ports
from webha.settings.schema import Settings


def list_stack_ports(corosync_port: int = 5405, https: str = "off") -> tuple[Port, ...]:
    """Return :func:`list_ports` for the settings of these names, and the defaults of all others."""
    return list_ports(Settings({"corosync_port": corosync_port, "https": https}))
