"""The program ``node.pyz alert``, which sends a test message through every configured channel.

It prints JSON that maps each channel to whether the message was delivered and to the server's response.
"""

import json
import time

from webha_node.monitor.alerts import channels
from webha_node.monitor.alerts.message import Message
from webha_node.system.hints import TaskHint
from webha_node.system.refusal import RefusedError, exit_with_error
from webha_node.values import NodeName as Values


def main(values: Values) -> None:
    """Send the test message. Refuse if this node has no channel configured."""
    try:
        configured = channels.read_channels()
    except OSError as error:
        exit_with_error(error)
    names = (*configured.names, *(["alive"] if configured.alive else []))
    if not names:
        exit_with_error(RefusedError(f"no mail address and no webhook is set on this node: run {TaskHint('watch')}"))
    now = time.time()
    message = Message(
        id=f"{values.name}-{now:.0f}-test",
        kind="test",
        at=now,
        cluster=configured.cluster,
        node=values.name,
        summary=f"test message from {values.name}",
        text=f"Nothing is wrong. {values.name} can tell you when something is.",
    )
    print(json.dumps({name: _try_send_message(configured, name, message) for name in names}))


def _try_send_message(configured: channels.Channels, channel: str, message: Message) -> tuple[bool, str]:
    try:
        return True, configured.send_heartbeat() if channel == "alive" else configured.send(channel, message)
    except channels.SendError as error:
        return False, str(error)
