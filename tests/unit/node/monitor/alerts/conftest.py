"""An outbox's senders try again for ever: left alone they would print into later tests, and write to this machine's
/var/lib.
"""

from threading import Event

import pytest

from lab.patience import scale_timeout
from webha_node.monitor.alerts.outbox import Outbox


@pytest.fixture(autouse=True)
def _senders_rest(monkeypatch):
    boxes, start = [], Outbox.start
    monkeypatch.setattr(Outbox, "start", lambda box, channels: (boxes.append(box), start(box, channels)))
    yield
    for box in boxes:
        _bring_to_rest(box)


def _bring_to_rest(box):
    resting = {channel: Event() for channel in box._wakeups}

    def nothing_waits(channel):
        resting[channel].set()
        return True

    box.flush_channel = nothing_waits
    for channel, news in box._wakeups.items():
        news.set()
        assert resting[channel].wait(scale_timeout(30)), f"the sender by {channel} goes on"
