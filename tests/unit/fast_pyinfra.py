"""Speed up the introspection that pyinfra repeats for each operation."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import cache
from unittest.mock import patch

import pyinfra.api.arguments
import pyinfra.api.facts
import pyinfra.api.inventory
import pyinfra.api.util
from pyinfra.api.connectors import get_all_connectors, get_execution_connectors

from webha.run.pyinfra_patches import get_frame_location, get_stack

_arguments = cache(pyinfra.api.arguments.all_global_arguments)
_connectors = cache(get_all_connectors)
_executing = cache(get_execution_connectors)


@contextmanager
def speed_up_pyinfra() -> Iterator[None]:
    """Replace pyinfra's introspection with cached or cheaper equivalents.

    On a test's deep stack, ``inspect`` alone would take most of the time. It reads the source of each frame, although
    pyinfra uses only the file name and line number.
    """
    with ExitStack() as stack:
        for module, name, value in (
            (pyinfra.api.util, "stack", get_stack),
            (pyinfra.api.util, "getframeinfo", get_frame_location),
            (pyinfra.api.arguments, "all_global_arguments", _arguments),
            (pyinfra.api.facts, "all_global_arguments", _arguments),
            (pyinfra.api.inventory, "get_all_connectors", _connectors),
            (pyinfra.api.inventory, "get_execution_connectors", _executing),
        ):
            stack.enter_context(patch.object(module, name, value))
        yield
