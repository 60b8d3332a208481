"""Webhook payloads: this project's own JSON, and the forms that some chat services require (pure functions)."""

import re
from typing import Any
from urllib.parse import urlsplit

from webha_node.monitor.alerts.message import Message, build_webhook_payload
from webha_node.system.hints import TaskHint

# Limits from each service's API documentation. Discord counts UTF-16 code units.
DISCORD_MAX_CHARS, GOOGLE_CHAT_MAX_CHARS = 2000, 4000
_CUT_NOTICE = f"\n… More: {TaskHint('status').line}"
_TEAMS_HOSTS = (".logic.azure.com", ".powerplatform.com", ".webhook.office.com")
# The first character of a mention (@all, <!channel>, <@U1>, <users/all>) or of a labelled link (<url|a>, [a](url)).
_MARKUP_START = re.compile(r"(?<![A-Za-z0-9])@(?=\w)|<(?=[!@#]|\w+[:/])|\](?=\()")
_ZERO_WIDTH_SPACE = "\u200b"


def build_payload_for_url(url: str, message: Message, now: float) -> dict[str, Any]:
    """Return the JSON for the service that ``url`` belongs to."""
    parts, payload = urlsplit(url), build_webhook_payload(message, now)
    host, text = f".{parts.hostname}", disarm_markup(payload["text"])
    if host.endswith((".discord.com", ".discordapp.com")):
        key = "text" if parts.path.rstrip("/").endswith("/slack") else "content"
        return {key: shorten_text(text, DISCORD_MAX_CHARS), "allowed_mentions": {"parse": []}}
    if host == ".chat.googleapis.com":  # it rejects unknown keys
        return {"text": shorten_text(text, GOOGLE_CHAT_MAX_CHARS)}
    if host.endswith(_TEAMS_HOSTS):
        lines = [
            {"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": line}]}
            for line in text.splitlines()
            if line
        ]
        card = {"type": "AdaptiveCard", "version": "1.2", "body": lines}
        return {
            "type": "message",
            "attachments": [{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}],
        }
    if parts.path.endswith("/message") and "token=" in parts.query:  # Gotify, which ignores unknown keys
        return payload | {"text": text, "title": message.summary, "message": text}
    return payload | {"text": text}


def disarm_markup(text: str) -> str:
    """Keep chat services from reading mentions and labelled links in file names and other foreign text."""
    return _MARKUP_START.sub(rf"\g<0>{_ZERO_WIDTH_SPACE}", text)


def shorten_text(text: str, limit: int) -> str:
    """Cut ``text`` after a whole line so that it has at most ``limit`` UTF-16 code units."""
    units = text.encode("utf-16-le")
    if len(units) <= 2 * limit:
        return text
    head = units[: 2 * (limit - len(_CUT_NOTICE))].decode("utf-16-le", "ignore")
    return (head.rpartition("\n")[0] or head) + _CUT_NOTICE
