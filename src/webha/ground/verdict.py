"""The result type of decision functions: an action and the reason for it."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Verdict:
    """A decision: the ``action`` to take, and the ``reason`` to show to the user.

    ``action`` is ``nothing``, ``refuse``, or a name defined by the module that decides.
    """

    action: str
    reason: str


def refuse(reason: str) -> Verdict:
    """Return a verdict that refuses to act because of ``reason``."""
    return Verdict("refuse", reason)
