"""Webhook payloads fit each service, and foreign text stays text."""

import json
import re
from dataclasses import replace

import pytest

from webha_node.monitor.alerts.message import Message
from webha_node.monitor.alerts.webhook import build_payload_for_url, disarm_markup

MESSAGE = Message("a-1", "problem", 1000.0, "hacloud", "a", "the site is not served", "First line.\nSecond line.")
DISCORD = "https://discord.com/api/webhooks/1/token"
GOOGLE = "https://chat.googleapis.com/v1/spaces/A/messages?key=k&token=t"
TEAMS = "https://a.environment.api.powerplatform.com:443/powerautomate/automations/direct/workflows/1"


@pytest.mark.parametrize(
    ("url", "key", "limit"), [(DISCORD, "content", 2000), (f"{DISCORD}/slack", "text", 2000), (GOOGLE, "text", 4096)]
)
@pytest.mark.parametrize("line", ["a problem", "🔥" * 40])
def test_long_webhook_message_is_truncated_to_the_service_limit_and_keeps_its_headline(url, key, limit, line):
    text = build_payload_for_url(url, replace(MESSAGE, text=f"{line}\n" * 500), 1000)[key]
    assert len(text.encode("utf-16-le")) <= 2 * limit
    assert text.startswith("[hacloud] the site is not served")
    assert text.endswith(f"{line}\n… More: pyinfra inventory.py tasks/status.py")


def test_webhook_payload_matches_the_format_of_each_chat_service():
    assert set(build_payload_for_url(GOOGLE, MESSAGE, 1000)) == {"text"}
    assert build_payload_for_url(DISCORD, MESSAGE, 1000)["allowed_mentions"] == {"parse": []}
    assert "Second line." in build_payload_for_url("https://push.test/message?token=t", MESSAGE, 1000)["message"]
    (card,) = build_payload_for_url(TEAMS, MESSAGE, 1000)["attachments"]
    assert (card["content"]["type"], "Second line." in json.dumps(card)) == ("AdaptiveCard", True)
    assert build_payload_for_url("https://notdiscord.com/hook", MESSAGE, 1000)["format"] == 1


@pytest.mark.parametrize(
    "markup", ["<!channel>", "@all", "a_@here", "<@U1>", "<users/all>", "<https://a.test|b>", "[b](https://a.test)"]
)
def test_chat_markup_in_a_file_name_is_neutralized_in_the_webhook_text(markup):
    text = build_payload_for_url("https://chat.test/hook", replace(MESSAGE, text=f"files/{markup}.txt"), 1000)["text"]
    assert markup not in text
    assert markup in re.sub("\u200b", "", text)


def test_escaping_chat_markup_in_a_webhook_alert_leaves_shell_commands_intact():
    command = "ssh root@nodoha 'mariadb < dump.sql'; systemctl status getty@tty1"
    assert disarm_markup(command) == command
