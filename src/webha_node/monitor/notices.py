"""Tell the sites' administrators about lasting problems, on a cluster that has no alert channel.

Each site gets a file with fixed sentences, which reveal nothing about the other sites. Its dashboard shows them, and
its cron mails them (templates/site/notices.php.j2).
"""

import json
from pathlib import Path

from webha_node.monitor import backup_problems
from webha_node.monitor.alerts import events
from webha_node.monitor.codes import KINDS, Severity
from webha_node.monitor.state import Problem, write_or_log
from webha_node.system import files, sites
from webha_node.web.front_page import LOGIN_FILE

NOTICES_DIR = Path("/run/webha-watch/notices")
# In English and in Spanish.
TEXTS = {
    "node": (
        "A machine of the cluster has failed. Another failure can take the site down.",
        "Una máquina del clúster ha fallado. Otro fallo puede dejar el sitio fuera de servicio.",
    ),
    "backup": (
        "The site has no recent, working backup.",
        "El sitio no tiene una copia de seguridad reciente y válida.",
    ),
    "mail": (
        "The site's mail is waiting, because it cannot be sent.",
        "El correo del sitio espera porque no se puede enviar.",
    ),
    "cron": ("The site's scheduled jobs keep failing.", "Las tareas programadas del sitio fallan una y otra vez."),
    "errors": ("Some of the site's pages fail for visitors.", "Algunas páginas del sitio fallan para los visitantes."),
    "other": ("The cluster has a problem that needs attention.", "El clúster tiene un problema que requiere atención."),
}
_TOPICS = {
    **dict.fromkeys((*events.NODE_DELAY_SECONDS, "no-quorum"), "node"),
    **{code: "backup" for code, kind in KINDS.items() if kind.layer == "backup" and code != "prune-failed"},
    **dict.fromkeys(("site-errors", "front-page", "site-failing"), "errors"),
    "mail-waiting": "mail",
    "cron-failing": "cron",
}


def get_notices_path(site: str) -> Path:
    return NOTICES_DIR / f"{site}.json"


def select_topics(problems: list[Problem], other_sites: set[str], now: float) -> list[str]:
    """Return the topics of the problems that would have caused an alert by now, except those of ``other_sites``."""
    topics = set()
    for problem in problems:
        kind = KINDS.get(problem.code)
        if kind is None or kind.severity not in (Severity.ERROR, Severity.WARNING):
            continue
        owner = problem.about or (sites.FIRST_SITE if problem.code in backup_problems.CODES else "")
        delay = events.ALERT_DELAY_SECONDS.get(problem.code, events.DEFAULT_DELAY_SECONDS)[0]
        if owner not in other_sites and now - problem.since >= delay:
            topics.add(_TOPICS.get(problem.code, "other"))
    return [topic for topic in TEXTS if topic in topics and (topic != "other" or topics == {"other"})]


def publish_notices(view: events.ClusterView, now: float, *, has_channel: bool) -> None:
    """Write or remove each site's file. While a command is running, no topic is added."""
    problems = [] if has_channel else [issue.problem for issue in events.collect_issues(view)]
    names = set(sites.list_sites_if_several() or [sites.FIRST_SITE])
    for name in names:
        path, topics = get_notices_path(name), select_topics(problems, names - {name}, now)
        former = files.read_text_or_empty(path)
        topics = [topic for topic in topics if not view.work or topic in json.loads(former or "{}")]
        text = json.dumps({topic: TEXTS[topic] for topic in topics})
        if not topics or (sites.CONFIG_DIR / name / LOGIN_FILE).exists():  # a staging site
            path.unlink(missing_ok=True)
        elif text != former:
            files.ensure_readable_directory(NOTICES_DIR)
            write_or_log(path, text)
