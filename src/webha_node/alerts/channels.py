"""The ways out: a mail server, a webhook, and the address that is told that the cluster lives. Standard library only.

The addresses may hold secrets: they are in a file for root alone, and in no sentence of ours.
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

from webha_node.alerts.message import Message, as_json, as_mail, one_line

FILE = Path("/etc/webha/alerts.json")
TIMEOUT = 20.0  # seconds for each answer
TAKES = 600.0  # seconds for a mail server to take a mail: who gives up before gets it twice (RFC 5321, 4.5.3.2.6)
MUCH = 1000  # bytes of an answer
REFUSED = 400  # RFC 5321: from here on not now, or never
PORTS = {"smtp": 25, "http": 80, "https": 443}
SUBMISSION = 587  # the port at which mail servers take TLS from clients


class SendError(Exception):
    """Why a message did not arrive; ``answered``: the other side was there, and refused this one."""

    def __init__(self, words: str, *, answered: bool) -> None:
        """Keep the words on one line."""
        super().__init__(one_line(words))
        self.answered = answered


@dataclass(frozen=True)
class Channels:
    """``mail``: who gets it, from ``sender`` by the server ``relay`` (HOST or HOST:PORT); ``url``: the webhook; ``alive``: the address that
    is asked every minute. Empty: there is none.
    """

    cluster: str = ""
    mail: str = ""
    sender: str = ""
    relay: str = ""
    url: str = ""
    alive: str = ""

    @property
    def names(self) -> tuple[str, ...]:
        """The channels that messages go to."""
        return tuple(name for name in ("mail", "url") if getattr(self, name))

    def send(self, channel: str, message: Message) -> str:
        """Send ``message``; return what the other side answered. Raises SendError."""
        now = time.time()
        if channel == "mail":
            return _mail(as_mail(message, _address(self.sender), _address(self.mail), now), self.relay)
        body = json.dumps(as_json(message, now)).encode()
        return _http(urllib.request.Request(self.url, body, {"Content-Type": "application/json"}), self.url)  # noqa: S310 (http or https: checked below)

    def knock(self, channel: str) -> None:
        """Connect, and send nothing. Raises SendError where there is no way."""
        try:
            there = urlsplit(f"smtp://{self.relay}" if channel == "mail" else self.url)
            socket.create_connection((there.hostname, there.port or PORTS.get(there.scheme, 0)), TIMEOUT).close()
        except (OSError, ValueError) as error:
            raise SendError(_without(f"cannot be reached: {_reason(error)}", self.url), answered=False) from None

    def live(self) -> str:
        """Tell the address ``alive`` that the cluster lives. Raises SendError."""
        return _http(urllib.request.Request(self.alive), self.alive)  # noqa: S310 (as above)


def read() -> Channels:
    """Return what is set on this node; nothing where there is no such file, or another one. Raises OSError where it cannot be read."""
    try:
        found = json.loads(FILE.read_text(encoding="utf-8"))
        return Channels(**{name: str(found.get(name) or "") for name in Channels.__dataclass_fields__})
    except FileNotFoundError:
        return Channels()
    except (ValueError, AttributeError) as error:
        raise OSError(f"{FILE} is not as a deploy writes it: deploy again") from error


def _address(mail: str) -> str:
    """Return the address with its domain as name servers know it. Raises SendError."""
    name, _, domain = mail.rpartition("@")
    try:
        return f"{name}@{domain.encode('idna').decode()}"
    except UnicodeError as error:
        raise SendError(f"{mail} has no domain that can exist: {error}", answered=True) from None


def _mail(mail: EmailMessage, relay: str) -> str:
    host, _, port = relay.partition(":")
    try:
        with smtplib.SMTP(host, int(port or PORTS["smtp"]), timeout=TIMEOUT) as server:
            server.ehlo()
            if int(port or PORTS["smtp"]) == SUBMISSION:
                server.starttls(context=ssl.create_default_context())
                server.ehlo()
            sender, to = str(mail["From"]), str(mail["To"])
            plain = (sender + to).isascii()
            if not plain and not server.has_extn("smtputf8"):
                raise SendError(
                    f"the mail server takes no address such as {to}: use one of plain letters", answered=True
                )
            code, words = server.mail(sender, () if plain else ("SMTPUTF8",))  # RFC 6531
            if code < REFUSED:
                code, words = server.rcpt(to)
            if code < REFUSED:
                if server.sock is not None:
                    server.sock.settimeout(TAKES)
                code, words = server.data(mail.as_bytes(policy=SMTP if plain else SMTPUTF8))
            if code >= REFUSED:
                raise SendError(f"the mail server answered {code} {_text(words)}", answered=True)
    except smtplib.SMTPResponseException as error:
        raise SendError(
            f"the mail server answered {error.smtp_code} {_text(error.smtp_error)}", answered=True
        ) from error
    except (smtplib.SMTPException, OSError, ValueError) as error:
        raise SendError(f"the mail server {relay} cannot be used: {_reason(error)}", answered=False) from error
    return f"the mail server answered {code} {_text(words)}"


class _Stay(urllib.request.HTTPRedirectHandler):
    """What moved is said, not followed: a POST would arrive as a GET, or somewhere else."""

    def redirect_request(self, *_: Any) -> None:
        """Follow nothing."""


_OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}), _Stay)


def _http(request: urllib.request.Request, url: str) -> str:
    if urlsplit(url).scheme not in ("http", "https"):
        raise SendError("the address must begin with http:// or https://", answered=False)
    request.add_header("User-Agent", "pyinfra-webha")
    try:
        with _OPENER.open(request, timeout=TIMEOUT) as answer:
            return f"answered {answer.status} {_body(answer, url)}".rstrip()
    except urllib.error.HTTPError as error:
        with error:
            words = f"answered {error.code} {error.reason} {_body(error, url)}"
        raise SendError(_without(words, url), answered=True) from None  # its words may hold the address
    except (OSError, http.client.HTTPException, ValueError) as error:
        raise SendError(_without(f"cannot be reached: {_reason(error)}", url), answered=False) from None


def _body(answer: IO[bytes], url: str) -> str:
    try:
        return one_line(_without(_text(answer.read(MUCH)), url))
    except (OSError, http.client.HTTPException):
        return ""


def _without(words: str, url: str) -> str:
    """Return ``words`` without the address and what may be secret of it."""
    parts = urlsplit(url)
    secrets = [url, f"{parts.path}?{parts.query}", parts.query, parts.path, *parts.path.split("/")]
    for secret in sorted((one for one in secrets if len(one) >= 6), key=len, reverse=True):  # noqa: PLR2004 (shorter ones are words)
        words = words.replace(secret, "…")
    return words


def _text(words: bytes | str) -> str:
    return one_line(words.decode("utf-8", "replace") if isinstance(words, bytes) else words)


def _reason(error: Exception) -> str:
    """Return the system's own words, without their number and what urllib puts around them."""
    inner = getattr(error, "reason", error)
    return getattr(inner, "strerror", None) or str(inner)
