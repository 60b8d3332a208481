"""The English and Spanish strings of the status page.

Problem descriptions that come from the nodes are not translated.
"""

from collections.abc import Mapping

from webha_node.monitor.codes import KINDS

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
        "More help: docs/site-down.md in your folder.",
        "Más ayuda: docs/site-down.md en su carpeta (en inglés).",
    ),
    "layers": ("Layers on each node", "Capas en cada nodo"),
    "layer": ("Layer", "Capa"),
    "well": ("OK", "Bien"),
    "problem": ("Problem", "Problema"),
    "unknown": ("Unknown", "No se sabe"),
    "last day": ("The last 24 hours", "Las últimas 24 horas"),
    "legend": (
        "A bar is 15 minutes. Solid lines mark failovers, and dashed lines mark updates.",
        "Cada barra son 15 minutos. Las líneas continuas marcan cambios de nodo, y las discontinuas, actualizaciones.",
    ),
    "requests": ("Requests", "Peticiones"),
    "errors": ("Errors", "Errores"),
    "p95_ms": ("95% of pages within", "95% de las páginas en"),
    "hit_rate": ("Pages from the cache", "Páginas de la caché"),
    "thousands": (",", "."),
    "top": ("scale to", "escala hasta"),
    "update": ("update", "actualización"),
    "failover": ("failover", "cambio de nodo"),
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
    **{f"code {code}": (kind.title, kind.spanish_title) for code, kind in KINDS.items() if kind.spanish_title},
    "code planned": ("planned work", "trabajo previsto"),
}
STRINGS_BY_LANGUAGE: Mapping[str, Mapping[str, str]] = {
    language: {key: texts[index] for key, texts in _TRANSLATIONS.items()} for index, language in enumerate(("en", "es"))
}
