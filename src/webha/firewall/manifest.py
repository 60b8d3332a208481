"""The files and units that the firewall task installs on every node.

The nftables table in the kernel is removed separately, by :func:`webha.firewall.operations.remove_firewall`.
"""

from webha.firewall.state import NFTABLES_DROP_IN, RULES_FILE, SSH_UNIT, UNIT
from webha.ground.manifest import Component

FIREWALL = Component(
    "the firewall",
    files=(RULES_FILE, NFTABLES_DROP_IN),
    units=(SSH_UNIT, UNIT),
    folders=(NFTABLES_DROP_IN.rpartition("/")[0],),
)
