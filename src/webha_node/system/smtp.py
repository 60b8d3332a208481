"""Connections to the mail relay, with TLS and authentication."""

import smtplib
import ssl
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

SMTP_PORT, IMPLICIT_TLS_PORT, SUBMISSION_PORT = 25, 465, 587  # RFC 8314
_AUTH_CHALLENGE, _AUTH_SUCCESS = 334, 235  # RFC 4954


@dataclass(frozen=True)
class Relay:
    """A mail server, given as HOST or HOST:PORT, and the account to log in with, if any."""

    address: str
    user: str = ""
    password: str = field(default="", repr=False)

    @property
    def host(self) -> str:
        return self.address.partition(":")[0]

    @property
    def port(self) -> int:
        return int(self.address.partition(":")[2] or SMTP_PORT)

    @property
    def requires_tls(self) -> bool:
        """True if TLS with a verified certificate is required. Otherwise TLS is used where it works."""
        return bool(self.user) or self.port in (IMPLICIT_TLS_PORT, SUBMISSION_PORT)


@contextmanager
def open_session(relay: Relay, timeout: float) -> Iterator[smtplib.SMTP]:
    """Yield a session that is ready for MAIL FROM. Raises OSError, which includes smtplib's errors."""
    server = _connect(relay, timeout)
    try:
        if relay.user:
            _log_in(server, relay)
        yield server
    finally:
        with suppress(OSError):  # the reply to QUIT says nothing about the mail
            if server.sock is not None:
                server.sock.settimeout(timeout)
            server.quit()
        server.close()


def _connect(relay: Relay, timeout: float) -> smtplib.SMTP:
    context = ssl.create_default_context()
    if relay.port == IMPLICIT_TLS_PORT:
        return _greet(smtplib.SMTP_SSL(relay.host, relay.port, timeout=timeout, context=context))
    server = _greet(smtplib.SMTP(relay.host, relay.port, timeout=timeout))
    if not relay.requires_tls:
        if not server.has_extn("starttls"):
            return server
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # RFC 7435
    try:
        server.starttls(context=context)
    except OSError:
        server.close()
        if relay.requires_tls:
            raise
        server = smtplib.SMTP(relay.host, relay.port, timeout=timeout)
    return _greet(server)


def _greet(server: smtplib.SMTP) -> smtplib.SMTP:
    try:
        server.ehlo_or_helo_if_needed()
    except OSError:
        server.close()
        raise
    return server


def _log_in(server: smtplib.SMTP, relay: Relay) -> None:
    """Authenticate with PLAIN or LOGIN. smtplib's own method cannot send a password that is not ASCII."""
    mechanisms = server.esmtp_features.get("auth", "").upper().split()
    if "PLAIN" in mechanisms:
        mechanism, responses = "PLAIN", [f"\0{relay.user}\0{relay.password}"]
    elif "LOGIN" in mechanisms:
        mechanism, responses = "LOGIN", [relay.user, relay.password]
    else:
        raise smtplib.SMTPNotSupportedError(
            "the mail server offers no login by password: unset site_mail_user, or use port 587"
        )
    code, reply = server.docmd("AUTH", mechanism)
    for response in responses:
        if code == _AUTH_CHALLENGE:
            code, reply = server.docmd(b64encode(response.encode()).decode())
    if code != _AUTH_SUCCESS:
        raise smtplib.SMTPAuthenticationError(code, reply)
