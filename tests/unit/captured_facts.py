"""The output of the facts' commands, captured on real nodes: captured/<suite>/<fact>.txt."""

from pathlib import Path

from webha.apache import facts as apache
from webha.backup import facts as backup
from webha.cloud import facts as cloud
from webha.cluster import facts as cluster
from webha.firewall import facts as firewall
from webha.galera import facts as galera
from webha.gluster import facts as gluster
from webha.gluster.pending_heals import PendingHeals
from webha.ground.exporters import EXPORTERS
from webha.hosts import facts as hosts
from webha.lock import facts as lock
from webha.machine import facts as node
from webha.metrics import facts as metrics
from webha.replace import facts as replace
from webha.reset import facts as reset
from webha.run.distribution import Distribution
from webha.site import facts as drupal
from webha.site import facts as site
from webha.status import facts as status
from webha.upkeep import facts as upkeep
from webha.vip import facts as vip

CAPTURED = Path(__file__).parent / "captured"
CAPTURED_ON_VMS = CAPTURED.with_name("captured_on_vms")
SUITES = sorted(folder.name for folder in CAPTURED.iterdir())
CONVERGED = [suite for suite in SUITES if not suite.endswith("-bare")]
BARE = [suite for suite in SUITES if suite.endswith("-bare")]
FACTS = {
    "account": (galera.AccountGrants, {"account": "www-data"}),
    "apache": (apache.Apache, {"health_port": 8081}),
    "belongings": (
        reset.ErasableLayers,
        {"brick": "/gluster", "root": "/var/www/html/drupal", "database": "drupal", "user": "drupal"},
    ),
    "candidate": (drupal.AptCandidate, {"package": "wordpress"}),
    "cib": (cluster.LiveCib, {}),
    "cluster": (cluster.Cluster, {}),
    "connections": (firewall.Connections, {}),
    "daemon": (node.Daemon, {"unit": "webha-ready.service", "program": "ready"}),
    "directories": (node.Directories, {"paths": ("/etc", "/nonexistent")}),
    "devices": (vip.VipDevices, {"vip": "10.0.0.250"}),
    "drupal": (drupal.SiteInstallation, {"root": "/var/www/html/drupal", "database": "drupal", "user": "drupal"}),
    "exporters": (metrics.Exporters, {"units": tuple(exporter.unit for exporter in EXPORTERS)}),
    "files": (node.Files, {"paths": ("/etc/hosts", "/nonexistent")}),
    "firewall": (firewall.FirewallState, {}),
    "galera": (galera.Galera, {}),
    "gluster": (gluster.Gluster, {"brick": "/gluster", "root": "/var/www/html/drupal"}),
    "points": (backup.RestorePoints, {"root": "/var/www/html/drupal", "target": "/srv/share/points"}),
    "pool": (gluster.PoolPeers, {}),
    "hosts": (hosts.HostsFiles, {}),
    "http": (cluster.SitePage, {"url": "http://10.0.0.250/"}),
    "machine": (node.Machine, {"vip": "10.0.0.250"}),
    "networkd": (vip.VipLink, {"vip": "10.0.0.250"}),
    "packages": (node.Packages, {"names": ("corosync", "nosuchpackage")}),
    "remains": (
        reset.LayerLeftovers,
        {"packages": ("corosync", "nosuchpackage"), "paths": ("/etc/corosync", "/nonexistent")},
    ),
    "releases": (site.SiteReleases, {"root": "/var/www/html/drupal", "vip": "10.0.0.250"}),
    "runs": (lock.LockAndJournal, {"last": 3}),
    "webroot": (apache.Webroot, {}),
    "status": (
        status.Status,
        {
            "vip": "10.0.0.250",
            "brick": "/gluster",
            "root": "/var/www/html/drupal",
            "volume": "fs_ha",
            "health_port": 8081,
            "database": "drupal",
            "user": "drupal",
            "https": "www.gonzalonazareno.com",
        },
    ),
    "project": (
        cloud.OpenStackProject,
        {
            "cloud": "lab",
            "addresses": ("10.0.0.250", "10.0.0.133", "10.0.0.134", "10.0.0.135"),
            "tag": "webha-hacloud",
            "groups": True,
        },
    ),
    "written": (node.ManagedPrograms, {}),
    "units": (node.Units, {"names": ("corosync.service", "apache2.service", "nosuch.service")}),
}

# Captured only on the virtual machines (captured_on_vms/<suite>-<kind>[-bare]/), where no cloud is at hand.
VM_FACTS = {name: entry for name, entry in FACTS.items() if name != "project"} | {
    "debts": (PendingHeals, {"volume": "fs_ha", "brick": "/gluster"}),
    "distribution": (Distribution, {}),
    "health": (replace.HealthPage, {"health_port": 8081}),
    "places": (
        replace.ClusterMembership,
        {"volume": "fs_ha", "brick": "/gluster", "root": "/var/www/html/drupal", "vip": "10.0.0.250"},
    ),
    "python": (upkeep.PythonWorks, {}),
    "readiness": (replace.Readiness, {"health_port": 8081}),
    "release": (upkeep.ReleaseUpgradeReadiness, {"to": "trixie"}),
    "work": (upkeep.PendingUpdates, {"upgrade": True}),
}


def read_capture(suite, name):
    return (CAPTURED / suite / f"{name}.txt").read_text()


def parse_capture(suite, name):
    return FACTS[name][0]().process(read_capture(suite, name).splitlines())
