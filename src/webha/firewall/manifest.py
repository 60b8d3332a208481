"""The files and units that the firewall task installs on every node.

The nftables table in the kernel is removed separately, by :func:`webha.firewall.operations.opened`.
"""

from webha.firewall.state import DROP_IN, RULES, SSH_UNIT, UNIT
from webha.ground.manifest import Part

FIREWALL = Part(
    "the firewall",
    files=(RULES, DROP_IN),
    units=(SSH_UNIT, UNIT),
    folders=(DROP_IN.rpartition("/")[0],),
)
PARTS = (FIREWALL,)
