"""The table of problem codes, for the status and the nodes' alerts. docs/problem-codes.md explains each code."""

from enum import StrEnum
from typing import NamedTuple


class Severity(StrEnum):
    """The weight of a problem. Errors and warnings make the cluster unhealthy."""

    ERROR = "error"  # something does not work now
    WARNING = "warning"  # everything works, but something is at risk
    NOTE = "note"  # the owner may want to act
    INFO = "info"  # there is nothing to do


class Kind(NamedTuple):
    """A kind of problem."""

    layer: str  # as the status names it
    severity: Severity
    title: str = ""  # the alert for a finding of the inspection, with {} for the site or unit
    spanish_title: str = ""  # with this, the status page shows the title instead of the layer's name


ERROR, WARNING, NOTE, INFO = Severity
KINDS = {
    "unknown": Kind("hosts", ERROR),
    "checks-skipped": Kind("hosts", NOTE),
    "node-unreachable": Kind("hosts", ERROR),
    "login-failed": Kind("hosts", ERROR),
    "file-blank": Kind("hosts", ERROR),
    "node-left": Kind("cluster", ERROR, "shut down in order", "apagado en orden"),
    "node-silent": Kind("hosts", ERROR, "does not report its state", "no dice nada de sí mismo"),
    "node-new": Kind("hosts", ERROR),
    "node-slow": Kind("hosts", ERROR, "a slow node delays all writes", "un nodo lento retrasa todas las escrituras"),
    "node-evicted": Kind("hosts", ERROR),
    "node-behind": Kind("cluster", ERROR, "has missed a command, and serves nothing", "se perdió una orden y no sirve"),
    "recovery-unfinished": Kind("hosts", ERROR),
    "disk-full": Kind("hosts", ERROR, "disk full", "disco lleno"),
    "inodes-full": Kind("hosts", ERROR),
    "disk-low": Kind("hosts", NOTE),
    "inodes-low": Kind("hosts", NOTE),
    "boot-full": Kind("hosts", NOTE),
    "memory-low": Kind("hosts", NOTE),
    "disk-read-only": Kind("hosts", ERROR, "a file system is read-only"),
    "unit-failed": Kind("hosts", ERROR, "a service has failed", "un servicio ha fallado"),
    "unit-stopped": Kind("hosts", ERROR, "{} does not run"),
    "unit-disabled": Kind("hosts", WARNING, "{} will not start at the next boot"),
    "debian-mixed": Kind("hosts", WARNING),
    "upgrades-wait": Kind(
        "hosts",
        WARNING,
        "Debian's own upgrades have waited for days",
        "las actualizaciones de Debian esperan desde hace días",
    ),
    "clock-skew": Kind("hosts", WARNING),
    "reboot-collision": Kind("hosts", WARNING),
    "address-conflict": Kind("hosts", ERROR),
    "path-blocked": Kind("hosts", ERROR, "cannot connect to another node", "no puede conectar con otro nodo"),
    "path-mtu": Kind("hosts", ERROR, "large packets to another node are lost", "se pierden los paquetes grandes"),
    "path-slow": Kind("hosts", NOTE),
    "settings-differ": Kind("hosts", WARNING),
    "node-certificate": Kind(
        "hosts", WARNING, "a certificate between the nodes expires within {} days, has expired or is missing"
    ),
    "node-certificate-expired": Kind("hosts", ERROR),
    "firewall-open": Kind("hosts", WARNING, "the firewall's rules are not loaded"),
    "firewall-rules": Kind("firewall", WARNING),
    "database": Kind("galera", ERROR, "the database does not work", "la base de datos no funciona"),
    "database-size": Kind("galera", ERROR),
    "database-no-primary": Kind("galera", ERROR),
    "database-split": Kind("galera", ERROR),
    "database-login": Kind("galera", ERROR, "root cannot log in to MariaDB"),
    "database-unsafe": Kind("galera", WARNING, "a MariaDB variable puts acknowledged writes at risk"),
    "database-busy": Kind("galera", ERROR),
    "database-disk": Kind(
        "galera", ERROR, "too little room for the database", "queda poco espacio para la base de datos"
    ),
    "galera-donor": Kind(
        "galera", WARNING, "copies its database to another node", "copia su base de datos a otro nodo"
    ),
    "table-lock": Kind("galera", ERROR, "a table lock stalls writes", "un bloqueo de tabla detiene las escrituras"),
    "web-server": Kind("apache", ERROR, "the web server does not work", "el servidor web no funciona"),
    "web-configuration": Kind("apache", ERROR, "Apache refuses the configuration on disk, and would not start again"),
    "overload": Kind("apache", ERROR, "overloaded", "sobrecargado"),
    "certificate": Kind("apache", WARNING, "the certificate ends soon", "el certificado caduca pronto"),
    "certificate-copies": Kind("apache", WARNING),
    "certificate-chain": Kind("apache", WARNING),
    "acme": Kind("apache", WARNING, "no new certificate could be ordered", "no se pudo obtener un certificado nuevo"),
    "node-away": Kind("cluster", ERROR, "off or not reached", "apagado o sin conexión"),
    "node-unlisted": Kind("cluster", WARNING),
    "pacemaker": Kind("cluster", ERROR),
    "no-quorum": Kind("cluster", ERROR, "not in the majority", "no está en la mayoría"),
    "corosync-key": Kind("cluster", ERROR),
    "resource-failed": Kind("cluster", ERROR, "a Pacemaker resource has failed or is blocked"),
    "resource-missing": Kind("vip", ERROR, "an address of the site is on no node"),
    "resource-override": Kind("cluster", ERROR),
    "maintenance": Kind("cluster", ERROR, "maintenance mode is on", "el modo de mantenimiento está activo"),
    "fence-failed": Kind("cluster", ERROR, "a lost node could not be fenced", "no se pudo aislar un nodo perdido"),
    "fence-device": Kind("cluster", ERROR, "a fence device does not work", "un dispositivo de aislamiento no funciona"),
    "fence-setting": Kind("cluster", WARNING),
    "node-fenced": Kind("cluster", WARNING, "a node was fenced", "un nodo fue aislado"),
    "readiness": Kind("vip", ERROR, "does not say whether it can serve", "no dice si puede servir"),
    "site-down": Kind("vip", ERROR, "no node serves the site", "ningún nodo sirve el sitio"),
    "address-shared": Kind(
        "vip", ERROR, "another machine has the address, too", "otra máquina tiene también la dirección"
    ),
    "address-restless": Kind("vip", WARNING, "the address keeps moving", "la dirección cambia de nodo una y otra vez"),
    "public-link": Kind("vip", ERROR, "the public network is not reached", "no llega a la red pública"),
    "cloud": Kind("vip", ERROR),
    "cloud-unchecked": Kind("vip", INFO),
    "volume": Kind("gluster", ERROR, "the site's files do not answer", "los ficheros del sitio no responden"),
    "volume-full": Kind("gluster", ERROR, "no space for uploads", "no hay espacio para subir ficheros"),
    "heal-paused": Kind(
        "gluster", ERROR, "no space for a copy of the files", "no hay espacio para copiar los ficheros"
    ),
    "gluster-peer": Kind("gluster", ERROR, "Gluster has rejected a node"),
    "brick-away": Kind(
        "gluster", ERROR, "does not reach all copies of the files", "no llega a todas las copias de los ficheros"
    ),
    "brick-lost": Kind("gluster", ERROR),
    "brick-differs": Kind("gluster", ERROR, "the copies of the files differ", "las copias de los ficheros difieren"),
    "brick-outdated": Kind(
        "gluster", ERROR, "its copy of the files is outdated", "su copia de los ficheros está desfasada"
    ),
    "brick-not-durable": Kind("gluster", WARNING),
    "gluster-heal": Kind(
        "gluster", WARNING, "files wait to be copied to another node", "hay ficheros por copiar a otro nodo"
    ),
    "gluster-one-copy": Kind("gluster", ERROR),
    "front-page": Kind("drupal", ERROR, "the front page fails", "la portada falla"),
    "site-failing": Kind("drupal", ERROR, "a further site fails", "un sitio adicional falla"),
    "site-errors": Kind("drupal", ERROR, "pages fail for visitors", "hay páginas que fallan para los visitantes"),
    "cron-failing": Kind("drupal", ERROR, "cron keeps failing", "cron falla una y otra vez"),
    "site-maintenance": Kind("drupal", ERROR),
    "site-closed": Kind("drupal", ERROR),
    "site-limit": Kind("drupal", NOTE),
    "site-incomplete": Kind("drupal", ERROR, "the site {} has lost its tables or its settings file"),
    "site-interrupted": Kind("drupal", ERROR, "an import, update, restore or copy of the site {} has not finished"),
    "site-commands": Kind("drupal", WARNING),
    "release-differs": Kind("drupal", ERROR, "the site {} is not served from its current release"),
    "code-changed": Kind("drupal", WARNING, "the code of the site {} differs from its release"),
    "code-writable": Kind("drupal", WARNING),
    "uploads-local": Kind("drupal", WARNING, "the site {} stores uploads outside the volume"),
    "table-unsuitable": Kind("drupal", WARNING, "a table of the site {} has no primary key, or is not replicated"),
    "table-differs": Kind("drupal", ERROR),
    "site-files": Kind("drupal", NOTE),
    "site-quiet": Kind("drupal", NOTE),
    "site-quiet-visited": Kind("drupal", ERROR),
    "mail-waiting": Kind("drupal", WARNING),
    "version-insecure": Kind("drupal", NOTE),
    "updates-available": Kind("drupal", NOTE),
    "updates-unknown": Kind("drupal", NOTE),
    "htaccess-rules": Kind("drupal", INFO),
    "uploads-slow": Kind("drupal", NOTE),
    "slow-checks": Kind("drupal", INFO),
    "backup-target": Kind("backup", ERROR, "the backup target is missing, read-only or nearly full"),
    "backup-timer": Kind("backup", WARNING, "{} does not run"),
    "backup-failed": Kind("backup", ERROR, "the last backup failed", "la última copia de seguridad falló"),
    "backup-none": Kind("backup", WARNING, "no restore point was made yet", "aún no hay ningún punto de restauración"),
    "backup-old": Kind(
        "backup", WARNING, "the last restore point is old", "el último punto de restauración es antiguo"
    ),
    "backup-inconsistent": Kind("backup", WARNING),
    "backup-unverified": Kind(
        "backup", WARNING, "the last restore point is unverified", "el último punto de restauración no se verificó"
    ),
    "prune-failed": Kind(
        "backup", WARNING, "old restore points could not be removed", "no se pudieron borrar las copias antiguas"
    ),
    "restore-space": Kind("backup", WARNING),
    "binlog-old": Kind("backup", WARNING),
    "drill-failed": Kind(
        "backup",
        ERROR,
        "a restore point could not be restored on trial",
        "un punto de restauración no se pudo restaurar de prueba",
    ),
    "drill-old": Kind(
        "backup",
        WARNING,
        "no restore point was tried for long",
        "hace mucho que no se prueba ningún punto de restauración",
    ),
    "backup-pending": Kind("backup", NOTE),
    "other-databases": Kind("backup", NOTE),
}
