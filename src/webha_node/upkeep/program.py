"""The program of planned work on this node: JSON on standard input says what. Its last line is how that ended.

It runs in a unit of its own (``webha.upkeep.work``), so that it comes to its end whatever becomes of the machine that asked for it.
"""

import json
import sys
from collections.abc import Callable, Sequence

from webha_node.upkeep import debian, health, renewal, service
from webha_node.upkeep.values import UpkeepError, Values

__all__ = ["Values", "main"]


def look(values: Values, without: list[str], apart: Sequence[str] = ()) -> str:
    """Return as JSON what is wrong with the cluster, but for the nodes ``without``, and for Pacemaker on those ``apart``."""
    return json.dumps(health.problems(values, without, apart=apart))


# Each returns what its last line adds to "done".
DONE: dict[str, Callable[..., str]] = {
    "back": service.back,
    "begin": debian.begin,
    "examine": debian.examine,
    "leave": service.leave,
    "look": look,
    "move": debian.move,
    "plan": renewal.plan,
    "rebooted": renewal.finish_reboot,
    "renew": renewal.renew,
    "settle": debian.settle,
}


def main(values: Values) -> None:
    """Do what standard input says; the last line is ``done`` and its result, or ``failed:`` and why."""
    asked = json.loads(sys.stdin.read())
    try:
        result = DONE[asked.pop("do")](values, **asked)
    except (UpkeepError, OSError, ValueError) as error:
        print(f"failed: {error}", flush=True)
        sys.exit(1)
    print(f"done {result}".rstrip(), flush=True)
