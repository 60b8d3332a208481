"""The error with which a check stops a run."""

from typing import NoReturn

from pyinfra.api.exceptions import PyinfraError

HEADING = "nothing was changed on any node:"


class RunRefusedError(PyinfraError):
    """A check has stopped the run before it changed anything. ``webha`` then exits with 3."""


def format_refusal(*reasons: str, heading: str = HEADING) -> str:
    return "\n    ".join([heading, *reasons])


def refuse_run(*reasons: str, heading: str = HEADING) -> NoReturn:
    raise RunRefusedError(format_refusal(*reasons, heading=heading))
