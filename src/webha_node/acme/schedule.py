"""Decide when to order a certificate, and for which names, without using up the CA's rate limits."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from webha_node.acme.bundle import Bundle

# Seconds from one order to the next, by the number of failures in a row. Let's Encrypt allows five failed validations
# per name and hour.
RETRY_DELAYS = (60, 60, 300, 900, 3600, 6 * 3600)
# A new name may displace a failing one only from a certificate of this age, or two unstable names would take turns.
MIN_AGE_TO_DISPLACE_SECONDS = 86400


@dataclass(frozen=True)
class OrderState:
    """The progress of the orders, which the nodes share on the volume."""

    request: str = ""  # The directory and the names of the last order.
    attempted_at: float = 0.0
    failures: int = 0  # Orders in a row that failed or were interrupted.
    error: str = ""  # Why the last order failed.
    waiting: str = ""  # Why no order, or none for all names, can be placed now.

    @property
    def reason(self) -> str:
        """Everything that stands in the way of a complete certificate, or an empty string."""
        return "; ".join(filter(None, (self.waiting, self.error)))

    def can_order(self, request: str, now: float) -> bool:
        """Return True if enough time has passed since the last order. Changed settings get the shortest delay."""
        failures = self.failures if request == self.request else 0
        return abs(now - self.attempted_at) >= RETRY_DELAYS[min(failures, len(RETRY_DELAYS) - 1)]


def is_renewal_due(current: Bundle | None, directory: str, now: float) -> bool:
    return current is None or current.directory != directory or now >= current.renew_at


def choose_names(
    current: Bundle | None,
    names: Sequence[str],
    usable: Collection[str],
    directory: str,
    now: float,
    *,
    force: bool = False,
) -> list[str]:
    """Return the names to order now, or an empty list. With ``force``, the renewal counts as due.

    A name that is not ``usable`` is left out. If the current certificate covers it, the order waits until a sixth of
    the lifetime is left, so that a passing failure does not cost a name. Unless the order is forced, a new name or CA
    may displace an alias earlier, but never the first of ``names``, which is the site's main name.
    """
    chosen = [name for name in names if name in usable]
    if current is None:
        return chosen
    lost = current.names.intersection(names).difference(chosen)
    is_urgent = current.directory != directory or not current.names.issuperset(chosen)
    is_settled = current.directory != directory or now - current.ordered_at >= MIN_AGE_TO_DISPLACE_SECONDS
    may_displace = is_urgent and is_settled and not force and names[0] not in lost
    if lost and now < current.expires_at - current.lifetime / 6 and not may_displace:
        return []
    return chosen if force or is_urgent or is_renewal_due(current, directory, now) else []
