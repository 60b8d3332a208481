"""The site's mail (msmtp) and the alerts' mail, through a real Exim."""

import os
import shutil
import subprocess
from functools import reduce

import pytest

from tests.mail_server import PASSWORD, USER, run_mail_server
from webha.alerts.channels import render_channels_file
from webha.apache.mail import render_mail_files
from webha.apache.manifest import MAIL_PASSWORD_PATH, get_site_file
from webha.apache.quiet import get_block
from webha.secrets import credentials
from webha.secrets.mail import MailSettings, describe_sender_problem, read_mail_settings
from webha.settings.schema import Settings
from webha_node.monitor.alerts.channels import Channels, SendError, read_channels
from webha_node.monitor.alerts.message import Message
from webha_node.site.mode import get_quiet_marker
from webha_node.site.state_folders import MAIL_DIR
from webha_node.system.smtp import Relay

from ..prepared import prepare
from ..stubs import fake_program

MESSAGE = Message("a-1", "test", 1_700_000_000.0, "hacloud", "a", "a subject", "A body.")
SENDER = "o'clock@mail.test"


@pytest.fixture(scope="module", params=["PLAIN", "LOGIN"])
def server(request):
    if not (shutil.which("exim4") and shutil.which("msmtp") and os.geteuid() == 0):
        pytest.skip("needs Debian's packages exim4-daemon-light and msmtp, and root")
    with run_mail_server("127.0.0.25", request.param) as server:
        yield server


class Mailer:
    """A site's mail scripts, with their files in ``folder``."""

    def __init__(self, folder, relay, trust_file="system", **settings):
        self.folder, data = folder, Settings(settings)
        self.home, self.quiet_marker = folder / "home", folder / "quiet"
        paths = {
            get_site_file(MAIL_PASSWORD_PATH, data.site.account): f"{folder}/webha-mail-password",
            f"{data.site.root}/{MAIL_DIR}": self.home,
            get_quiet_marker(data.site.root): self.quiet_marker,
            get_block(data.site).sendmail: "true",
            f"PATH={data.site.account.config_dir}": f"PATH={folder}",
            "/usr/sbin/sendmail": f"{folder}/missing",
            "file=system": f"file={trust_file}",
        }
        self.home.mkdir(exist_ok=True)
        for file in render_mail_files(relay and MailSettings(relay, SENDER), data):
            assert file.mode == "640" or PASSWORD not in file.content
            path = folder / file.path.rpartition("/")[2]
            path.write_text(reduce(lambda text, item: text.replace(*map(str, item)), paths.items(), file.content))
            path.chmod(0o700)
        fake_program(folder, "hostname", "echo node.mail.test")
        fake_program(folder, "logger", f'echo "$*" >> {folder}/log')

    def run(self, *arguments, text=""):
        command = [self.folder / "sendmail", *arguments]
        return subprocess.run(command, input=text, capture_output=True, text=True, check=False)

    def send(self, recipient, *arguments):
        return self.run("-t", *arguments, text=f"To: {recipient}\nSubject: a subject\n\nA body.\n")

    def count_waiting(self):
        return len(list(self.home.glob(".msmtpqueue/*.mail")))


@pytest.fixture(params=["site", "alert"])
def send(request, server, tmp_path, monkeypatch):
    """A function that sends one mail, and returns an error message or an empty string."""

    def send_as_site(relay, trust_file):
        mailer = Mailer(tmp_path, relay, trust_file)
        errors = mailer.send("ops@mail.test").stderr
        assert mailer.count_waiting() == bool(errors)
        return errors

    def send_as_alert(relay, trust_file):
        monkeypatch.setenv("SSL_CERT_FILE", str(trust_file))
        channels = Channels("hacloud", "ops@mail.test", SENDER, relay.address, user=relay.user, password=relay.password)
        try:
            channels.send("mail", MESSAGE)
        except SendError as error:
            return str(error)
        return ""

    def send_mail(port, *account, is_trusted=True):
        trust_file = server.certificate if is_trusted else "/etc/ssl/certs/ca-certificates.crt"
        sender = send_as_site if request.param == "site" else send_as_alert
        return sender(Relay(f"{server.address}:{port}", *account), trust_file)

    return send_mail


@pytest.mark.parametrize("port", [25, 465, 587])
def test_mail_is_delivered_over_tls_with_the_correct_smtp_password(server, send, port):
    assert send(port, USER, PASSWORD) == ""
    (mail,) = server.take_mails()
    assert all(text in mail for text in ("esmtpsa", f"<{SENDER}>", "A body."))


@pytest.mark.parametrize("port", [25, 465, 587])
def test_wrong_smtp_password_is_reported_without_showing_the_password(server, send, port):
    error = send(port, USER, "wrong-secret")
    assert ("535" in error, "wrong-secret" in error, server.take_mails()) == (True, False, [])


@pytest.mark.parametrize(("port", "account"), [(25, (USER, PASSWORD)), (465, ()), (587, ())])
def test_untrusted_mail_server_certificate_is_rejected_where_tls_is_required(server, send, port, account):
    assert "certificate" in send(port, *account, is_trusted=False)
    assert server.take_mails() == []


def test_smtp_password_is_never_sent_without_tls(send):
    assert "STARTTLS" in send(2525, USER, PASSWORD)


@pytest.mark.parametrize(("port", "is_encrypted"), [(25, True), (2525, False)])
def test_mail_relay_without_login_works_with_or_without_tls(server, send, port, is_encrypted):
    assert send(port, is_trusted=False) == ""
    (mail,) = server.take_mails()
    assert ("esmtps" in mail) == is_encrypted


def test_alerts_survive_a_blocked_site_account_only_with_their_own_account(server, tmp_path, monkeypatch):
    path = tmp_path / "alerts.json"
    monkeypatch.setattr("webha_node.monitor.alerts.channels.CHANNELS_FILE", path)
    monkeypatch.setenv("SSL_CERT_FILE", str(server.certificate))
    monkeypatch.setenv("WEBHA_SITE_MAIL_PASSWORD", "blocked")
    monkeypatch.setenv("WEBHA_ALERT_MAIL_PASSWORD", PASSWORD)
    data = {"alert_mail": "ops@mail.test", "site_mail_relay": f"{server.address}:587", "site_mail_user": SENDER}
    path.write_text(render_channels_file(Settings(data)))
    with pytest.raises(SendError, match="login failed"):
        read_channels().send("mail", MESSAGE)

    settings = Settings(data | {"alert_mail_user": USER})
    path.write_text(render_channels_file(settings))
    read_channels().send("mail", MESSAGE)
    (mail,) = server.take_mails()
    assert f"From: {USER}" in mail
    assert not any(PASSWORD in file.content for file in render_mail_files(read_mail_settings(settings), settings))


def test_smtp_user_setting_is_refused_without_a_mail_relay_and_a_password(tmp_path, monkeypatch):
    monkeypatch.setattr(credentials, "SECRETS_DIR", tmp_path)
    with pytest.raises(ValueError, match="set site_mail_relay"):
        read_mail_settings(Settings({"site_mail_user": USER}))
    settings = Settings({"site_mail_user": USER, "site_mail_relay": "mail.test:465"})
    with pytest.raises(ValueError, match="site_mail_password, one line"):
        read_mail_settings(settings)
    (tmp_path / "site_mail_password").write_text(f"\ufeff{PASSWORD}\r\n")
    assert read_mail_settings(settings) == MailSettings(Relay("mail.test:465", USER, PASSWORD), USER)


def test_warning_is_shown_if_a_mail_relay_is_configured_without_a_sender_address():
    relay = {"site_mail_relay": "mail.test"}
    assert "set site_mail_from" in describe_sender_problem(read_mail_settings(Settings(relay)))
    assert describe_sender_problem(read_mail_settings(Settings(relay | {"site_mail_from": SENDER}))) == ""


def test_php_uses_the_queue_also_without_a_relay():
    rendered = prepare("tasks/apache.py").rendered
    assert {name for _, name, _, text in rendered if "sendmail_path =" in text} == {
        "apache/php.ini.j2",
        "apache/commands.ini.j2",
    }


@pytest.mark.parametrize("port", [None, 9], ids=["no relay", "relay is down"])
def test_mail_that_cannot_leave_waits_and_is_sent_once(server, tmp_path, port):
    mailer = Mailer(tmp_path, port and Relay(f"{server.address}:{port}"))
    assert [mailer.send("ops@mail.test", "-F", "The Shop").returncode for _ in range(3)] == [0] * 3
    mailer.run("-q")
    assert (mailer.count_waiting(), server.take_mails()) == (3, [])
    mailer = Mailer(tmp_path, Relay(f"{server.address}:2525"))
    for _ in range(2):
        mailer.run("-q")
    assert (mailer.count_waiting(), len(server.take_mails())) == (0, 3)


def test_quiet_site_neither_sends_nor_queues_mail(server, tmp_path):
    Mailer(tmp_path, None).send("ops@mail.test")
    mailer = Mailer(tmp_path, Relay(f"{server.address}:2525"))
    mailer.quiet_marker.touch()
    mailer.send("ops@mail.test")
    mailer.run("-q")
    assert (mailer.count_waiting(), server.take_mails()) == (1, [])


@pytest.mark.usefixtures("server")
def test_full_queue_refuses_new_mail_and_old_mail_expires(tmp_path, monkeypatch):
    monkeypatch.setattr("webha.apache.mail.MAX_QUEUED_MAILS", 2)
    mailer = Mailer(tmp_path, None)
    assert [mailer.send("ops@mail.test").returncode for _ in range(3)] == [0, 0, 75]
    os.utime(min(mailer.home.glob(".msmtpqueue/*.mail")), (0, 0))
    mailer.run("-q")
    assert mailer.count_waiting() == 1
    assert all(text in (tmp_path / "log").read_text() for text in ("1 unsent mails were given", "set site_mail_relay"))


def test_site_that_has_declined_mail_queues_nothing(tmp_path):
    mailer = Mailer(tmp_path, None, site_mail=False)
    assert (mailer.send("ops@mail.test").returncode != 0, mailer.count_waiting()) == (True, 0)


@pytest.mark.parametrize("is_queued", [False, True])
def test_unknown_recipients_do_not_keep_a_mail_from_the_others(server, tmp_path, is_queued):
    relay = Relay(f"{server.address}:2525")
    recipients = '"Shop, The" <gone@mail.test>, ops@mail.test\nBcc: left@mail.test, boss@mail.test'
    assert Mailer(tmp_path, None if is_queued else relay).send(recipients, "-f", "gone@mail.test").returncode == 0
    mailer = Mailer(tmp_path, relay)
    mailer.run("-q")
    (mail,) = server.take_mails()
    assert all(text in mail for text in ("\n2\nops@mail.test\nboss@mail.test\n", "<gone@mail.test>\n", "A body."))
    assert "Bcc" not in mail
    assert (mailer.send("gone@mail.test").returncode, mailer.count_waiting()) == (67, 0)
