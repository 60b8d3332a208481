"""The command with which PHP sends the site's mail through the relay, using msmtp(1)."""

from shlex import join

from webha.apache.manifest import MAIL_PASSWORD_PATH, SENDMAIL_PATH, get_site_file
from webha.ground import render
from webha.ground.manifest import MANAGED_HEADER
from webha.machine.operations import File
from webha.secrets.mail import MailSettings
from webha_node.system.smtp import IMPLICIT_TLS_PORT
from webha_node.web.account import APACHE_ACCOUNT, Account


def render_mail_files(mail: MailSettings | None, account: Account = APACHE_ACCOUNT) -> list[File]:
    """Return the sendmail script and, if the relay needs one, the file with its password."""
    if mail is None:
        return []
    relay, password_path = mail.relay, get_site_file(MAIL_PASSWORD_PATH, account)
    options = [f"--host={relay.host}", f"--port={relay.port}", "--timeout=20"]
    if relay.requires_tls:
        options += ["--tls=on", "--tls-trust-file=system"]
        options.append(f"--tls-starttls={'off' if relay.port == IMPLICIT_TLS_PORT else 'on'}")
    if relay.user:
        options += ["--auth=on", f"--user={relay.user}", f"--passwordeval=tail -n 1 {password_path}"]
    script = render.render(
        "apache/sendmail.sh.j2",
        options=join(options),
        sender=join([f"--from={mail.sender}"]),
        requires_tls=relay.requires_tls,
        has_account=bool(relay.user),
    )
    text = f"# {MANAGED_HEADER} (tasks/apache.py).\n{relay.password}\n"
    password = File(password_path, text, mode="640", owner=f"root:{account.user}")
    return [*([password] if relay.user else []), File(get_site_file(SENDMAIL_PATH, account), script, mode="755")]
