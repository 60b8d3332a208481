"""The mail relay's settings and password, shared by the site's mail and the alerts."""

from dataclasses import dataclass, field

from webha.secrets.credentials import read_supplied_secret
from webha.settings.schema import Settings
from webha_node.system.smtp import Relay

PASSWORD_NAME = "site_mail_password"
ALERT_PASSWORD_NAME = "alert_mail_password"
_EXAMPLE_DOMAINS = ("example.org", "example.com", "example.net")  # RFC 2606


@dataclass(frozen=True)
class MailSettings:
    """The relay through which the nodes send mail, and the sender's address."""

    relay: Relay = field(repr=False)
    sender: str


def read_mail_settings(settings: Settings) -> MailSettings | None:
    """Return the mail settings, or None without a relay. Raises ValueError if the relay or the password is missing."""
    user = settings.site_mail_user or ""
    if settings.site_mail_relay is None:
        if user:
            raise ValueError("site_mail_user needs a mail server: set site_mail_relay")
        return None
    password = read_supplied_secret(PASSWORD_NAME, "site_mail_user needs its password") if user else ""
    sender = settings.site_mail_from or (user if "@" in user else settings.site.admin_mail)
    return MailSettings(Relay(settings.site_mail_relay, user, password), sender)


def read_alert_mail_settings(settings: Settings) -> MailSettings | None:
    """Return the mail settings with the alerts' own account, if they have one. Raises ValueError."""
    mail, user = read_mail_settings(settings), settings.alert_mail_user
    if mail is None or not user:
        return mail
    password = read_supplied_secret(ALERT_PASSWORD_NAME, "alert_mail_user needs its password")
    return MailSettings(Relay(mail.relay.address, user, password), user if "@" in user else mail.sender)


def describe_sender_problem(mail: MailSettings | None) -> str:
    """Return a warning if mail would be sent from a documentation domain, else an empty string."""
    if mail is None or mail.sender.rpartition("@")[2].lower() not in _EXAMPLE_DOMAINS:
        return ""
    return f"mail is sent from {mail.sender}, which most mail servers reject: set site_mail_from to your own address"
