"""The node program that performs one planned maintenance action.

It reads a JSON request from standard input, and its last line of output is the result. It runs in its own systemd unit
(``webha.upkeep.work``), so that it finishes even if the control machine goes away.
"""

import json
import sys
from collections.abc import Callable, Sequence

from webha_node.upkeep import debian, health, renewal, service
from webha_node.upkeep.values import UpkeepError, Values

__all__ = ["Values", "main"]


def look(values: Values, without: list[str], apart: Sequence[str] = ()) -> str:
    """Return the cluster's problems as a JSON list.

    The nodes in ``without`` are ignored, and those in ``apart`` may be missing from Pacemaker.
    """
    return json.dumps(health.problems(values, without, apart=apart))


# Each action returns the text that follows "done" in the last line. The request's other keys are its arguments.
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
    """Run the action that the JSON request on standard input names.

    The last line of output is ``done`` followed by the result, or ``failed:`` followed by the reason.
    """
    request = json.loads(sys.stdin.read())
    try:
        result = DONE[request.pop("do")](values, **request)
    except (UpkeepError, OSError, ValueError) as error:
        print(f"failed: {error}", flush=True)
        sys.exit(1)
    print(f"done {result}".rstrip(), flush=True)
