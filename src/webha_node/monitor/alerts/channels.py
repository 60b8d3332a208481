"""Delivery channels for alerts: mail, a webhook and a heartbeat URL (standard library only).

The URLs may contain secrets, so they are stored in a file that only root can read and never appear in messages.
"""

import http.client
import json
import smtplib
import socket
import ssl
import time
import urllib.error
import urllib.request
from dataclasses import dataclass
from email.message import EmailMessage
from email.policy import SMTP, SMTPUTF8
from pathlib import Path
from typing import IO, Any
from urllib.parse import urlsplit

from webha_node.monitor.alerts.message import Message, build_mail, build_webhook_payload, sanitize_line

CHANNELS_FILE = Path("/etc/webha/alerts.json")
RESPONSE_TIMEOUT_SECONDS = 20.0
SMTP_DATA_TIMEOUT_SECONDS = 600.0  # a client that gives up earlier may deliver the mail twice (RFC 5321, 4.5.3.2.6)
MAX_RESPONSE_BYTES = 1000
MIN_SMTP_ERROR_CODE = 400  # RFC 5321: codes from here on are temporary or permanent failures
DEFAULT_PORTS = {"smtp": 25, "http": 80, "https": 443}
SUBMISSION_PORT = 587  # mail servers accept TLS from clients on this port


class SendError(Exception):
    """A failed delivery. ``answered`` is True if the server was reachable but rejected this message."""

    def __init__(self, reason: str, *, answered: bool) -> None:
        """Store the reason as a single line."""
        super().__init__(sanitize_line(reason))
        self.answered = answered


@dataclass(frozen=True)
class Channels:
    """The configured alert destinations. An empty value disables its channel.

    + mail: the recipient's address
    + sender: the sender's address
    + relay: the mail server, as HOST or HOST:PORT
    + url: the webhook
    + alive: the heartbeat URL, which is requested every minute
    """

    cluster: str = ""
    mail: str = ""
    sender: str = ""
    relay: str = ""
    url: str = ""
    alive: str = ""

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the configured channels for alerts: "mail", "url" or both."""
        return tuple(name for name in ("mail", "url") if getattr(self, name))

    def send(self, channel: str, message: Message) -> str:
        """Send ``message`` through one channel and return the server's response. Raises SendError."""
        now = time.time()
        if channel == "mail":
            return _send_mail(
                build_mail(message, _encode_mail_address(self.sender), _encode_mail_address(self.mail), now), self.relay
            )
        body = json.dumps(build_webhook_payload(message, now)).encode()
        return _send_http_request(
            urllib.request.Request(self.url, body, {"Content-Type": "application/json"}),  # noqa: S310
            self.url,  # _send_http_request allows only http and https
        )

    def check_connection(self, channel: str) -> None:
        """Connect to a channel's server without sending anything. Raises SendError if it is unreachable."""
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
        return _send_http_request(urllib.request.Request(self.alive), self.alive)  # noqa: S310  # _send_http_request allows only http and https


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
        raise OSError(f"{CHANNELS_FILE} is not as a deploy writes it: deploy again") from error


def _encode_mail_address(address: str) -> str:
    """Return a mail address with its domain in IDNA encoding. Raises SendError for an invalid domain."""
    name, _, domain = address.rpartition("@")
    try:
        return f"{name}@{domain.encode('idna').decode()}"
    except UnicodeError as error:
        raise SendError(f"{address} has no domain that can exist: {error}", answered=True) from None


def _send_mail(mail: EmailMessage, relay: str) -> str:
    host, _, port = relay.partition(":")
    try:
        with smtplib.SMTP(host, int(port or DEFAULT_PORTS["smtp"]), timeout=RESPONSE_TIMEOUT_SECONDS) as server:
            server.ehlo()
            if int(port or DEFAULT_PORTS["smtp"]) == SUBMISSION_PORT:
                server.starttls(context=ssl.create_default_context())
                server.ehlo()
            sender, recipient = str(mail["From"]), str(mail["To"])
            is_ascii = (sender + recipient).isascii()
            if not is_ascii and not server.has_extn("smtputf8"):
                raise SendError(
                    f"the mail server takes no address such as {recipient}: use one of plain letters", answered=True
                )
            code, reply = server.mail(sender, () if is_ascii else ("SMTPUTF8",))  # RFC 6531
            if code < MIN_SMTP_ERROR_CODE:
                code, reply = server.rcpt(recipient)
            if code < MIN_SMTP_ERROR_CODE:
                if server.sock is not None:
                    server.sock.settimeout(SMTP_DATA_TIMEOUT_SECONDS)
                code, reply = server.data(mail.as_bytes(policy=SMTP if is_ascii else SMTPUTF8))
            if code >= MIN_SMTP_ERROR_CODE:
                raise SendError(f"the mail server answered {code} {_decode_reply(reply)}", answered=True)
    except smtplib.SMTPResponseException as error:
        raise SendError(
            f"the mail server answered {error.smtp_code} {_decode_reply(error.smtp_error)}", answered=True
        ) from error
    except (smtplib.SMTPException, OSError, ValueError) as error:
        raise SendError(f"the mail server {relay} cannot be used: {_describe_error(error)}", answered=False) from error
    return f"the mail server answered {code} {_decode_reply(reply)}"


class _NoRedirectHandler(urllib.request.HTTPRedirectHandler):
    """A handler that reports redirects as errors instead of following them.

    A redirected POST would arrive as a GET, or at another server.
    """

    def redirect_request(self, *_: Any) -> None:
        """Refuse to follow the redirect."""


_OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}), _NoRedirectHandler)


def _send_http_request(request: urllib.request.Request, url: str) -> str:
    if urlsplit(url).scheme not in ("http", "https"):
        raise SendError("the address must begin with http:// or https://", answered=False)
    request.add_header("User-Agent", "pyinfra-webha")
    try:
        with _OPENER.open(request, timeout=RESPONSE_TIMEOUT_SECONDS) as response:
            return f"answered {response.status} {_read_response_body(response, url)}".rstrip()
    except urllib.error.HTTPError as error:
        with error:
            reason = f"answered {error.code} {error.reason} {_read_response_body(error, url)}"
        raise SendError(_redact_url(reason, url), answered=True) from None  # the original error may contain the URL
    except (OSError, http.client.HTTPException, ValueError) as error:
        raise SendError(_redact_url(f"cannot be reached: {_describe_error(error)}", url), answered=False) from None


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
    inner = getattr(error, "reason", error)
    return getattr(inner, "strerror", None) or str(inner)
