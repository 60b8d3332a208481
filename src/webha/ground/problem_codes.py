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


_DELIBERATE = "A node cannot tell whether an administrator caused these conditions on purpose."
_NEEDS_ALL_NODES = "To detect these problems, a node would have to log in to the other nodes, which it cannot do."
_NEEDS_FOLDER = "To detect these problems, a node would need the inventory and settings from the control machine."
_SHOWN_BY_COMMAND = "The problem can arise only during a deploy or an update, never while the cluster runs unattended."
_FREE_SPACE = "[Free some space](troubleshooting.md#a-disk-is-full-or-read-only), or enlarge the disk."

KINDS_BY_AREA = {
    "Machines": {
        "unknown": Kind(
            Severity.ERROR,
            "A node did not report part of its state in time.",
            "Run `webha status` again. If the problem persists, check the node's load.",
            no_alert="This timeout occurs in `webha status`, so the nodes do not know about it. "
            "If the cause is a hung daemon, the nodes send an alert about that daemon.",
        ),
        "node-unreachable": Kind(
            Severity.ERROR,
            "The control machine cannot log in to a node.",
            "Switch the node on, or [replace it](troubleshooting.md#a-node-is-dead).",
            alerts=("node-away",),
        ),
        "login-failed": Kind(
            Severity.ERROR,
            "The control machine cannot log in to a node that the other nodes can still reach.",
            "Check the node's address and SSH login in `inventory.py`.",
            no_alert=_NEEDS_FOLDER,
        ),
        "file-blank": Kind(
            Severity.ERROR,
            "A file that the deploy has written is empty, as after a power cut.",
            "Run `webha deploy`.",
            alerts=("unit-failed", "node-silent"),
        ),
        "node-left": Kind(Severity.ERROR, "A node was shut down and has not returned.", "Switch the machine on."),
        "node-silent": Kind(
            Severity.ERROR,
            "A node is in the cluster, but does not report its state to the other nodes.",
            "Restart `webha-watch` on that node.",
        ),
        "node-new": Kind(
            Severity.ERROR,
            "A node's machine was replaced, and the new machine has not joined the cluster yet.",
            "Run `webha nodes`.",
            alerts=("node-away",),
        ),
        "node-slow": Kind(
            Severity.ERROR,
            "One slow node delays all writes.",
            "Check that node's CPU and disk, or run `webha evict NODE`.",
        ),
        "node-evicted": Kind(
            Severity.ERROR,
            "A slow node was excluded from the cluster, by hand (`webha evict`) or automatically (`evict_slow_node`).",
            "When the node runs at normal speed again, run `webha back NODE`.",
            alerts=("node-away",),
        ),
        "recovery-unfinished": Kind(
            Severity.ERROR,
            "The cluster was recovered from a single node, and has no redundancy yet.",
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
            "Run `webha restart` if a daemon's memory use has grown. Otherwise, add memory.",
            alerts=("memory-low",),
        ),
        "disk-read-only": Kind(
            Severity.ERROR, "A file system cannot be written.", "Read `dmesg`, repair the disk and reboot."
        ),
        "unit-failed": Kind(
            Severity.ERROR,
            "A systemd unit has failed.",
            "Read the unit's journal. Then restart the unit, or run `systemctl reset-failed`.",
        ),
        "unit-stopped": Kind(
            Severity.ERROR, "A service of the cluster is not running.", "Start the service, or run `webha deploy`."
        ),
        "unit-disabled": Kind(
            Severity.WARNING,
            "A service of the cluster will not start at the next boot.",
            "Unmask and enable the service.",
        ),
        "debian-mixed": Kind(
            Severity.WARNING,
            "An upgrade to the next Debian release is unfinished.",
            "Run the same upgrade again.",
            no_alert=_DELIBERATE,
        ),
        "upgrades-wait": Kind(
            Severity.WARNING,
            "A node has skipped Debian's automatic upgrades for the last three days or longer.",
            "Fix the other problems that `webha status` reports.",
        ),
        "clock-skew": Kind(
            Severity.WARNING,
            "The nodes' clocks differ, or the last backup or test restore is dated in the future.",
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
            "Another machine uses a node's IP address.",
            "Switch the other machine off.",
            no_alert=_NEEDS_ALL_NODES,
        ),
        "settings-differ": Kind(
            Severity.WARNING,
            "A running daemon's settings or keys differ from your configuration.",
            "Run `webha deploy`.",
            no_alert=_NEEDS_FOLDER,
        ),
        "node-certificate": Kind(
            Severity.WARNING,
            "A certificate for traffic between the nodes is missing, or expires within 90 days.",
            "If the certificate is missing, run `webha deploy`. Otherwise, run `webha rotate --part ca`.",
        ),
        "node-certificate-expired": Kind(
            Severity.ERROR,
            "A certificate for traffic between the nodes has expired. If a node restarts, it cannot rejoin.",
            "Switch all nodes on, and run `webha rotate --part ca`.",
            alerts=("node-certificate",),
        ),
        "firewall-open": Kind(
            Severity.WARNING, "The firewall's rules are not loaded.", "Run `webha deploy --step firewall`."
        ),
        "firewall-rules": Kind(
            Severity.WARNING,
            "Someone changed the firewall's rules, or the rules block a program.",
            "If you need another port or protocol, list it in `firewall_open`. Then run `webha deploy`.",
            no_alert=_DELIBERATE,
        ),
    },
    "Database": {
        "database": Kind(
            Severity.ERROR,
            "MariaDB is not running, or is not in sync with the other nodes.",
            "Read `journalctl -u mariadb`. Run `webha deploy` to start MariaDB.",
        ),
        "database-size": Kind(
            Severity.ERROR,
            "Galera has fewer members than the cluster has nodes.",
            "Repair the missing node.",
            alerts=("database",),
        ),
        "database-no-primary": Kind(
            Severity.ERROR,
            "The database accepts no writes, because Galera has no quorum (no primary component).",
            "Follow the instructions in the message, which names the node with the newest data.",
            alerts=("database",),
        ),
        "database-split": Kind(
            Severity.ERROR,
            "The nodes have split into separate Galera clusters, and each cluster accepts writes.",
            "Follow the instructions from `webha status`, which say which cluster's data to discard.",
            no_alert=_NEEDS_ALL_NODES,
        ),
        "database-login": Kind(
            Severity.ERROR,
            "Root cannot log in to MariaDB through the socket.",
            "Run the SQL statement shown in the message.",
        ),
        "database-unsafe": Kind(
            Severity.WARNING,
            "A MariaDB variable has an unsafe value, so committed transactions could be lost.",
            "Run the command shown in the message, and remove the unsafe value from the files in `/etc/mysql`.",
        ),
        "database-busy": Kind(
            Severity.ERROR,
            "Writes are waiting for a schema change, or for a node that is catching up.",
            "Wait until the change has finished or the node has caught up. "
            "If the message says that a table needs a primary key, add the key.",
            alerts=("overload",),
        ),
        "database-disk": Kind(
            Severity.ERROR, "A node cannot serve the site because its database disk is too full.", "Free some space."
        ),
        "galera-donor": Kind(
            Severity.WARNING,
            "A node has been copying its database to another node for an hour.",
            "Read `journalctl -u mariadb` on both nodes.",
        ),
        "table-lock": Kind(
            Severity.ERROR, "A table lock stalls the site's writes.", "End the database connection that holds the lock."
        ),
    },
    "Web server": {
        "web-server": Kind(
            Severity.ERROR,
            "Apache or PHP does not work on a node.",
            "Read `webha logs`. Run `webha deploy` to start any stopped services.",
        ),
        "web-configuration": Kind(
            Severity.ERROR,
            "Apache would refuse its configuration at the next start.",
            "Correct the file that `apache2ctl -t` names.",
        ),
        "overload": Kind(
            Severity.ERROR,
            "Visitors got HTTP status 503 because all PHP workers were busy.",
            "See [Overload](web-server.md#overload).",
        ),
        "certificate": Kind(
            Severity.WARNING,
            "The site's certificate expires soon, or has expired.",
            "If you supply your own certificate, renew it. In any case, run `webha deploy`.",
        ),
        "certificate-copies": Kind(
            Severity.WARNING,
            "The nodes lack the site's certificate, or do not all serve the same certificate.",
            "Run `webha deploy --step apache`.",
            no_alert=_NEEDS_ALL_NODES,
        ),
        "certificate-chain": Kind(
            Severity.WARNING,
            "The site's certificate chain lacks the issuing CA's certificate.",
            "Set `https_certificate` to a file that contains the full chain, and deploy.",
            no_alert=_SHOWN_BY_COMMAND,
        ),
        "acme": Kind(
            Severity.WARNING,
            "The nodes could not get a new certificate from the ACME CA, such as Let's Encrypt.",
            "Read `journalctl -u webha-acme`.",
        ),
    },
    "Pacemaker and the virtual IP": {
        "node-away": Kind(
            Severity.ERROR,
            "A node is not a member of the cluster.",
            "Switch the node on, or check its network. Run `webha deploy` to start any stopped services.",
        ),
        "node-unlisted": Kind(
            Severity.WARNING,
            "A member of the cluster is not in the inventory.",
            "Correct `inventory.py`, or run `webha nodes`.",
            no_alert=_NEEDS_FOLDER,
        ),
        "pacemaker": Kind(
            Severity.ERROR,
            "Pacemaker does not answer, or has not elected a coordinating node (DC).",
            "Run `webha deploy`.",
            alerts=("node-silent",),
        ),
        "no-quorum": Kind(
            Severity.ERROR,
            "A node has no quorum, because it is not connected to a majority of the cluster.",
            "Switch the other nodes on, or check the network.",
        ),
        "corosync-key": Kind(
            Severity.ERROR,
            "A node's Corosync key differs from the key on the other nodes.",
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
            "A Pacemaker resource is not running on a node where it should run.",
            "Read `crm_mon -1rf`.",
            alerts=("resource-missing", "web-server"),
        ),
        "resource-override": Kind(
            Severity.ERROR,
            "An administrator has stopped Pacemaker from managing a node or a resource.",
            "To return control to Pacemaker, run the command that `webha status` prints.",
            no_alert=_DELIBERATE,
        ),
        "maintenance": Kind(
            Severity.ERROR, "Pacemaker's maintenance mode is on.", "Turn maintenance mode off when your work is done."
        ),
        "fence-failed": Kind(
            Severity.ERROR,
            "Pacemaker could not fence (switch off) a lost node. "
            "No resources move until Pacemaker knows that the node is off.",
            "Make sure that the node is switched off, then run `stonith_admin --confirm NODE`.",
        ),
        "fence-device": Kind(
            Severity.ERROR, "A fence device is missing, or does not work.", "Check the device's [settings](fencing.md)."
        ),
        "fence-setting": Kind(
            Severity.WARNING,
            "Pacemaker's `stonith-enabled` property does not match your fencing settings.",
            "Run `webha deploy`.",
            no_alert=_NEEDS_FOLDER,
        ),
        "node-fenced": Kind(
            Severity.WARNING, "A node was fenced within the last ten minutes.", "Read `stonith_admin --history NODE`."
        ),
        "readiness": Kind(
            Severity.ERROR,
            "A node does not report whether it is ready to serve the site.",
            "Read `journalctl -u webha-ready`.",
        ),
        "site-down": Kind(
            Severity.ERROR, "No node has the virtual IP.", "Fix the other problems first. Then read `crm_mon -1rf`."
        ),
        "address-shared": Kind(
            Severity.ERROR,
            "Several machines use the virtual IP at the same time.",
            "Remove the address from each machine that should not have it.",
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
            Severity.ERROR,
            "The shared GlusterFS volume is not started, is not mounted, or does not answer.",
            "Run `webha deploy`.",
        ),
        "gluster-peer": Kind(
            Severity.ERROR,
            "Gluster has lost its connection to a node.",
            "Repair that node, or the network.",
            alerts=("gluster-peer", "node-away", "unit-stopped"),
        ),
        "brick-away": Kind(
            Severity.ERROR,
            "A brick (one node's copy of the volume) is offline.",
            "Run `gluster volume start VOLUME force`.",
        ),
        "brick-lost": Kind(
            Severity.ERROR,
            "A brick's folder no longer has the volume's data.",
            "Mount the brick's disk, or run `webha replace NODE`.",
            alerts=("brick-away",),
        ),
        "brick-differs": Kind(
            Severity.ERROR,
            "The nodes' copies of some files differ, and Gluster will not heal them.",
            "Run [`webha repair`](power-cuts.md#repair-copies-that-differ).",
        ),
        "brick-outdated": Kind(
            Severity.ERROR,
            "A node's disk has gone back in time, as after a revert to a snapshot. Gluster stays off on that node.",
            "Run [`webha repair`](power-cuts.md#snapshots).",
        ),
        "brick-not-durable": Kind(
            Severity.NOTE,
            "A brick's file system acknowledges changes before they are on disk.",
            "[Use ext4, or XFS with `wsync`](power-cuts.md#file-systems).",
        ),
        "gluster-heal": Kind(
            Severity.WARNING,
            "Files are waiting to be copied to another node.",
            "Wait until Gluster has copied the files. `gluster volume heal VOLUME info` lists them.",
        ),
    },
    "Sites": {
        "front-page": Kind(
            Severity.ERROR, "The front page of the first site (`main`) does not work.", "Read `webha logs php`."
        ),
        "site-failing": Kind(
            Severity.ERROR, "The front page of a site in `further_sites` does not work.", "Read `webha logs php`."
        ),
        "site-maintenance": Kind(
            Severity.ERROR,
            "The application's own maintenance mode is on.",
            "Turn maintenance mode off in the application.",
            no_alert=_DELIBERATE,
        ),
        "site-incomplete": Kind(
            Severity.ERROR,
            "A site's code, settings or tables are missing.",
            "Restore or import the site, or run `webha deploy`.",
        ),
        "site-interrupted": Kind(
            Severity.ERROR,
            "A command that imports, updates, restores or copies a site has not finished.",
            "Run the same command again.",
        ),
        "site-commands": Kind(
            Severity.WARNING,
            "A command in `site_after_commands` did not succeed after the last update.",
            "Run `webha update` again.",
            no_alert=_SHOWN_BY_COMMAND,
        ),
        "release-differs": Kind(
            Severity.ERROR,
            "A node lacks the current release of the site's code, or serves a different release.",
            "Run `webha update`.",
        ),
        "code-changed": Kind(
            Severity.WARNING,
            "A file in the site's code was changed on one node.",
            "Run `webha deploy`, which moves the changed file aside. "
            "To keep the change, edit the same file in your source code (`site_source`).",
        ),
        "code-writable": Kind(
            Severity.WARNING,
            "The site can write to its own code.",
            "Correct the ownership of the files, as shown in the message.",
            no_alert=_DELIBERATE,
        ),
        "uploads-local": Kind(
            Severity.WARNING,
            "An upload folder is on the local disk, so a file uploaded to one node is missing on the others.",
            "Move the folder onto the shared volume, as shown in the message.",
        ),
        "htaccess-ignored": Kind(
            Severity.WARNING,
            "Apache ignores `.htaccess` rules that the site's code relies on.",
            'Set `htaccess = "all"`, and deploy.',
            no_alert=_SHOWN_BY_COMMAND,
        ),
        "table-unsuitable": Kind(
            Severity.WARNING, "A table has no primary key, or is not InnoDB.", "Run the SQL that `webha status` prints."
        ),
        "table-differs": Kind(
            Severity.ERROR,
            "A table's rows differ between the nodes.",
            "Find the node that has the correct rows. On that node, dump and reload the table as shown in the message.",
            no_alert=_NEEDS_ALL_NODES,
        ),
        "site-files": Kind(
            Severity.NOTE,
            "The site's code contains a stray file: either a script that visitors can run, "
            "or a `.user.ini` file that PHP ignores.",
            "Remove the file from `site_source`, and run `webha update`. PHP settings belong in `php_settings`.",
        ),
        "version-insecure": Kind(
            Severity.NOTE,
            "The site runs a version of Drupal, WordPress or an extension that is known to be insecure.",
            "[Install the update](updates.md) now.",
            alerts=("version-insecure",),
        ),
        "updates-available": Kind(
            Severity.NOTE,
            "An update is available for Drupal, WordPress or an extension.",
            "[Install the update](updates.md).",
        ),
        "updates-unknown": Kind(
            Severity.NOTE,
            "The check for updates has failed, or has not run yet.",
            "Make sure that the nodes can reach drupal.org or wordpress.org, then run `webha status --recheck`.",
        ),
        "htaccess-rules": Kind(
            Severity.INFO, "This note lists which `.htaccess` rules Apache applies, and which it ignores.", "Nothing."
        ),
        "uploads-slow": Kind(
            Severity.NOTE,
            "A rule makes Apache read uploads through the shared volume instead of from the node's disk.",
            "[Change the rule](uploads.md#rules-that-slow-uploads-down) that the message names.",
        ),
        "slow-checks": Kind(
            Severity.INFO,
            "One of two checks timed out: the search for `.htaccess` files, or the comparison of tables between nodes.",
            "Nothing. The nodes repeat the check automatically.",
        ),
    },
    "Backups": {
        "backup-target": Kind(
            Severity.ERROR,
            "The storage in `backup_target` is missing, read-only or nearly full.",
            "Mount the storage with write access, or free some space on it.",
        ),
        "backup-timer": Kind(Severity.WARNING, "A node has no systemd timer for backups.", "Run `webha deploy`."),
        "backup-failed": Kind(
            Severity.ERROR, "The last backup failed.", "Fix the cause shown in the message, and run `webha backup`."
        ),
        "backup-none": Kind(
            Severity.WARNING,
            "No restore point exists yet, although a backup should have run by now.",
            "Run `webha backup`.",
        ),
        "backup-old": Kind(
            Severity.WARNING, "The last restore point is older than `backup_max_age`.", "Run `webha backup`."
        ),
        "backup-inconsistent": Kind(
            Severity.WARNING,
            "The last restore point is inconsistent: its database and its files were saved at different times.",
            "Run `webha backup` again.",
        ),
        "backup-unverified": Kind(
            Severity.WARNING,
            "The last restore point may have wrong files, because the nodes' copies differed or could not be compared.",
            "Solve the volume's problems, and run `webha backup` again.",
        ),
        "restore-space": Kind(
            Severity.WARNING,
            "A node has too little free disk space to restore the newest backup.",
            "Free some space, or [enlarge the disk](large-sites.md#how-much-disk).",
        ),
        "binlog-old": Kind(
            Severity.WARNING,
            "A node's MariaDB binary logs are not being backed up.",
            "Read `journalctl -u webha-logs` on that node.",
            alerts=("unit-failed", "backup-timer"),
        ),
        "drill-failed": Kind(
            Severity.ERROR,
            "The test restore (drill) of the newest backup failed.",
            "Run `webha backup`, then `webha drill`.",
        ),
        "drill-old": Kind(Severity.WARNING, "No restore point has been tested for eight days.", "Run `webha drill`."),
        "backup-pending": Kind(
            Severity.NOTE,
            "The first backup has not run yet, or no backup has been tested yet.",
            "Wait, or run `webha backup` and `webha drill`.",
        ),
        "other-databases": Kind(
            Severity.NOTE,
            "A database is not backed up, because restore points include only the databases that belong to a site.",
            "Back up that database yourself.",
        ),
    },
}
KINDS = {code: kind for kinds in KINDS_BY_AREA.values() for code, kind in kinds.items()}
