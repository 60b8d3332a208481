"""Delivery channels for alerts: mail, a webhook and a heartbeat URL (standard library only).

The URLs may contain secrets, so they are stored in a file that only root can read and never appear in messages.
"""

import http.client
import json
import re
import smtplib
import socket
import ssl
import time
import urllib.error
import urllib.request
from dataclasses import dataclass, field
from email.message import EmailMessage
from email.policy import SMTP, SMTPUTF8
from email.utils import parsedate_to_datetime
from pathlib import Path
from typing import IO, Any
from urllib.parse import urlsplit

from webha_node.monitor.alerts.message import Message, build_mail, sanitize_line
from webha_node.monitor.alerts.webhook import build_payload_for_url
from webha_node.system.smtp import Relay, open_session

CHANNELS_FILE = Path("/etc/webha/alerts.json")
RESPONSE_TIMEOUT_SECONDS = 20.0
SMTP_DATA_TIMEOUT_SECONDS = 600.0  # a client that gives up earlier may deliver the mail twice (RFC 5321, 4.5.3.2.6)
MAX_RESPONSE_BYTES = 1000
MIN_SMTP_ERROR_CODE = 400  # RFC 5321: codes from here on are temporary or permanent failures
DEFAULT_PORTS = {"smtp": 25, "http": 80, "https": 443}
MIN_PERMANENT_SMTP_CODE = 500
TEMPORARY_HTTP_STATUSES = (408, 425, 429, 502, 503, 504)
MAX_RETRY_AFTER_SECONDS = 3600.0


class SendError(Exception):
    """A failed delivery.

    ``answered`` is True if the server rejected this very message, and False if it accepts none at present.
    ``retry_after`` is the number of seconds that the server asked to wait. ``may_pass`` marks a server error, whose
    cause may be the message or the server.
    """

    def __init__(self, reason: str, *, answered: bool, retry_after: float = 0, may_pass: bool = False) -> None:
        """Store the reason as a single line."""
        super().__init__(sanitize_line(reason))
        self.answered, self.retry_after, self.may_pass = answered, retry_after, may_pass


class ChannelUnsetError(SendError):
    """The channel was removed from the settings after the message was queued."""

    def __init__(self) -> None:
        super().__init__("it is no longer configured", answered=True)


@dataclass(frozen=True)
class Channels:
    """The configured alert destinations. An empty value disables its channel.

    + mail: the recipient's address
    + sender: the sender's address
    + relay: the mail server, as HOST or HOST:PORT
    + user, password: the account at the mail server, if it needs one
    + url: the webhook
    + alive: the heartbeat URL, which is requested every minute
    """

    cluster: str = ""
    mail: str = ""
    sender: str = ""
    relay: str = ""
    url: str = ""
    alive: str = ""
    user: str = ""
    password: str = field(default="", repr=False)

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the configured channels for alerts: "mail", "url" or both."""
        return tuple(name for name in ("mail", "url") if getattr(self, name))

    def send(self, channel: str, message: Message) -> str:
        """Send ``message`` through one channel and return the server's response. Raises SendError."""
        self._require_channel(channel)
        now = time.time()
        if channel == "mail":
            mail = build_mail(message, _encode_mail_address(self.sender), _encode_mail_address(self.mail), now)
            return _send_mail(mail, Relay(self.relay, self.user, self.password))
        body = json.dumps(build_payload_for_url(self.url, message, now)).encode()
        return _send_http_request(self.url, body)

    def _require_channel(self, channel: str) -> None:
        if channel not in self.names:
            raise ChannelUnsetError

    def check_connection(self, channel: str) -> None:
        """Connect to a channel's server without sending anything. Raises SendError if it is unreachable."""
        self._require_channel(channel)
        try:
            url_parts = urlsplit(f"smtp://{self.relay}" if channel == "mail" else self.url)
            socket.create_connection(
                (url_parts.hostname, url_parts.port or DEFAULT_PORTS.get(url_parts.scheme, 0)), RESPONSE_TIMEOUT_SECONDS
            ).close()
        except (OSError, ValueError) as error:
            raise SendError(
                _redact_url(f"cannot be reached: {_describe_error(error)}", self.url), answered=False
            ) from None

    def send_heartbeat(self) -> str:
        """Request the heartbeat URL to signal that the cluster is alive. Raises SendError."""
        return _send_http_request(self.alive)


def read_channels() -> Channels:
    """Return the channels configured on this node, or no channels if the file does not exist.

    Raises OSError if the file is unreadable or malformed.
    """
    try:
        config = json.loads(CHANNELS_FILE.read_text(encoding="utf-8"))
        return Channels(**{name: str(config.get(name) or "") for name in Channels.__dataclass_fields__})
    except FileNotFoundError:
        return Channels()
    except (ValueError, AttributeError) as error:
        raise OSError(f"{CHANNELS_FILE} has an unexpected format: deploy again") from error


def _encode_mail_address(address: str) -> str:
    """Return a mail address with its domain in IDNA encoding. Raises SendError for an invalid domain."""
    name, _, domain = address.rpartition("@")
    try:
        return f"{name}@{domain.encode('idna').decode()}"
    except UnicodeError as error:
        raise SendError(f"{address} has an invalid domain: {error}", answered=True) from None


def _send_mail(mail: EmailMessage, relay: Relay) -> str:
    try:
        with open_session(relay, RESPONSE_TIMEOUT_SECONDS) as server:
            sender, recipient = str(mail["From"]), str(mail["To"])
            is_ascii = (sender + recipient).isascii()
            if not is_ascii and not server.has_extn("smtputf8"):
                raise SendError(
                    f"the mail server does not accept the address {recipient}: use an address with only ASCII "
                    "characters",
                    answered=True,
                )
            code, reply = server.mail(sender, () if is_ascii else ("SMTPUTF8",))  # RFC 6531
            if code < MIN_SMTP_ERROR_CODE:
                code, reply = server.rcpt(recipient)
            if code < MIN_SMTP_ERROR_CODE:
                if server.sock is not None:
                    server.sock.settimeout(SMTP_DATA_TIMEOUT_SECONDS)
                code, reply = server.data(mail.as_bytes(policy=SMTP if is_ascii else SMTPUTF8))
            if code >= MIN_SMTP_ERROR_CODE:
                raise smtplib.SMTPResponseException(code, reply)  # noqa: TRY301  # as smtplib does for DATA
    except smtplib.SMTPResponseException as error:
        reason = f"the mail server answered {error.smtp_code} {_decode_reply(error.smtp_error)}"
        if isinstance(error, smtplib.SMTPAuthenticationError):
            raise SendError(
                f"the mail login failed, check alert_mail_user or site_mail_user, and its password: {reason}",
                answered=False,
            ) from error
        raise SendError(reason, answered=error.smtp_code >= MIN_PERMANENT_SMTP_CODE) from error
    except (OSError, ValueError) as error:
        reason = f"the mail server {relay.address} cannot be used: {_describe_error(error)}"
        raise SendError(reason, answered=False) from error
    return f"the mail server answered {code} {_decode_reply(reply)}"


class _NoRedirectHandler(urllib.request.HTTPRedirectHandler):
    """A handler that reports redirects as errors instead of following them.

    A redirected POST would arrive as a GET, or at another server.
    """

    def redirect_request(self, *_: Any) -> None:
        """Refuse to follow the redirect."""


_OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}), _NoRedirectHandler)


def _send_http_request(url: str, body: bytes | None = None) -> str:
    if urlsplit(url).scheme not in ("http", "https"):
        raise SendError("the URL of an alert channel must begin with http:// or https://", answered=False)
    headers = {"User-Agent": "pyinfra-webha"} | ({"Content-Type": "application/json"} if body else {})
    try:
        request = urllib.request.Request(url, body, headers)  # noqa: S310  # the scheme was checked above
        with _OPENER.open(request, timeout=RESPONSE_TIMEOUT_SECONDS) as response:
            return f"answered {response.status} {_read_response_body(response, url)}".rstrip()
    except urllib.error.HTTPError as error:
        with error:
            reason = f"answered {error.code} {error.reason} {_read_response_body(error, url)}"
        raise SendError(
            _redact_url(reason, url),
            answered=error.code not in TEMPORARY_HTTP_STATUSES,
            retry_after=_parse_retry_after(error.headers.get("Retry-After", "")),
            may_pass=error.code >= http.HTTPStatus.INTERNAL_SERVER_ERROR,
        ) from None  # the original error may contain the URL
    except (OSError, http.client.HTTPException, ValueError) as error:
        raise SendError(_redact_url(f"cannot be reached: {_describe_error(error)}", url), answered=False) from None


def _parse_retry_after(header: str) -> float:
    """Return the seconds to wait that a Retry-After header gives as a number or a date (RFC 9110, 10.2.3)."""
    try:
        is_number = re.fullmatch(r" *[0-9]+([.][0-9]*)? *", header)
        seconds = float(header) if is_number else parsedate_to_datetime(header).timestamp() - time.time()
    except (ValueError, OverflowError):
        return 0
    return min(max(0, seconds), MAX_RETRY_AFTER_SECONDS)


def _read_response_body(response: IO[bytes], url: str) -> str:
    try:
        return sanitize_line(_redact_url(_decode_reply(response.read(MAX_RESPONSE_BYTES)), url))
    except (OSError, http.client.HTTPException):
        return ""


def _redact_url(text: str, url: str) -> str:
    """Return ``text`` with the URL and its possibly secret parts replaced by an ellipsis."""
    parts = urlsplit(url)
    secrets = [url, f"{parts.path}?{parts.query}", parts.query, parts.path, *parts.path.split("/")]
    for secret in sorted((candidate for candidate in secrets if len(candidate) >= 6), key=len, reverse=True):  # noqa: PLR2004  # shorter parts are ordinary words
        text = text.replace(secret, "…")
    return text


def _decode_reply(reply: bytes | str) -> str:
    return sanitize_line(reply.decode("utf-8", "replace") if isinstance(reply, bytes) else reply)


def _describe_error(error: Exception) -> str:
    """Return the operating system's error text, without the error number or urllib's wrapping."""
    inner = error.reason if isinstance(error, urllib.error.URLError) else error
    if isinstance(inner, ssl.SSLCertVerificationError):
        return f"its certificate is not valid ({inner.verify_message})"
    return getattr(inner, "strerror", None) or str(inner)
