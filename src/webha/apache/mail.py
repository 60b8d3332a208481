"""The command with which PHP sends the site's mail through the relay, using msmtp(1) and its queue."""

from posixpath import dirname
from shlex import join

from webha.apache.manifest import DELIVERY_PATH, MAIL_PASSWORD_PATH, SENDMAIL_PATH, get_site_file
from webha.apache.quiet import get_block
from webha.ground import render
from webha.ground.manifest import MANAGED_HEADER
from webha.machine.operations import File
from webha.secrets.mail import MailSettings
from webha.settings.schema import Settings
from webha_node.site.mode import get_quiet_marker
from webha_node.site.state_folders import MAIL_DIR
from webha_node.system.smtp import IMPLICIT_TLS_PORT, Relay

MAX_QUEUE_DAYS, MAX_QUEUED_MAILS, MAX_QUEUE_BYTES = 5, 5000, 200_000_000


def render_mail_files(mail: MailSettings | None, data: Settings) -> list[File]:
    """Return the sendmail script, the script that delivers and, if the relay needs one, the file with its password."""
    site, account = data.site, data.site.account
    password_path, delivery_path = get_site_file(MAIL_PASSWORD_PATH, account), get_site_file(DELIVERY_PATH, account)
    delivery = render.render(
        "apache/msmtp.sh.j2",
        relay_options=mail and join(_list_options(mail.relay, password_path)),
        sender=mail and join([f"--from={mail.sender}"]),
        requires_tls=mail and mail.relay.requires_tls,
        has_account=mail and mail.relay.user,
    )
    sendmail = render.render(
        "apache/sendmail.sh.j2",
        home=f"{site.root}/{MAIL_DIR}",
        folder=dirname(delivery_path),
        quiet_marker=get_quiet_marker(site.root),
        discard=get_block(site).sendmail,
        is_enabled=data.site_mail,
        has_relay=mail is not None,
        max_minutes=MAX_QUEUE_DAYS * 24 * 60,
        max_mails=MAX_QUEUED_MAILS,
        max_bytes=MAX_QUEUE_BYTES,
    )
    files = [
        File(delivery_path, delivery, mode="755"),
        File(get_site_file(SENDMAIL_PATH, account), sendmail, mode="755"),
    ]
    if mail and mail.relay.user:
        text = f"# {MANAGED_HEADER} (tasks/apache.py).\n{mail.relay.password}\n"
        files.insert(0, File(password_path, text, mode="640", owner=f"root:{account.user}"))
    return files


def _list_options(relay: Relay, password_path: str) -> list[str]:
    options = [f"--host={relay.host}", f"--port={relay.port}", "--timeout=20"]
    if relay.requires_tls:
        options += ["--tls=on", "--tls-trust-file=system"]
        options.append(f"--tls-starttls={'off' if relay.port == IMPLICIT_TLS_PORT else 'on'}")
    if relay.user:
        options += ["--auth=on", f"--user={relay.user}", f"--passwordeval=tail -n 1 {password_path}"]
    return options
