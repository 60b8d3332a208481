"""The PHP proxy's package, files and unit on a node."""

from collections.abc import Iterator

from webha.ground.manifest import Component
from webha.ground.ports import Port
from webha.settings.schema import Settings
from webha_node.system.sites import add_label
from webha_node.web import proxy

PACKAGE = "haproxy"  # its own unit has the same name
UNIT = proxy.UNIT
CONFIG_PATH = "/etc/haproxy/webha.cfg"
TMPFILES = "/etc/tmpfiles.d/webha-proxy.conf"
LOADED_MARKER = f"{proxy.RUNTIME_DIR}/loaded"  # its mtime is the last start or reload
PROXY_PART = Component(
    "PHP proxy",
    files=(CONFIG_PATH, TMPFILES, proxy.RUNTIME_DIR),
    units=(UNIT,),
    folders=(CONFIG_PATH.rpartition("/")[0], "/var/lib/haproxy", "/run/haproxy"),
)


def get_check_page(site: str) -> str:
    return add_label(proxy.CHECK_PAGE, site)


def list_ports(data: Settings) -> Iterator[Port]:
    """Yield the port on which the nodes render pages for each other."""
    if data.shared_sites:
        port = data.render_port
        yield Port("the PHP proxy", port, port, "tcp", "nodes", ("haproxy",), "set render_port")
