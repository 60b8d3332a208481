"""The table of problem codes, for the status and the nodes' alerts. docs/problems.md is generated from it."""

from dataclasses import dataclass
from enum import StrEnum


class Severity(StrEnum):
    """The weight of a problem. Errors and warnings make the cluster unhealthy."""

    ERROR = "error"  # something does not work now
    WARNING = "warning"  # everything works, but something is at risk
    NOTE = "note"  # the owner may want to act
    INFO = "info"  # there is nothing to do


@dataclass(frozen=True)
class Kind:
    """A kind of problem. The nodes alert on each error and warning under its own code, unless its entry differs."""

    severity: Severity
    meaning: str
    remedy: str
    alerts: tuple[str, ...] = ()  # the codes of the alerts that report it, or its effect, instead
    no_alert: str = ""  # the reason why the nodes cannot alert on it


_DELIBERATE = "It is an administrator's own change, and a node cannot tell whether it is still wanted."
_NEEDS_ALL_NODES = "It shows only when the state of all nodes is compared, and a node cannot log in to the others."
_NEEDS_FOLDER = "It is a difference from your folder, which the nodes cannot read."
_SHOWN_BY_COMMAND = "It arises only in a deploy or an update, and never while the cluster is left alone."
_FREE_SPACE = "[Free some space](troubleshooting.md#a-disk-is-full-or-read-only), or enlarge the disk."

KINDS_BY_AREA = {
    "Machines": {
        "unknown": Kind(
            Severity.ERROR,
            "A node did not report part of its state in time.",
            "Run the status again. If it stays, check the node's load.",
            no_alert="Only the control machine has missed the answer. A daemon that hangs has an alert of its own.",
        ),
        "node-unreachable": Kind(
            Severity.ERROR,
            "The control machine cannot log in to a node.",
            "Switch the machine on, or [replace it](troubleshooting.md#a-node-is-dead).",
            alerts=("node-away",),
        ),
        "login-failed": Kind(
            Severity.ERROR,
            "The control machine cannot log in to a node that the others still see.",
            "Check its address and login in `inventory.py`.",
            no_alert=_NEEDS_FOLDER,
        ),
        "node-left": Kind(Severity.ERROR, "A node was shut down and has not returned.", "Switch the machine on."),
        "node-silent": Kind(
            Severity.ERROR, "A member does not report its state to the others.", "Restart `webha-watch` on that node."
        ),
        "node-new": Kind(
            Severity.ERROR, "A node's machine is new, and has not joined.", "Run `webha nodes`.", alerts=("node-away",)
        ),
        "node-slow": Kind(
            Severity.ERROR, "All writes wait for one node.", "Check its CPU and disk, or run `webha evict NODE`."
        ),
        "node-evicted": Kind(
            Severity.ERROR,
            "A node was shut out by `webha evict` or `evict_slow_node`.",
            "When it is fast again, run `webha back NODE`.",
            alerts=("node-away",),
        ),
        "recovery-unfinished": Kind(
            Severity.ERROR,
            "The cluster has no redundancy after a recovery.",
            "[Add new machines](recovery.md).",
            no_alert=_DELIBERATE,
        ),
        "disk-full": Kind(Severity.ERROR, "A file system is 95% full.", _FREE_SPACE),
        "inodes-full": Kind(Severity.ERROR, "A file system has used 95% of its inodes.", _FREE_SPACE),
        "disk-low": Kind(Severity.NOTE, "A file system is 85% full.", _FREE_SPACE, alerts=("disk-low",)),
        "inodes-low": Kind(
            Severity.NOTE, "A file system has used 85% of its inodes.", _FREE_SPACE, alerts=("inodes-low",)
        ),
        "boot-full": Kind(
            Severity.NOTE,
            "`/boot` has no space for another kernel.",
            "Remove old kernels with `apt-get autoremove --purge`, or enlarge `/boot`.",
            alerts=("boot-full",),
        ),
        "memory-low": Kind(
            Severity.NOTE,
            "Less than 10% of a node's memory is available.",
            "Run `webha restart` if a daemon has grown. Otherwise add memory.",
            alerts=("memory-low",),
        ),
        "disk-read-only": Kind(
            Severity.ERROR, "A file system cannot be written.", "Read `dmesg`, repair the disk and reboot."
        ),
        "unit-failed": Kind(
            Severity.ERROR,
            "A systemd unit has failed.",
            "Read its journal, then restart it or run `systemctl reset-failed`.",
        ),
        "unit-stopped": Kind(
            Severity.ERROR, "A service of the cluster does not run.", "Start it, or run `webha deploy`."
        ),
        "unit-disabled": Kind(
            Severity.WARNING, "A service of the cluster will not start at the next boot.", "Unmask and enable it."
        ),
        "debian-mixed": Kind(
            Severity.WARNING,
            "An upgrade to the next Debian release is unfinished.",
            "Run the same upgrade again.",
            no_alert=_DELIBERATE,
        ),
        "upgrades-wait": Kind(
            Severity.WARNING,
            "Debian's automatic upgrades have waited for three days.",
            "Fix what `webha status` reports.",
        ),
        "clock-skew": Kind(
            Severity.WARNING,
            "The nodes' clocks differ, or a record is dated in the future.",
            "Check `timedatectl` on each node.",
            no_alert=_NEEDS_ALL_NODES,
        ),
        "reboot-collision": Kind(
            Severity.WARNING,
            "Automatic upgrades would reboot several nodes together.",
            "Give each node its own reboot time.",
            no_alert=_NEEDS_ALL_NODES,
        ),
        "address-conflict": Kind(
            Severity.ERROR,
            "Another machine answers for a node's address.",
            "Switch that machine off.",
            no_alert=_NEEDS_ALL_NODES,
        ),
        "settings-differ": Kind(
            Severity.WARNING,
            "A daemon runs with other settings or keys than the configured ones.",
            "Run `webha deploy`.",
            no_alert=_NEEDS_FOLDER,
        ),
        "node-certificate": Kind(
            Severity.WARNING,
            "A certificate between the nodes is missing, or expires within 90 days.",
            "Run `webha deploy` if it is missing, and otherwise `webha rotate --part ca`.",
        ),
        "node-certificate-expired": Kind(
            Severity.ERROR,
            "A certificate between the nodes has expired, so a node that restarts cannot rejoin.",
            "Switch all nodes on, and run `webha rotate --part ca`.",
            alerts=("node-certificate",),
        ),
        "firewall-open": Kind(
            Severity.WARNING, "The firewall's rules are not loaded.", "Run `webha deploy --step firewall`."
        ),
        "firewall-rules": Kind(
            Severity.WARNING,
            "The firewall's rules were changed, or block a program.",
            "Open the port with `firewall_open`, and deploy.",
            no_alert=_DELIBERATE,
        ),
    },
    "Database": {
        "database": Kind(
            Severity.ERROR,
            "MariaDB does not run, or is not in sync.",
            "Read `journalctl -u mariadb`. `webha deploy` starts it.",
        ),
        "database-size": Kind(
            Severity.ERROR,
            "Galera has fewer members than the cluster has nodes.",
            "Repair the missing node.",
            alerts=("database",),
        ),
        "database-no-primary": Kind(
            Severity.ERROR,
            "The database has no primary component, and accepts no writes.",
            "Follow the message, which names the node with the newest data.",
            alerts=("database",),
        ),
        "database-split": Kind(
            Severity.ERROR,
            "The database has split into parts that each accept writes.",
            "Follow the message, which says which side to discard.",
            no_alert=_NEEDS_ALL_NODES,
        ),
        "database-login": Kind(
            Severity.ERROR,
            "Root cannot log in to MariaDB through the socket.",
            "Run the statement that the message gives.",
        ),
        "database-unsafe": Kind(
            Severity.WARNING,
            "A MariaDB variable puts acknowledged writes at risk.",
            "Reset the variable, and remove it from `/etc/mysql`.",
        ),
        "database-busy": Kind(
            Severity.ERROR,
            "Writes wait for a schema change, or for a node that catches up.",
            "Let it finish. Give each table a primary key.",
            alerts=("overload",),
        ),
        "database-disk": Kind(
            Severity.ERROR, "The database's disk is too full for the node to serve.", "Free some space."
        ),
        "galera-donor": Kind(
            Severity.WARNING,
            "A node has been copying its database to another for an hour.",
            "Read `journalctl -u mariadb` on both.",
        ),
        "table-lock": Kind(
            Severity.ERROR, "A table lock stalls the site's writes.", "End the connection that holds it."
        ),
    },
    "Web server": {
        "web-server": Kind(
            Severity.ERROR,
            "Apache or PHP does not work on a node.",
            "Read `webha logs`. `webha deploy` starts what is stopped.",
        ),
        "web-configuration": Kind(
            Severity.ERROR,
            "Apache would refuse its configuration at the next start.",
            "Correct the file that `apache2ctl -t` names.",
        ),
        "overload": Kind(
            Severity.ERROR,
            "Visitors got 503 because all PHP workers were busy.",
            "See [Overload](web-server.md#overload).",
        ),
        "certificate": Kind(
            Severity.WARNING,
            "The site's certificate expires soon, or has expired.",
            "Run `webha deploy`. If the certificate is your own, first get a new one.",
        ),
        "certificate-copies": Kind(
            Severity.WARNING,
            "The nodes lack the site's certificate, or serve different ones.",
            "Run `webha deploy --step apache`.",
            no_alert=_NEEDS_ALL_NODES,
        ),
        "certificate-chain": Kind(
            Severity.WARNING,
            "The site's certificate is served without its issuer's.",
            "Name the full chain in `https_certificate`, and deploy.",
            no_alert=_SHOWN_BY_COMMAND,
        ),
        "acme": Kind(Severity.WARNING, "No new certificate could be ordered.", "Read `journalctl -u webha-acme`."),
    },
    "Pacemaker and the virtual IP": {
        "node-away": Kind(
            Severity.ERROR,
            "A node is not a member of the cluster.",
            "Switch it on, or check its network. `webha deploy` starts what is stopped.",
        ),
        "node-unlisted": Kind(
            Severity.WARNING,
            "A member of the cluster is not in the inventory.",
            "Correct `inventory.py`, or run `webha nodes`.",
            no_alert=_NEEDS_FOLDER,
        ),
        "pacemaker": Kind(
            Severity.ERROR,
            "Pacemaker does not answer, or has no coordinator.",
            "Run `webha deploy`.",
            alerts=("node-silent",),
        ),
        "no-quorum": Kind(
            Severity.ERROR, "A node is outside the majority.", "Switch the other nodes on, or check the network."
        ),
        "corosync-key": Kind(
            Severity.ERROR,
            "A node's Corosync key differs from the others'.",
            "Copy `/etc/corosync/authkey` from another node.",
            alerts=("node-away",),
        ),
        "resource-failed": Kind(
            Severity.ERROR,
            "A Pacemaker resource has failed, or is blocked.",
            "Read `crm_mon -1rf`, then run `crm resource cleanup`.",
        ),
        "resource-missing": Kind(
            Severity.ERROR,
            "A Pacemaker resource does not run where it must.",
            "Read `crm_mon -1rf`.",
            alerts=("resource-missing", "web-server"),
        ),
        "resource-override": Kind(
            Severity.ERROR,
            "A manual change keeps Pacemaker from managing a node or a resource.",
            "Undo it with the command that the message gives.",
            no_alert=_DELIBERATE,
        ),
        "maintenance": Kind(
            Severity.ERROR, "Pacemaker's maintenance mode is on.", "Turn it off when your work is done."
        ),
        "fence-failed": Kind(
            Severity.ERROR,
            "A lost node could not be fenced, so nothing moves.",
            "Make sure that it is off, then run `stonith_admin --confirm NODE`.",
        ),
        "fence-device": Kind(
            Severity.ERROR, "A fence device is missing, or does not work.", "Check its [settings](fencing.md)."
        ),
        "fence-setting": Kind(
            Severity.WARNING,
            "Pacemaker's `stonith-enabled` differs from the settings.",
            "Run `webha deploy`.",
            no_alert=_NEEDS_FOLDER,
        ),
        "node-fenced": Kind(
            Severity.WARNING, "A node was fenced within the last ten minutes.", "Read `stonith_admin --history NODE`."
        ),
        "readiness": Kind(
            Severity.ERROR, "A node does not report whether it can serve.", "Read `journalctl -u webha-ready`."
        ),
        "site-down": Kind(
            Severity.ERROR, "No node has the virtual IP.", "Fix the other problems first. Then read `crm_mon -1rf`."
        ),
        "address-shared": Kind(
            Severity.ERROR, "Several machines answer for the virtual IP.", "Remove the address from the wrong one."
        ),
        "address-restless": Kind(
            Severity.WARNING,
            "The virtual IP has moved four times within an hour.",
            "Look for the cause in `webha logs`.",
        ),
        "public-link": Kind(
            Severity.ERROR,
            "Visitors cannot reach a node through `vip_interface`.",
            "Check that interface and its cable.",
        ),
    },
    "Volume": {
        "volume": Kind(
            Severity.ERROR, "The volume is not started, is not mounted, or does not answer.", "Run `webha deploy`."
        ),
        "gluster-peer": Kind(
            Severity.ERROR,
            "Gluster has lost its connection to a node.",
            "Repair that node, or the network.",
            alerts=("gluster-peer", "node-away", "unit-stopped"),
        ),
        "brick-away": Kind(Severity.ERROR, "A brick is down.", "Run `gluster volume start VOLUME force`."),
        "brick-lost": Kind(
            Severity.ERROR,
            "A brick's folder no longer has the volume's data.",
            "Mount its disk, or run `webha replace NODE`.",
            alerts=("brick-away",),
        ),
        "gluster-heal": Kind(
            Severity.WARNING,
            "Files wait to be copied to another node.",
            "Wait. `gluster volume heal VOLUME info` lists them.",
        ),
    },
    "Sites": {
        "front-page": Kind(Severity.ERROR, "The first site's front page fails.", "Read `webha logs php`."),
        "site-failing": Kind(Severity.ERROR, "A further site's front page fails.", "Read `webha logs php`."),
        "site-maintenance": Kind(
            Severity.ERROR,
            "The application's own maintenance mode is on.",
            "Turn it off in the application.",
            no_alert=_DELIBERATE,
        ),
        "site-incomplete": Kind(
            Severity.ERROR,
            "A site's code, settings or tables are missing.",
            "Restore or import the site, or run `webha deploy`.",
        ),
        "site-interrupted": Kind(
            Severity.ERROR, "An import, an update, a restore or a copy has not finished.", "Run the same command again."
        ),
        "site-commands": Kind(
            Severity.WARNING,
            "The commands after the last update did not all succeed.",
            "Run `webha update` again.",
            no_alert=_SHOWN_BY_COMMAND,
        ),
        "release-differs": Kind(
            Severity.ERROR, "A node lacks the current release, or serves another.", "Run `webha update`."
        ),
        "code-changed": Kind(
            Severity.WARNING,
            "A file of the code was changed on one node.",
            "Move the change into `site_source`. `webha deploy` sets the file aside.",
        ),
        "code-writable": Kind(
            Severity.WARNING,
            "The site can write to its own code.",
            "Correct the owners, as the message shows.",
            no_alert=_DELIBERATE,
        ),
        "uploads-local": Kind(
            Severity.WARNING,
            "A folder of uploads is stored on each node's own disk.",
            "Move it onto the volume, as the message shows.",
        ),
        "htaccess-ignored": Kind(
            Severity.WARNING,
            "Apache does not apply rules on which the site's code relies.",
            'Set `htaccess = "all"`, and deploy.',
            no_alert=_SHOWN_BY_COMMAND,
        ),
        "table-unsuitable": Kind(
            Severity.WARNING, "A table has no primary key, or is not InnoDB.", "Run the SQL that `webha status` prints."
        ),
        "table-differs": Kind(
            Severity.ERROR,
            "A table has different rows on the nodes.",
            "Dump it on the right node and load it again, as the message shows.",
            no_alert=_NEEDS_ALL_NODES,
        ),
        "site-files": Kind(
            Severity.NOTE,
            "The code has a stray script, or PHP settings that have no effect.",
            "Remove the file from `site_source`, and update.",
        ),
        "version-insecure": Kind(
            Severity.NOTE,
            "The publisher marks a running version as insecure.",
            "[Update it](updates.md) now.",
            alerts=("version-insecure",),
        ),
        "updates-available": Kind(Severity.NOTE, "The core or an extension has an update.", "[Apply it](updates.md)."),
        "updates-unknown": Kind(
            Severity.NOTE,
            "The check for updates has failed, or has not run yet.",
            "Let the nodes reach the publisher, then run `webha status --recheck`.",
        ),
        "htaccess-rules": Kind(Severity.INFO, "The status lists how `.htaccess` files are applied.", "Nothing."),
        "slow-checks": Kind(Severity.INFO, "A slow check did not finish in time.", "Nothing. The nodes repeat it."),
    },
    "Backups": {
        "backup-target": Kind(
            Severity.ERROR,
            "The backup target is missing, read-only or nearly full.",
            "Mount it, or make room.",
        ),
        "backup-timer": Kind(Severity.WARNING, "A node has no timer for backups.", "Run `webha deploy`."),
        "backup-failed": Kind(
            Severity.ERROR, "The last backup failed.", "Fix the reason that the message gives, and run `webha backup`."
        ),
        "backup-none": Kind(Severity.WARNING, "The first restore point is overdue.", "Run `webha backup`."),
        "backup-old": Kind(
            Severity.WARNING, "The last restore point is older than `backup_max_age`.", "Run `webha backup`."
        ),
        "backup-inconsistent": Kind(
            Severity.WARNING,
            "The last restore point's rows and files are from different moments.",
            "Run `webha backup` again.",
        ),
        "restore-space": Kind(
            Severity.WARNING,
            "A restore of the last point would not fit on a node.",
            "Free some space, or [enlarge the disk](large-sites.md#how-much-disk).",
        ),
        "binlog-old": Kind(
            Severity.WARNING,
            "A node's binary logs are not being saved.",
            "Read `journalctl -u webha-logs` on that node.",
            alerts=("unit-failed", "backup-timer"),
        ),
        "drill-failed": Kind(
            Severity.ERROR, "The last restore point failed its drill.", "Run `webha backup`, then `webha drill`."
        ),
        "drill-old": Kind(Severity.WARNING, "No restore point was tested for eight days.", "Run `webha drill`."),
        "backup-pending": Kind(
            Severity.NOTE, "The first backup or drill is not due yet.", "Wait, or run `webha backup` and `webha drill`."
        ),
        "other-databases": Kind(
            Severity.NOTE, "Restore points leave out a database that belongs to no site.", "Dump it yourself."
        ),
    },
}
KINDS = {code: kind for kinds in KINDS_BY_AREA.values() for code, kind in kinds.items()}
