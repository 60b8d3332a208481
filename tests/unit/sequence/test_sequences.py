"""Run the sequences in a Python process of their own.

In pytest's process, gevent has replaced the subprocess module by one that forks the whole interpreter for each of the
thousands of programs that a sequence starts. The nodes have no gevent either.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.sequence import plan

from ..node.mariadb import PRESENT

ROOT = Path(__file__).parents[3]
DEFAULT_STEPS = 150
MISSING = [name for name in ("restic", "mariadb-dump", "mariadb-binlog") if shutil.which(name) is None]
pytestmark = [PRESENT, pytest.mark.skipif(bool(MISSING), reason=f"needs {', '.join(MISSING)}")]


def run_sequences(*arguments: str, stdin: str = "") -> None:
    command = (sys.executable, "-m", "tests.unit.sequence", *arguments)
    result = subprocess.run(command, cwd=ROOT, input=stdin, stderr=subprocess.PIPE, text=True, check=False)
    if result.returncode:
        pytest.fail(f"{result.stderr}\nTo replay the printed steps: python -m tests.unit.sequence FILE", pytrace=False)


def test_sites_and_restore_points_match_the_model_in_random_sequences_of_commands():
    run_sequences()


def test_sites_and_restore_points_match_the_model_in_a_plan_of_ordered_pairs_of_commands():
    """The whole plan takes too long for CI, and runs only if WEBHA_SEQUENCE_SEED is set."""
    steps = plan.build_plan(int(os.environ.get("WEBHA_SEQUENCE_SEED", "1")), plan.list_local_pairs(), ("kill",))
    assert plan.list_pairs(steps) == plan.list_local_pairs()
    if "WEBHA_SEQUENCE_SEED" not in os.environ:
        steps = steps[:DEFAULT_STEPS]
    run_sequences("-", stdin="\n".join(map(str, steps)))
