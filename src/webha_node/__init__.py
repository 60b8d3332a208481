"""Programs that run on the nodes, shipped as one zipapp.

They use only the standard library of Python 3.11 to 3.13. Each program is a module with a ``Values`` dataclass, which
holds its section of /etc/webha/node.json, and a ``main`` function that takes those values. A program imports everything
it needs at startup and nothing later, because a deploy may replace the archive while it runs.
"""

# Maps each program's name, as used on the command line and for its section in node.json, to its module.
PROGRAMS = {
    "acme": "webha_node.acme.program",
    "acme-renewal": "webha_node.acme.renewal",
    "alert": "webha_node.monitor.alerts.delivery_check",
    "aside": "webha_node.failover.self_isolation",
    "checks": "webha_node.monitor.node_checks",
    "inspection": "webha_node.monitor.inspector",
    "bricks": "webha_node.bricks.program",
    "capacity": "webha_node.monitor.capacity",
    "compress": "webha_node.site.compression",
    "console": "webha_node.site.console",
    "copy": "webha_node.site_copy.program",
    "logs": "webha_node.monitor.logs",
    "join-check": "webha_node.failover.join_check",
    "departure": "webha_node.failover.departure",
    "docroot-keeper": "webha_node.site.docroot_service",
    "editor": "webha_node.site.editing.program",
    "galera-keeper": "webha_node.galera.keeper",
    "guard": "webha_node.failover.guard",
    "handover": "webha_node.failover.handover",
    "paths": "webha_node.network.program",
    "public-link": "webha_node.failover.public_link",
    "ready": "webha_node.failover.ready",
    "release": "webha_node.site.fetch",
    "site": "webha_node.site.program",
    "ssh-ports": "webha_node.system.ssh_ports",
    "traffic": "webha_node.monitor.traffic.report",
    "watch": "webha_node.monitor.watch.program",
    "upgrade-hook": "webha_node.upkeep.apt_hook",
    "upgrades": "webha_node.upkeep.unattended",
    "upkeep": "webha_node.upkeep.program",
    "backup": "webha_node.backup.program",
}
