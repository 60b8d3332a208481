"""Let Hypothesis choose the steps. Unlike a plan, its sequences start without restore points and may omit writes.

WEBHA_SEQUENCE_EXAMPLES=NUMBER runs that many longer sequences with a fresh seed. A failure prints its steps as a plan.
"""

import os
from contextlib import ExitStack
from pathlib import Path

from hypothesis import HealthCheck, Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, rule, run_state_machine_as_test

from tests.sequence.model import LIVE, STAGING
from tests.sequence.plan import COMMANDS, INTERRUPTIBLE, Step
from tests.sequence.steps import Sequence

from .local_driver import open_driver

KINDS = (*COMMANDS, "write", "note-time", "pass-days", "drill", "export")


class SiteMachine(RuleBasedStateMachine):
    """Two new sites. There is only one rule, because Hypothesis disables a random set of rules in each sequence."""

    def __init__(self, workspace: Path) -> None:
        super().__init__()
        self._cleanup = ExitStack()
        self._sequence = Sequence(self._cleanup.enter_context(open_driver(workspace)))
        self._steps: list[Step] = []

    @rule(
        kind=st.sampled_from(KINDS),
        site=st.sampled_from((LIVE, STAGING)),
        number=st.sampled_from(range(180)),
        fault=st.sampled_from(("", "", "kill")),
        writes_first=st.sampled_from((True, True, False)),
    )
    def run_command(self, kind: str, site: str, number: int, fault: str, writes_first: bool) -> None:
        if writes_first:
            self._take_step(Step("write", site, number))
        self._take_step(Step(kind, site, number, fault if kind in INTERRUPTIBLE else ""))

    def _take_step(self, step: Step) -> None:
        self._steps.append(step)
        try:
            self._sequence.take_step(step)
        except Exception:
            print(f"# step {len(self._steps)} of this plan failed", *self._steps, sep="\n")
            raise

    def teardown(self) -> None:
        self._cleanup.close()


def run_random_sequences(workspace: Path) -> None:
    examples = int(os.environ.get("WEBHA_SEQUENCE_EXAMPLES", "0"))
    options = settings(
        max_examples=examples or 5,
        stateful_step_count=40 if examples else 12,
        derandomize=not examples,
        database=None,
        deadline=None,
        phases=[Phase.generate],
        report_multiple_bugs=False,
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(lambda: SiteMachine(workspace), settings=options)
