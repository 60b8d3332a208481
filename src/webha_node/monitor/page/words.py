"""The English and Spanish strings of the status page.

Problem descriptions that come from the nodes are not translated.
"""

from collections.abc import Mapping

# The layers' English and Spanish titles, from the layer closest to the visitor downwards. Another layer of
# webha.layers.table comes last, under its name.
LAYER_TITLES = {
    "vip": ("Virtual IP", "IP virtual"),
    "apache": ("Web server", "Servidor web"),
    "galera": ("Database", "Base de datos"),
    "gluster": ("Files", "Ficheros"),
    "drupal": ("Site", "Sitio"),
    "cluster": ("Cluster", "Clúster"),
    "hosts": ("Machine", "Máquina"),
    "firewall": ("Firewall", "Cortafuegos"),
    "backup": ("Restore points", "Puntos de restauración"),
}
# Maps each key to its English and Spanish text.
_TRANSLATIONS = {
    **{f"layer {name}": titles for name, titles in LAYER_TITLES.items()},
    "language": ("Español", "English"),  # The label of the link to the other language.
    "served": ("The site is served", "El sitio funciona"),
    "served by": ("The site is served by {}", "El sitio funciona, servido por {}"),
    "not served": ("The site is not served", "El sitio no funciona"),
    "not known": ("It is not known whether the site is served", "No se sabe si el sitio funciona"),
    "survives": ("It survives the loss of another node.", "Resiste la pérdida de otro nodo."),
    "last": ("One more failure ends it.", "Con un fallo más dejará de funcionar."),
    "seen by": ("Seen by {} on", "Visto por {} el"),
    "reload": ("Reload every 30 seconds:", "Recargar cada 30 segundos:"),
    "yes": ("on", "sí"),
    "no": ("off", "no"),
    "problems": ("What is wrong", "Qué falla"),
    "no problems": ("Nothing is wrong.", "No hay ningún problema."),
    "since": ("since", "desde"),
    "more": (
        "More help: docs/troubleshooting.md in your folder.",
        "Más ayuda: docs/troubleshooting.md en su carpeta (en inglés).",
    ),
    "layers": ("Layers on each node", "Capas en cada nodo"),
    "layer": ("Layer", "Capa"),
    "well": ("OK", "Bien"),
    "problem": ("Problem", "Problema"),
    "unknown": ("Unknown", "No se sabe"),
    "failovers": ("Last failovers", "Últimos cambios de nodo"),
    "no failovers": ("None is known.", "No consta ninguno."),
    "from to": ("from {} to {}", "de {} a {}"),
    "no cause": ("cause not known", "causa desconocida"),
    "saved": ("Restore points and certificate", "Puntos de restauración y certificado"),
    "point": ("Last restore point", "Último punto de restauración"),
    "drill": ("Last restored on trial", "Última restauración de prueba"),
    "certificate": ("Certificate ends", "El certificado caduca"),
    "never": ("not known", "no se sabe"),
    "off": ("off", "desactivado"),
    "work": ("Planned work", "Trabajos previstos"),
    "no work": ("None now.", "Ninguno ahora."),
    "whole": ("Cluster", "Clúster"),
    "details": ("Details", "Detalles"),
    "code node-away": ("off or not reached", "apagado o sin conexión"),
    "code node-left": ("shut down in order", "apagado en orden"),
    "code no-quorum": ("not in the majority", "no está en la mayoría"),
    "code site-down": ("no node serves the site", "ningún nodo sirve el sitio"),
    "code readiness": ("does not say whether it can serve", "no dice si puede servir"),
    "code volume": ("the site's files do not answer", "los ficheros del sitio no responden"),
    "code database": ("the database does not work", "la base de datos no funciona"),
    "code web-server": ("the web server does not work", "el servidor web no funciona"),
    "code database-disk": ("too little room for the database", "queda poco espacio para la base de datos"),
    "code galera-donor": ("copies its database to another node", "copia su base de datos a otro nodo"),
    "code disk-full": ("disk full", "disco lleno"),
    "code unit-failed": ("a service has failed", "un servicio ha fallado"),
    "code brick-away": ("does not reach all copies of the files", "no llega a todas las copias de los ficheros"),
    "code brick-differs": ("the copies of the files differ", "las copias de los ficheros difieren"),
    "code brick-outdated": ("its copy of the files is outdated", "su copia de los ficheros está desfasada"),
    "code backup-unverified": (
        "the last restore point is unverified",
        "el último punto de restauración no se verificó",
    ),
    "code gluster-heal": ("files wait to be copied to another node", "hay ficheros por copiar a otro nodo"),
    "code certificate": ("the certificate ends soon", "el certificado caduca pronto"),
    "code acme": ("no new certificate could be ordered", "no se pudo obtener un certificado nuevo"),
    "code public-link": ("the public network is not reached", "no llega a la red pública"),
    "code backup-failed": ("the last backup failed", "la última copia de seguridad falló"),
    "code backup-old": ("the last restore point is old", "el último punto de restauración es antiguo"),
    "code drill-failed": (
        "a restore point could not be restored on trial",
        "un punto de restauración no se pudo restaurar de prueba",
    ),
    "code drill-old": (
        "no restore point was tried for long",
        "hace mucho que no se prueba ningún punto de restauración",
    ),
    "code backup-none": ("no restore point was made yet", "aún no hay ningún punto de restauración"),
    "code upgrades-wait": (
        "Debian's own upgrades have waited for days",
        "las actualizaciones de Debian esperan desde hace días",
    ),
    "code node-slow": ("a slow node delays all writes", "un nodo lento retrasa todas las escrituras"),
    "code node-silent": ("does not report its state", "no dice nada de sí mismo"),
    "code address-restless": ("the address keeps moving", "la dirección cambia de nodo una y otra vez"),
    "code address-shared": ("another machine has the address, too", "otra máquina tiene también la dirección"),
    "code maintenance": ("maintenance mode is on", "el modo de mantenimiento está activo"),
    "code table-lock": ("a table lock stalls writes", "un bloqueo de tabla detiene las escrituras"),
    "code site-failing": ("a further site fails", "un sitio adicional falla"),
    "code overload": ("overloaded", "sobrecargado"),
    "code fence-failed": ("a lost node could not be fenced", "no se pudo aislar un nodo perdido"),
    "code fence-device": ("a fence device does not work", "un dispositivo de aislamiento no funciona"),
    "code node-fenced": ("a node was fenced", "un nodo fue aislado"),
    "code planned": ("planned work", "trabajo previsto"),
}
STRINGS_BY_LANGUAGE: Mapping[str, Mapping[str, str]] = {
    language: {key: texts[index] for key, texts in _TRANSLATIONS.items()} for index, language in enumerate(("en", "es"))
}
