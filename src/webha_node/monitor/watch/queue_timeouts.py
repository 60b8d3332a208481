"""Mark a site as overloaded when the PHP proxy has turned its visitors away. Such requests never reach prepend.php."""

import os
from contextlib import suppress

from webha_node.monitor.watch.checks import get_overload_marker
from webha_node.system import sites
from webha_node.web import proxy


class QueueTimeoutWatcher:
    """A reader of HAProxy's counters that remembers their last values."""

    def __init__(self) -> None:
        self._counts: dict[str, int] = {}

    def mark_overloaded_sites(self) -> None:
        """Touch the overload marker of each site whose queue has had a timeout since the last call."""
        with suppress(OSError):  # a proxy that hangs fails the readiness check
            previous, self._counts = self._counts, proxy.count_queue_timeouts(proxy.read_statistics())
            for site, count in self._counts.items():
                if count > previous.get(site, count):
                    _touch_marker(site if (sites.CONFIG_DIR / site).exists() else "")


def _touch_marker(label: str) -> None:
    """Touch the marker as the site's PHP would. Its directory belongs to the site, so no link is followed."""
    path = get_overload_marker(label)
    try:
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL)
    except FileExistsError:
        os.utime(path, follow_symlinks=False)
        return
    try:
        os.fchmod(descriptor, 0o666)  # PHP must still be able to touch it
    finally:
        os.close(descriptor)
