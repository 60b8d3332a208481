"""The files and units that the virtual IP needs on every node, and its Pacemaker object IDs."""

from webha.ground.manifest import HEADER, UNITS, Part, drop_in
from webha.machine.networkd import DROP_INS
from webha_node import address

READY_UNIT, GUARD_UNIT, HANDOVER_UNIT = "webha-ready.service", "webha-guard.service", "webha-handover.service"
# The virtual IP does not use the subnet's prefix length. If the node's own address disappeared and came back (after its
# link was down for a second), the kernel would make the virtual IP the subnet's primary address, and the node would use
# it as the source address towards the other nodes (ip-sysctl, promote_secondaries, which networkd sets).
PREFIX = "32"
ADDRESS, WEB, WEBS = "HA_VIP", "WebServer", "WebServer-clone"
FORMER = ("WebServer-with-HA_VIP", "HA_VIP-before-WebServer")  # used until 0.2, which started one web server after the virtual IP
UPGRADES = drop_in("apt-daily-upgrade.service")
APT = "/etc/apt/apt.conf.d/90webha"
DEPARTURE = f"{UNITS}/mariadb.service.d/webha-vip.conf"
OBJECTS = (ADDRESS, WEB, WEBS, *FORMER)

WATCH = Part(
    "readiness, guard and handover",
    files=(DEPARTURE, UPGRADES, APT, str(address.NOTE)),
    units=(READY_UNIT, GUARD_UNIT, HANDOVER_UNIT),
    stop="! systemctl -q is-active pacemaker || timeout 10 attrd_updater -n webha-ready -D || :; "
    # The drop-in belongs to whichever .network file the link used. networkd forgets it when it is restarted.
    f"for one in $(grep -lsF '{HEADER}' {DROP_INS}); do rm -f $one; rmdir --ignore-fail-on-non-empty ${{one%/*}}; done",
    folders=(UPGRADES.rpartition("/")[0],),
)
PARTS = (WATCH,)
