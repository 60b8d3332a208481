"""The queue of outgoing alerts.

A message that cannot be delivered is kept, also on disk, and is sent later with its original time.
"""

import json
import threading
import time
from collections.abc import Callable, Collection, Iterable
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from webha_node.monitor.alerts.channels import ChannelUnsetError, SendError
from webha_node.monitor.alerts.events import AlertMarks, is_already_sent, merge_marks, parse_marks
from webha_node.monitor.alerts.message import Message
from webha_node.system import files

OUTBOX_FILE = Path("/var/lib/webha/alerts")
MAX_QUEUED_MESSAGES = 100  # beyond this, the oldest message is dropped
RETRY_DELAYS_SECONDS = (15.0, 30.0, 60.0, 120.0, 300.0)
MAX_BLOCKING_SECONDS = 900.0  # for which a message that causes a server error holds up newer ones
MAX_DUPLICATE_AGE_SECONDS = 86400.0  # a channel stops retrying after this time if another one has delivered the message


@dataclass(frozen=True)
class QueuedMessage:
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

    def __init__(
        self, name: str, send: Callable[[str, Message], str], read_peer_marks: Callable[[], AlertMarks]
    ) -> None:
        """Load the queue that the previous process left on disk."""
        self.name, self.send, self.read_peer_marks = name, send, read_peer_marks
        self.sent_marks, self._queue = _load_state()
        self._lock = threading.RLock()
        self._wakeups: dict[str, threading.Event] = {}
        self._paused_until: dict[str, float] = {}  # by channel, on the monotonic clock

    def start(self, channels: Iterable[str]) -> None:
        """Start one sender thread per channel, so that a hanging channel does not delay the others."""
        for channel in channels:
            self._wakeups[channel] = threading.Event()
            threading.Thread(target=self._run_sender_loop, args=(channel,), daemon=True).start()

    def enqueue_message(self, message: Message, channels: Iterable[str]) -> None:
        """Queue a message for the given channels and wake up the sender threads."""
        with self._lock:
            self._queue.append(QueuedMessage(message, tuple(channels)))
            for dropped in self._queue[:-MAX_QUEUED_MESSAGES]:
                print(
                    f"dropped, because {MAX_QUEUED_MESSAGES} newer alerts are queued: {dropped.message.summary}",
                    flush=True,
                )
            self._queue = self._queue[-MAX_QUEUED_MESSAGES:]
            self._save_state()
        for wakeup in self._wakeups.values():
            wakeup.set()

    def record_sent_marks(self, marks: AlertMarks) -> None:
        """Add ``marks`` to the record of the alerts that have been sent."""
        with self._lock:
            if (combined := merge_marks(self.sent_marks, marks)) != self.sent_marks:
                self.sent_marks = combined
                self._save_state()

    def get_expected_marks(self) -> AlertMarks:
        """Return the alert marks as they will be once all queued messages are delivered."""
        with self._lock:
            # Skip a message written without quorum once the other nodes have sent an alert about this node.
            pending = (queued for queued in self._queue if queued.arrived or not self._is_outdated(queued.message))
            return merge_marks(self.sent_marks, *(queued.message.marks for queued in pending))

    def flush_channel(self, channel: str) -> bool:
        """Send the messages queued for ``channel``, oldest first, and return True if none remain."""
        with self._lock:
            message_ids = [queued.message.id for queued in self._queue if channel in queued.to]
        for position, message_id in enumerate(message_ids):
            if not self._try_deliver_message(channel, message_id, message_ids[:position]):
                break
        with self._lock:
            return not any(channel in queued.to for queued in self._queue)

    def _try_deliver_message(self, channel: str, message_id: str, older_ids: Collection[str]) -> bool:
        """Try to deliver one queued message, and return False if newer ones must wait for it.

        Messages never arrive out of order: once one is delivered, older ones that the server rejected are given up.
        """
        peer_marks = self.read_peer_marks()
        with self._lock:  # the other channel may have just delivered it
            self.record_sent_marks(peer_marks)
            queued = next((queued for queued in self._queue if queued.message.id == message_id), None)
            if queued is None or channel not in queued.to:
                return True
            if not queued.arrived and self._is_outdated(queued.message):
                self._dequeue_message(message_id, None)
                return True
        try:
            response = self.send(channel, queued.message)
        except ChannelUnsetError:
            self._dequeue_message(message_id, channel)
            return True
        except SendError as error:
            print(f"not sent by {channel}: {error}: {queued.message.summary}", flush=True)
            self._paused_until[channel] = time.monotonic() + error.retry_after
            if queued.arrived and time.time() - queued.message.at > MAX_DUPLICATE_AGE_SECONDS:
                self._dequeue_message(message_id, channel)
            return error.answered and not (error.may_pass and time.time() - queued.message.at < MAX_BLOCKING_SECONDS)
        print(f"sent by {channel} ({response}): {queued.message.summary}", flush=True)
        with self._lock:
            for older in [entry for entry in self._queue if entry.message.id in older_ids and channel in entry.to]:
                print(
                    f"dropped for {channel}, because a newer alert was delivered: {older.message.summary}", flush=True
                )
                self._dequeue_message(older.message.id, channel)
            self._dequeue_message(message_id, channel, is_delivered=True)
            self.record_sent_marks(queued.message.marks)
        return True

    def _is_outdated(self, message: Message) -> bool:
        """Return True if another node's alert has made the message unnecessary.

        Either the same alert was already sent, or this node wrote the message without quorum and the other nodes have
        since sent an alert about this node.
        """
        alerts_about_node = self.sent_marks.get(self.name, (0, False))[0]
        return bool(message.marks) and (
            is_already_sent(message.marks, self.sent_marks)
            or (message.alone is not None and alerts_about_node > message.alone)
        )

    def _dequeue_message(self, message_id: str, channel: str | None, *, is_delivered: bool = False) -> None:
        """Remove a message from the queue of ``channel``, or from all queues if ``channel`` is None."""
        with self._lock:
            remaining = []
            for queued in self._queue:
                if queued.message.id != message_id:
                    remaining.append(queued)
                elif channel is not None and (open_channels := tuple(other for other in queued.to if other != channel)):
                    remaining.append(replace(queued, to=open_channels, arrived=queued.arrived or is_delivered))
            self._queue = remaining
            self._save_state()

    def _run_sender_loop(self, channel: str) -> None:
        failures, wakeup = 0, self._wakeups[channel]
        while True:
            failures = 0 if self.flush_channel(channel) else failures + 1
            wakeup.wait(RETRY_DELAYS_SECONDS[min(failures, len(RETRY_DELAYS_SECONDS)) - 1] if failures else None)
            time.sleep(max(0, self._paused_until.get(channel, 0) - time.monotonic()))
            wakeup.clear()

    def _save_state(self) -> None:
        """Write the queue and the sent marks to disk. If the disk is full, log that and carry on."""
        try:
            OUTBOX_FILE.parent.mkdir(parents=True, exist_ok=True)
            content = {"told": self.sent_marks, "waiting": [asdict(queued) for queued in self._queue]}
            files.write_atomically(OUTBOX_FILE, json.dumps(content), 0o600)
        except OSError as error:
            print(f"the alert queue is not on disk, so a restart would lose it: {error}", flush=True)


def _load_state() -> tuple[AlertMarks, list[QueuedMessage]]:
    """Return the sent marks and the queue from disk, both empty if the file is missing or malformed."""
    try:
        content = json.loads(OUTBOX_FILE.read_text())
        queue = [
            QueuedMessage(
                Message(**{**entry["message"], "marks": parse_marks(entry["message"]["marks"])}),
                tuple(entry["to"]),
                bool(entry["arrived"]),
            )
            for entry in content["waiting"]
        ]
        return parse_marks(content["told"]), queue
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return {}, []
