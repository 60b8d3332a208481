"""The site's mail (msmtp) and the alerts' mail, through a real Exim."""

import os
import shutil
import subprocess

import pytest

from tests.mail_server import PASSWORD, USER, run_mail_server
from webha.alerts.channels import render_channels_file
from webha.apache.mail import render_mail_files
from webha.apache.manifest import MAIL_PASSWORD_PATH
from webha.secrets import credentials
from webha.secrets.mail import MailSettings, describe_sender_problem, read_mail_settings
from webha.settings.schema import Settings
from webha_node.monitor.alerts.channels import Channels, SendError, read_channels
from webha_node.monitor.alerts.message import Message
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


@pytest.fixture(params=["site", "alert"])
def send(request, server, tmp_path, monkeypatch):
    """A function that sends one mail, and returns an error message or an empty string."""

    def send_as_site(relay, trust_file):
        for file in render_mail_files(MailSettings(relay, SENDER)):
            text = file.content.replace(MAIL_PASSWORD_PATH, f"{tmp_path}/webha-mail-password")
            assert file.mode == "640" or PASSWORD not in text
            (tmp_path / file.path.rpartition("/")[2]).write_text(text.replace("file=system", f"file={trust_file}"))
        fake_program(tmp_path / "bin", "hostname", "echo node.mail.test")
        result = subprocess.run(
            ["sh", tmp_path / "sendmail"],
            input="To: ops@mail.test\nSubject: a subject\n\nA body.\n",
            env={"PATH": f"{tmp_path}/bin:/usr/bin:/bin"},
            capture_output=True,
            text=True,
            check=False,
        )
        return result.stderr if result.returncode else ""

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
    assert not any(PASSWORD in file.content for file in render_mail_files(read_mail_settings(settings)))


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


@pytest.mark.parametrize("relay", [None, "mail.test"])
def test_php_sendmail_path_is_set_only_if_a_mail_relay_is_configured(relay):
    rendered = prepare("tasks/apache.py", site_mail_relay=relay).rendered
    assert {"sendmail_path" in text for _, name, _, text in rendered if name.endswith(".ini.j2")} == {bool(relay)}
