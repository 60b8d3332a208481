"""The errors by which a node program tells a run that a check stopped it, or that its work failed."""

import sys
from typing import NoReturn

EXIT_REFUSED = 3
REFUSED_PREFIX = "refused: "  # a run goes by this prefix, because pyinfra does not pass on an exit status


class RefusedError(Exception):
    """The base of the errors that a check raises before the program has changed anything."""


class ChangeError(Exception):
    """A failure while changing, importing or exporting the site."""


class ChangeRefusedError(ChangeError, RefusedError):
    """The error of a check that stops a change before it starts."""


def exit_with_error(error: Exception) -> NoReturn:
    """Print ``error`` on standard error. Exit with 3 if it is a refusal, and otherwise with 1."""
    if not isinstance(error, RefusedError):
        sys.exit(str(error))
    print(f"{REFUSED_PREFIX}{error}", file=sys.stderr)
    sys.exit(EXIT_REFUSED)
