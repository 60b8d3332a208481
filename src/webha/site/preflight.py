"""The check that every site task runs on all nodes before it changes anything."""

from webha.run import survey
from webha.settings.schema import Settings
from webha.site.decisions import another
from webha.site.facts import Drupal


def same_application(data: Settings) -> None:
    """Stop the run if the volume holds an application other than the configured one."""
    survey.preflight(
        lambda sites: another(sites, data.app),
        Drupal(),
        root=data.drupal_root,
        database=data.drupal_db,
        user=data.drupal_db_user,
    )
