"""The queue of outgoing alerts.

A message that cannot be delivered is kept, also on disk, and is sent later with its original time.
"""

import json
import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from webha_node import files
from webha_node.alerts.channels import SendError
from webha_node.alerts.events import Marks, covered, marks_of, merged
from webha_node.alerts.message import Message

FILE = Path("/var/lib/webha/alerts")
MOST = 100  # beyond this, the oldest message is dropped
AGAIN = (15.0, 30.0, 60.0, 120.0, 300.0)
DAY = 86400.0  # a channel stops retrying after this time if another one has delivered the message


@dataclass(frozen=True)
class Waiting:
    """A message in the outbox.

    + to: the channels that have not delivered the message yet
    + arrived: whether another channel has already delivered it
    """

    message: Message
    to: tuple[str, ...]
    arrived: bool = False


class Outbox:
    """A persistent queue that delivers alerts and retries on failure.

    ``send(channel, message)`` returns the server's response or raises SendError. ``read_peer_marks()`` returns the
    alerts that the nodes know to have been sent. The attribute ``sent_marks`` records the alerts sent by any node, and
    survives a reboot.
    """

    def __init__(self, name: str, send: Callable[[str, Message], str], read_peer_marks: Callable[[], Marks]) -> None:
        """Load the queue that the previous process left on disk."""
        self.name, self.send, self.hear = name, send, read_peer_marks
        self.known, self._waiting = _kept()
        self._lock = threading.RLock()
        self._news: dict[str, threading.Event] = {}

    def start(self, channels: Iterable[str]) -> None:
        """Start one sender thread per channel, so that a hanging channel does not delay the others."""
        for channel in channels:
            self._news[channel] = threading.Event()
            threading.Thread(target=self._work, args=(channel,), daemon=True).start()

    def put(self, message: Message, channels: Iterable[str]) -> None:
        """Queue a message for the given channels and wake up the sender threads."""
        with self._lock:
            self._waiting.append(Waiting(message, tuple(channels)))
            for dropped in self._waiting[:-MOST]:
                print(f"dropped, as {MOST} newer ones wait: {dropped.message.summary}", flush=True)
            self._waiting = self._waiting[-MOST:]
            self._keep()
        for wakeup in self._news.values():
            wakeup.set()

    def learn(self, marks: Marks) -> None:
        """Add ``marks`` to the record of the alerts that have been sent."""
        with self._lock:
            if (combined := merged(self.known, marks)) != self.known:
                self.known = combined
                self._keep()

    def marks(self) -> Marks:
        """Return the alert marks as they will be once all queued messages are delivered."""
        with self._lock:
            # Skip a message written without quorum once the other nodes have sent an alert about this node.
            pending = (queued for queued in self._waiting if queued.arrived or not self._outdated(queued.message))
            return merged(self.known, *(queued.message.marks for queued in pending))

    def attempt(self, channel: str) -> bool:
        """Send the messages queued for ``channel``, oldest first, and return True if none remain."""
        with self._lock:
            message_ids = [queued.message.id for queued in self._waiting if channel in queued.to]
        for message_id in message_ids:
            if not self._attempt(channel, message_id):
                break
        with self._lock:
            return not any(channel in queued.to for queued in self._waiting)

    def _attempt(self, channel: str, message_id: str) -> bool:
        """Try to deliver one queued message, and return False if the channel is unreachable."""
        peer_marks = self.hear()
        with self._lock:  # the other channel may have just delivered it
            self.learn(peer_marks)
            queued = next((queued for queued in self._waiting if queued.message.id == message_id), None)
            if queued is None or channel not in queued.to:
                return True
            if not queued.arrived and self._outdated(queued.message):
                self._change(message_id, None)
                return True
        try:
            response = self.send(channel, queued.message)
        except SendError as error:
            print(f"not sent by {channel}: {error}: {queued.message.summary}", flush=True)
            if queued.arrived and time.time() - queued.message.at > DAY:
                self._change(message_id, channel)
            return error.answered
        print(f"sent by {channel} ({response}): {queued.message.summary}", flush=True)
        with self._lock:
            self._change(message_id, channel)
            self.learn(queued.message.marks)
        return True

    def _outdated(self, message: Message) -> bool:
        """Return True if another node's alert has made the message unnecessary.

        Either the same alert was already sent, or this node wrote the message without quorum and the other nodes have
        since sent an alert about this node.
        """
        alerts_about_node = self.known.get(self.name, (0, False))[0]
        return bool(message.marks) and (
            covered(message.marks, self.known) or (message.alone is not None and alerts_about_node > message.alone)
        )

    def _change(self, message_id: str, channel: str | None) -> None:
        """Mark a message as delivered through ``channel``, or drop it entirely if ``channel`` is None."""
        with self._lock:
            remaining = []
            for queued in self._waiting:
                if queued.message.id != message_id:
                    remaining.append(queued)
                elif channel is not None and (open_channels := tuple(other for other in queued.to if other != channel)):
                    remaining.append(replace(queued, to=open_channels, arrived=True))
            self._waiting = remaining
            self._keep()

    def _work(self, channel: str) -> None:
        failures, wakeup = 0, self._news[channel]
        while True:
            failures = 0 if self.attempt(channel) else failures + 1
            wakeup.wait(AGAIN[min(failures, len(AGAIN)) - 1] if failures else None)
            wakeup.clear()

    def _keep(self) -> None:
        """Write the queue and the sent marks to disk. If the disk is full, log that and carry on."""
        try:
            FILE.parent.mkdir(parents=True, exist_ok=True)
            content = {"told": self.known, "waiting": [asdict(queued) for queued in self._waiting]}
            files.replace(FILE, json.dumps(content), 0o600)
        except OSError as error:
            print(f"what waits to be sent is not on disk: {error}", flush=True)


def _kept() -> tuple[Marks, list[Waiting]]:
    """Return the sent marks and the queue from disk, both empty if the file is missing or malformed."""
    try:
        content = json.loads(FILE.read_text())
        queue = [
            Waiting(
                Message(**{**entry["message"], "marks": marks_of(entry["message"]["marks"])}),
                tuple(entry["to"]),
                bool(entry["arrived"]),
            )
            for entry in content["waiting"]
        ]
        return marks_of(content["told"]), queue
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return {}, []
