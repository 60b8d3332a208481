"""The configuration file with the nodes' alert destinations, which only root can read."""

import json

from webha.ground.manifest import MANAGED_HEADER
from webha.secrets.mail import read_alert_mail_settings
from webha.settings.schema import Settings

ALERTS_DISABLED_MESSAGE = "Alerts are off: set alert_mail or alert_url (docs/alerts.md)."


def render_channels_file(settings: Settings) -> str:
    """Return the text of the alert configuration file.

    Raises ValueError if ``alert_mail`` is set but ``site_mail_relay`` is not.
    """
    if settings.alert_mail is not None and settings.site_mail_relay is None:
        raise ValueError("alert_mail needs a mail server: set site_mail_relay, which the site's own mail uses, too")
    mail = read_alert_mail_settings(settings)
    account = {"user": mail.relay.user, "password": mail.relay.password} if mail and mail.relay.user else {}
    content = {
        "": f"{MANAGED_HEADER} (tasks/watch.py). Root's alone: the addresses may hold secrets.",
        "cluster": settings.cluster_name,
        "mail": settings.alert_mail,
        "sender": mail.sender if mail else settings.site.admin_mail,
        "relay": settings.site_mail_relay,
        **account,
        "url": settings.alert_url,
        "alive": settings.alert_alive_url,
    }
    return json.dumps(content, indent=1) + "\n"
