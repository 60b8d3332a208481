"""Stop the outboxes' sender threads after each test.

They retry for ever, so they would print into later tests and write to this machine's /var/lib.
"""

from threading import Event

import pytest

from lab.patience import scale_timeout
from webha_node.monitor.alerts.outbox import Outbox


@pytest.fixture(autouse=True)
def _stop_senders_after_test(monkeypatch):
    outboxes, start = [], Outbox.start
    monkeypatch.setattr(Outbox, "start", lambda outbox, channels: (outboxes.append(outbox), start(outbox, channels)))
    yield
    for outbox in outboxes:
        _stop_senders(outbox)


def _stop_senders(outbox):
    idle = {channel: Event() for channel in outbox._wakeups}

    def report_empty_queue(channel):
        idle[channel].set()
        return True

    outbox.flush_channel = report_empty_queue
    for channel, wakeup in outbox._wakeups.items():
        wakeup.set()
        assert idle[channel].wait(scale_timeout(30)), f"the {channel} sender is still running"
