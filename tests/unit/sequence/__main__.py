"""Run the quick sequence test: python -m tests.unit.sequence [PLAN].

With a file, or "-" for standard input, this replays that plan. Without one, Hypothesis chooses the steps.
"""

import fileinput
import sys

from tests.sequence.plan import parse_plan
from tests.sequence.steps import Sequence
from webha_node.system.hints import HintStyle, use_style

from .local_driver import open_driver
from .sandbox import open_workspace
from .state_machine import run_random_sequences


def main() -> None:
    with use_style(HintStyle()), open_workspace() as workspace:
        if not sys.argv[1:]:
            run_random_sequences(workspace)
            return
        with fileinput.input() as lines, open_driver(workspace) as driver:
            sequence = Sequence(driver)
            for step in parse_plan("".join(lines)):
                print(step, flush=True)
                sequence.take_step(step)


if __name__ == "__main__":
    main()
