"""Choose how often the site's cron runs."""

from webha.ground import probe
from webha.ground.fact import Probe
from webha.ground.manifest import UNIT_DIR
from webha.run import survey
from webha.settings.schema import Settings
from webha.site.manifest import CRON_TIMER

DEFAULT_MINUTES = 15
WORDPRESS_MINUTES = 1  # scheduled posts and Action Scheduler wait for cron


class CronMinutes(Probe[int]):
    """The minutes between two runs of the node's cron timer, or 0 if it has no timer.

    Example::

        host.get_fact(CronMinutes)
        # 15
    """

    def command(self) -> str:
        timer = f"{UNIT_DIR}/{CRON_TIMER}"
        return probe.build_script(
            {"cron": f"[ ! -e {timer} ] || sed -n 's/^OnUnitInactiveSec=\\(.*\\)min$/\\1/p' {timer}"}
        )

    def answer(self, answers: probe.Answers) -> int:
        return int(answers["cron"].text or 0)


def choose_cron_minutes(data: Settings) -> int | None:
    """Return ``drupal_cron_minutes`` or its default, or None for a staging site, which runs no cron.

    A first site that is an existing WordPress keeps the interval that its nodes have.
    """
    if data.site.staging_of:
        return None
    if data.site.cron_minutes or data.site.app.family != "wordpress":
        return data.site.cron_minutes or DEFAULT_MINUTES
    if data.site.further_name:
        return WORDPRESS_MINUTES
    return max(filter(None, survey.query_all_nodes(CronMinutes()).values()), default=WORDPRESS_MINUTES)
