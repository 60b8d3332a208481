"""Terminal and JSON output of the status report, and the exit code of the run."""

import json
import os
import sys
import time
from pathlib import Path

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import state

from webha.ground.problem import STATUS_HINT
from webha.run import outcome
from webha.run.arguments import STATUS_TASK_FILE, get_deploy_files
from webha.run.pyinfra_patches import get_cli_parameter
from webha.run.refusal import RunRefusedError
from webha.status.state import Report
from webha.status.text import format_report, get_layer_label


class UnhealthyError(PyinfraError):
    """The error that ends the status task if a layer is not healthy."""


def require_writable_files(*files: str | None) -> None:
    """Raise PyinfraError if one of the output files cannot be written.

    This is called before any node is queried, so that the run does not fail at its very end.
    """
    for file in filter(None, files):
        path = Path(file)
        if path.is_dir():
            raise PyinfraError(f"{file} is a folder. Name another file")
        checked_path = path if path.exists() else path.parent
        if not os.access(checked_path, os.W_OK):
            reason = f"{checked_path} is not there, or not yours to write"
            raise PyinfraError(f"{file} cannot be written: {reason}. Name another file")


def print_report_and_exit(report: Report, file: str | None) -> None:
    """Print the report, write it to ``file`` as JSON, and exit with 0 only if all layers are healthy.

    The run ends here because pyinfra would otherwise ask for confirmation (without ``-y``), although there is nothing
    to execute. pyinfra loads all deploy files before it executes any (pyinfra_cli/cli.py, _prepare_deploy_operations),
    so running the status together with other deploy files is an error.
    """
    if others := [deploy_file for deploy_file in get_deploy_files() if deploy_file != STATUS_TASK_FILE]:
        raise RunRefusedError(
            f"nothing was changed: the status task ends the run, so it cannot come before {', '.join(others)}. Run "
            f"{STATUS_HINT} by itself, afterwards"
        )
    print(format_report(report, time.time(), verbose=bool(get_cli_parameter("verbosity"))))
    if file is not None:
        Path(file).write_text(json.dumps(report.to_json(), indent=2) + "\n")
    if not report.healthy:
        if getattr(state, "failed_hosts", None) and not outcome.has_reached_a_node(state):
            raise UnhealthyError(outcome.describe_failed_logins(state))  # the cluster itself may be healthy
        unhealthy = ", ".join(get_layer_label(name) for name, layer in report.layers.items() if not layer.healthy)
        raise UnhealthyError(f"the cluster is not healthy: {unhealthy}. What to do: docs/problem-codes.md")
    sys.exit(0)
